//go:build compat && linux

package compat_test

import (
	"context"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

var toRecord = flag.String("release", "", "tag or commit whose record TestRecord writes")

// TestRecord builds a release from git, and writes its record.
func TestRecord(t *testing.T) {
	if *toRecord == "" {
		t.Skip("make compat-record runs this")
	}
	release := abs(t, releases, *toRecord)
	b := build{source: t.TempDir(), bin: t.TempDir()}
	mustOutput(t, root, "git", "archive", "-o", filepath.Join(b.bin, "source.tar"), *toRecord)
	mustOutput(t, b.source, "tar", "-xf", filepath.Join(b.bin, "source.tar"))
	for _, helper := range []string{"tree", "pack"} {
		check(t, os.RemoveAll(filepath.Join(b.source, helpers, helper)))
		check(t, os.CopyFS(filepath.Join(b.source, helpers, helper), os.DirFS("testdata/"+helper)))
	}
	check(t, b.compile(t.Context()))

	forgetOlderInterfaces(t)
	writeLines(t, filepath.Join(release, "names.txt"), b.names(t))
	recordStored(t, b, release)
	recordAlerts(t, b, release)
	recordCalls(t, b, release)
	recordMachine(t, b, release)
	recordJobs(t, b, release)
	recordEncryption(t, b, release)
}

// recordEncryption lets the release begin a rotation, with the API servers that its own tests imitate.
func recordEncryption(t *testing.T, b build, release string) {
	const recorder = "node/encryption/release_linux_test.go"
	mustOutput(t, root, "cp", recorder, filepath.Join(b.source, recorder))
	mustOutput(t, b.source, "go", "test", "-run", "^TestRecord$", "./node/encryption", "-record", filepath.Join(release, "encryption.json"))
}

// forgetOlderInterfaces deletes the names and the calls of all releases, because only the newest one promises them.
func forgetOlderInterfaces(t *testing.T) {
	for _, file := range []string{"names.txt", "calls.txt"} {
		found, err := filepath.Glob(filepath.Join(releases, "*", file))
		check(t, err)
		for _, path := range found {
			check(t, os.Remove(path))
		}
	}
}

func recordCalls(t *testing.T, b build, release string) {
	sh := prepareCalls(t, b, release)
	sh.must("etcdkit config validate --config config.yaml --context all")
	var lines []string
	for _, call := range readLines(t, "testdata/calls.txt") {
		facts, stderr := sh.facts(call)
		if facts[0] == "exit 2" {
			t.Fatalf("the release refuses %s\n%s", call, stderr)
		}
		lines = append(lines, call+"\n\t"+strings.Join(facts, "\n\t"))
	}
	writeLines(t, filepath.Join(release, "calls.txt"), lines)
}

func recordStored(t *testing.T, b build, release string) {
	server := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	cluster := etcdtest.Client(t, server.Endpoint)
	sh := shell{t: t, build: b, dir: t.TempDir(), endpoint: server.Endpoint}
	identity, err := age.GenerateX25519Identity()
	check(t, err)
	check(t, os.WriteFile(filepath.Join(sh.dir, "age.key"), []byte(identity.String()+"\n"), 0o600))
	check(t, os.WriteFile(filepath.Join(sh.dir, "empty.yaml"), nil, 0o600))
	clitest.KeyFiles(t, sh.dir, "sign")

	encrypt, decrypt := " --compress zstd --encrypt-to "+identity.Recipient().String(), " --identity age.key"
	sign, trust := " --sign-with sign.key --trust sign.pub", " --trust sign.pub"
	included := filepath.Join(sh.dir, includedFile)
	check(t, os.WriteFile(included, []byte("a key of the node\n"), 0o600))
	all := []repository{
		{Folder: "plain/"},
		{Folder: "compressed/", Write: "--compress zstd"},
		{Folder: "encrypted/", Write: encrypt, Read: decrypt},
		{Folder: "signed/", Write: sign, Read: trust},
		{Folder: "files/", Write: encrypt + " --include " + includedFile, Read: decrypt, Included: included},
	}
	logs := []repository{{Folder: "log/", Write: "--compress none"}, {Folder: "sealed-log/", Write: encrypt + sign, Read: decrypt + trust}}
	for i := range all {
		all[i].fill(sh, cluster)
	}
	for i := range logs {
		logs[i].fillWithLog(sh, cluster)
	}

	index, err := json.MarshalIndent(append(all, logs...), "", "  ")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(sh.dir, "repositories.json"), index, 0o600))
	server.Stop()
	check(t, os.Rename(server.DataDir, filepath.Join(sh.dir, "etcd")))
	mustOutput(t, sh.dir, "tar", "--sparse", "--owner=0", "--group=0", "--numeric-owner", "--exclude=./.local", "--exclude=./.cache",
		"-czf", filepath.Join(release, "stored.tar.gz"), ".")
}

// fill stores two backups, and the records of a verification and of an unchanged cluster.
func (r *repository) fill(sh shell, cluster *clientv3.Client) {
	r.Backups = map[string]int64{}
	for range 2 {
		revision := change(sh.t, cluster)
		r.Backups[r.save(sh, "--label site=a").Name] = revision
	}
	r.save(sh, "--label site=a --skip-unchanged")
	sh.must("etcdkit snapshot verify %s --latest --drill %s %s", r.Folder, r.Read, r.ifSigned("--sign-with sign.key"))
}

func (r *repository) ifSigned(argument string) string {
	if strings.Contains(r.Write, "--sign-with") {
		return argument
	}
	return ""
}

// fillWithLog stores bases, a pack, single segments, and the records of pruning and of an idle cluster.
func (r *repository) fillWithLog(sh shell, cluster *clientv3.Client) {
	t := sh.t
	archive := func() int64 {
		revision := change(t, cluster)
		change(t, cluster)
		sh.must("etcdkit snapshot archive %s --once %s", r.Folder, r.Write)
		return revision
	}
	for range 2 {
		archive()
		archive()
		r.save(sh, "")
	}
	etcdtest.Until(t, "the first segments to be pruned", func(context.Context) bool {
		sh.must("etcdkit snapshot prune %s --keep-last 1 --keep-log 1s --force %s", r.Folder, r.ifSigned("--sign-with sign.key"))
		return r.hasInLog(sh, "pruned.json")
	})
	for range 3 {
		r.Logged = append(r.Logged, archive())
	}
	revision := change(t, cluster)
	saved := r.save(sh, "")
	r.Backups = map[string]int64{saved.Name: revision}
	pack := []string{"run", "./" + helpers + "pack", filepath.Join(sh.dir, r.Folder), saved.ClusterID, saved.Lineage}
	mustOutput(t, sh.build.source, "go", append(pack, strings.Fields(r.ifSigned(filepath.Join(sh.dir, "sign.key")))...)...)
	r.Logged = append(r.Logged, archive())
	if !r.hasInLog(sh, "*.pack") || !r.hasInLog(sh, "idle.json") {
		t.Fatal("the log lacks a pack, or the record of an idle cluster")
	}
}

func (r *repository) hasInLog(sh shell, pattern string) bool {
	found, err := filepath.Glob(filepath.Join(sh.dir, r.Folder, "*", "log", pattern))
	return err == nil && len(found) > 0
}
