//go:build compat && linux

package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	backups "github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// alerts returns the repositories of alerts.tar.gz, each with the words of its alert.
func alerts() map[string]string {
	return map[string]string{"destroyed/": "a value is destroyed", "overtaken/": "has lost data"}
}

// Only the manifests prove these alerts, because the clusters are gone.
func TestTheAlertsOfAReleaseGoOn(t *testing.T) {
	t.Parallel()
	eachRelease(t, "alerts.tar.gz", func(t *testing.T, release string) {
		sh := shell{t: t, build: today, dir: t.TempDir(), endpoint: "http://127.0.0.1:1"}
		mustOutput(t, sh.dir, "tar", "--no-same-owner", "-xzf", filepath.Join(release, "alerts.tar.gz"))
		for folder, alert := range alerts() {
			intact := repository{Folder: folder}.list(sh)[0].Name
			id := backups.ShortID(intact)
			sh.mustAlert("etcdkit snapshot verify "+folder+" --latest --no-record", alert+".*"+id)
			sh.mustAlert("etcdkit snapshot age "+folder+" --max 1000000h --discover none", alert+".*"+id)
			sh.must("etcdkit snapshot prune %s --keep-last 1 --force", folder)
			sh.must("etcdkit db get %s%s /app/big", folder, intact)
		}
	})
}

// mustAlert runs a line that must exit with code 3, and print the pattern.
func (s shell) mustAlert(line, pattern string) {
	s.t.Helper()
	if code, stdout, stderr := s.run(line); code != 3 || !regexp.MustCompile("(?s)"+pattern).MatchString(stdout+stderr) {
		s.t.Fatalf("%s: want exit code 3 and %s, got %d\n%s%s", line, pattern, code, stdout, stderr)
	}
}

// recordAlerts stores repositories whose first backup is intact, and whose second one has raised an alert.
func recordAlerts(t *testing.T, b build, release string) {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "empty.yaml"), nil, 0o600))
	for folder, alert := range alerts() {
		servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
		member := servers.Members[0]
		sh := shell{t: t, build: b, dir: dir, endpoint: member.Endpoint}
		client := etcdtest.Client(t, member.Endpoint)
		write := func(prefix string, revisions int) {
			for i := range revisions {
				_, err := client.Put(t.Context(), fmt.Sprint(prefix, i), "1")
				check(t, err)
			}
		}
		write("/app/", 20)
		sh.must("etcdkit put /app/big MARKER%s", strings.Repeat("x", 20_000))
		_, err := client.Put(t.Context(), "/app/zeros", string(make([]byte, 9000)))
		check(t, err)
		sh.must("etcdkit snapshot save %s --compress zstd", folder)

		member.Stop()
		if folder == "destroyed/" {
			zeroBlockAfter(t, filepath.Join(member.DataDir, "member", "snap", "db"), "MARKER")
		} else {
			check(t, os.RemoveAll(member.DataDir))
		}
		servers.Start()
		write("/later/", 40)
		sh.mustAlert("etcdkit snapshot save "+folder+" --compress zstd", alert)
	}
	mustOutput(t, dir, "tar", "--owner=0", "--group=0", "--numeric-owner", "-czf", filepath.Join(release, "alerts.tar.gz"), "empty.yaml", "destroyed", "overtaken")
}

// zeroBlockAfter zeroes a block of a file after each copy of the marker, as a failing disk does.
func zeroBlockAfter(t *testing.T, path, marker string) {
	const block = 4096
	db, err := os.ReadFile(path)
	check(t, err)
	for _, at := range regexp.MustCompile(marker).FindAllIndex(db, -1) {
		clear(db[(at[0]/block+2)*block:][:block])
	}
	check(t, os.WriteFile(path, db, 0o600))
}
