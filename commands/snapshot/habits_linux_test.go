package snapshot_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

// asUser returns the home of a user who is not root, and a function that runs commands of a shell as that user.
func asUser(t *testing.T, environ ...string) (home string, run func(commands string) string) {
	home, endpoint, attr := tempdir.New(t), clitest.NewSession(t).Endpoint, &syscall.SysProcAttr{}
	tempdir.InstallProgram(t, filepath.Join(home, "etcdkit"))
	if os.Geteuid() == 0 {
		const id = 12345
		attr.Credential = &syscall.Credential{Uid: id, Gid: id}
		if err := errors.Join(os.Chown(home, id, id), os.Chmod(home, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	return home, func(commands string) string {
		t.Helper()
		cmd := exec.CommandContext(clitest.Bounded(t), "/bin/sh", "-ec", commands)
		cmd.Dir, cmd.SysProcAttr = home, attr
		cmd.Env = append([]string{
			"HOME=" + home, "PATH=" + home + ":/usr/bin:/bin", "AWS_EC2_METADATA_DISABLED=true", "ETCDKIT_DISCOVER=none",
			"ETCDKIT_ENDPOINTS=" + endpoint, "ETCDKIT_COMMAND_TIMEOUT=" + clitest.Patience,
		}, environ...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
		return string(out)
	}
}

func TestInitWorksBelowTheFoldersOfAUser(t *testing.T) {
	t.Parallel()
	home, run := asUser(t)
	if out := run("etcdkit snapshot init repo"); !strings.Contains(out, home+"/.config/etcdkit/backup.key (new)") {
		t.Error(out)
	}
	run("unset ETCDKIT_ENDPOINTS; etcdkit snapshot save; etcdkit snapshot verify --level decoded")
}

func TestInitSaysInOneErrorThatItCannotWrite(t *testing.T) {
	t.Parallel()
	_, run := asUser(t)
	out := run("mkdir -m 500 backups; etcdkit snapshot init backups/etcd/ || test $? = 3")
	for text, want := range map[string]bool{"error: cannot write to ": true, "/etcd/: permission denied": true, "with sudo": true, "multipart": false} {
		if strings.Contains(out, text) != want {
			t.Errorf("contains %q: %t\n%s", text, !want, out)
		}
	}
}

func TestPruningNeedsNoFolderForState(t *testing.T) {
	t.Parallel()
	_, run := asUser(t)
	run("mkdir repo; mkdir -m 500 .local")
	if out := run("for i in 1 2 3; do etcdkit put a $i --no-journal >/dev/null; etcdkit snapshot save repo/ --keep-last 1 --quiet; done; ls repo/*/*.db"); strings.Count(out, "\n") != 1 {
		t.Errorf("want one backup and no message:\n%s", out)
	}
}

func TestASaveWorksWhereverUpstreamsDoes(t *testing.T) {
	t.Parallel()
	need.Program(t, "flock")
	_, run := asUser(t, "LONG="+strings.Repeat("é", 123)+"x.db") // the longest name to which upstream can add .part
	for _, line := range []string{
		"mkdir -m 300 d && etcdkit snapshot save d/a.db && etcdkit snapshot save d/a.db && etcdkit snapshot verify d/a.db",
		"mkdir d && flock d etcdkit snapshot save d/a.db",
		"mkdir d && etcdkit snapshot save d/$LONG && etcdkit snapshot save d/$LONG && etcdkit snapshot verify d/$LONG",
	} {
		if left := run("(" + line + ") >log 2>&1 || cat log; chmod 700 d; ls -A d | grep -v -e 'db$' -e 'json$' || true; rm -r d"); left != "" {
			t.Errorf("%s:\n%s", line, left)
		}
	}
}

func TestDatedNamesInABucket(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t, s3test.Options{})
	_, run := asUser(t, append(server.Environ(), "ETCDKIT_S3_ENDPOINT="+server.URL, "R=s3://"+server.Bucket(t)+"/etcd")...)
	if out := run("etcdkit snapshot save $R/etcd-2026-01-01.db --quiet"); out != "" {
		t.Errorf("the job sends a mail:\n%s", out)
	}
	advice := run("etcdkit snapshot save $R/etcd-2026-01-02.db 2>&1 | grep -e --keep-within")
	names := strings.Fields(run("etcdkit snapshot list $R/ -o name"))
	if len(names) != 2 {
		t.Fatalf("listed %q", names)
	}
	run("etcdkit snapshot verify $R/etcd-2026-01-02.db; etcdkit snapshot verify $R/" + names[0])
	run(advice + "etcdkit snapshot show $R/ latest; etcdkit snapshot list $R/ | grep " + names[1])
}

func TestALockOfMinutesWarns(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t, s3test.Options{Versioning: true})
	_, run := asUser(t, append(server.Environ(), "ETCDKIT_S3_ENDPOINT="+server.URL, "R=s3://"+server.LockedBucket(t))...)
	for length, warns := range map[string]bool{"6m": true, "6min": false, "1h30m": false} {
		out := run("etcdkit snapshot save $R/ --lock-until " + length)
		if !strings.Contains(out, "Locked until 2") || strings.Contains(out, "was read as minutes") != warns {
			t.Errorf("%s:\n%s", length, out)
		}
	}
}
