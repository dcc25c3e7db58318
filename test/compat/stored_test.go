//go:build compat && linux

package compat_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// A repository is a folder in stored.tar.gz. The file repositories.json describes them all.
type repository struct {
	Folder      string
	Write, Read string           // flags
	Backups     map[string]int64 // the revision of the cluster when each backup was saved, by its name
	Logged      []int64          // revisions that only the log has
	Included    string           // the path of includedFile at the time of the backups, if they have it
}

// includedFile is the original of the file that some backups include.
const includedFile = "node.key"

type backup struct {
	Name, ClusterID, Lineage string
	Good                     bool
}

// The oracle is the cluster that the repositories were taken from, which was never compacted.
func TestWhatAReleaseStoredOpensAndContinues(t *testing.T) {
	t.Parallel()
	eachRelease(t, "stored.tar.gz", func(t *testing.T, release string) {
		sh, cluster := unpack(t, today, release)
		raw, err := os.ReadFile(filepath.Join(sh.dir, "repositories.json"))
		check(t, err)
		var all []repository
		check(t, json.Unmarshal(raw, &all))
		for _, r := range all {
			t.Run(r.Folder, func(t *testing.T) {
				sh := sh
				sh.t = t
				r.checkWhole(sh, cluster)
				r.checkContinues(sh, cluster)
			})
		}
	})
}

// A key that etcdkit does not know makes the file invalid, so a valid file has been read whole.
func TestTheConfigurationOfAReleaseOpens(t *testing.T) {
	t.Parallel()
	eachRelease(t, "config.yaml", func(t *testing.T, release string) {
		sh := prepareCalls(t, today, release)
		const file = " --config config.yaml --context all"
		sh.must("etcdkit config validate" + file)
		for command, want := range map[string]string{
			"view": "etcd-2.invalid:2379", "get-contexts": "etcd-1.invalid:2379", "get-repositories": "s3://backups/etcd/",
		} {
			if out := sh.must("etcdkit config %s -w json"+file, command); !strings.Contains(out, want) {
				t.Errorf("config %s lacks %s:\n%s", command, want, out)
			}
		}
	})
}

// checkWhole lists, verifies and restores everything in a repository.
func (r repository) checkWhole(sh shell, cluster *clientv3.Client) {
	good := map[string]bool{}
	for _, b := range r.list(sh) {
		good[b.Name] = b.Good
	}
	r.verify(sh)
	for name, revision := range r.Backups {
		if !good[name] {
			sh.t.Errorf("%s is not listed as good: %v", name, good)
		}
		r.checkRestore(sh, cluster, name, revision)
		if r.Included != "" {
			files := sh.t.TempDir()
			sh.must("etcdkit snapshot restore %s%s %s --files-to %s", r.Folder, name, r.Read, files)
			mustOutput(sh.t, sh.dir, "cmp", includedFile, filepath.Join(files, r.Included))
		}
	}
	for _, revision := range r.Logged {
		r.checkRestore(sh, cluster, fmt.Sprintf(" --to-revision %d", revision), revision)
	}
}

// checkContinues adds to a repository, and prunes it.
func (r repository) checkContinues(sh shell, cluster *clientv3.Client) {
	oldest := r.list(sh)[0]
	logged := change(sh.t, cluster)
	newest := change(sh.t, cluster)
	if len(r.Logged) > 0 {
		sh.must("etcdkit snapshot archive %s --once %s", r.Folder, r.Write)
		r.checkRestore(sh, cluster, fmt.Sprintf(" --to-revision %d", logged), logged)
	}
	saved := r.save(sh, "")
	r.verify(sh)
	// Without a log, only the UUIDs of Kubernetes could prove that encrypted backups have one history.
	provable := len(r.Logged) > 0 || !strings.Contains(r.Write, "--encrypt-to")
	if provable && saved.Lineage != oldest.Lineage {
		sh.t.Errorf("the new backup has the lineage %q, want %q", saved.Lineage, oldest.Lineage)
	}
	r.save(sh, "--keep-last 1")
	if provable && len(r.Logged) == 0 && r.list(sh)[0] == oldest {
		sh.t.Errorf("--keep-last 1 has kept %s", oldest.Name)
	}
	r.checkRestore(sh, cluster, "latest", newest)
}

func (r repository) save(sh shell, flags string) (saved backup) {
	sh.t.Helper()
	check(sh.t, json.Unmarshal([]byte(sh.must("etcdkit snapshot save %s %s %s -w json", r.Folder, r.Write, flags)), &saved))
	return saved
}

func (r repository) list(sh shell) []backup {
	sh.t.Helper()
	var listing struct{ Backups []backup }
	check(sh.t, json.Unmarshal([]byte(sh.must("etcdkit snapshot list %s -w json", r.Folder)), &listing))
	return listing.Backups
}

func (r repository) verify(sh shell) {
	sh.t.Helper()
	sh.must("etcdkit snapshot verify %s --all --level decoded --no-record %s", r.Folder, r.Read)
	if len(r.Logged) > 0 {
		sh.must("etcdkit snapshot verify %s --chain %s", r.Folder, r.Read)
	}
}

// checkRestore restores what follows the folder in a command line. It compares the result with the cluster at a revision.
func (r repository) checkRestore(sh shell, cluster *clientv3.Client, what string, revision int64) {
	t := sh.t
	t.Helper()
	dir := t.TempDir()
	sh.must("etcdkit snapshot restore %s%s %s --name m1 --initial-cluster m1=%s --initial-advertise-peer-urls %[4]s --data-dir %s/m1.etcd",
		r.Folder, what, r.Read, "http://"+porttest.Reserve(t), dir)
	restored := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{Dir: dir}).Endpoints()...)
	if diff := cmp.Diff(keysAt(t, cluster, revision), keysAt(t, restored, 0)); diff != "" {
		t.Errorf("%s%s differs from revision %d (-cluster +restored):\n%s", r.Folder, what, revision, diff)
	}
}

func keysAt(t *testing.T, c *clientv3.Client, revision int64) (keys []string) {
	t.Helper()
	got, err := c.Get(t.Context(), "/app/", clientv3.WithPrefix(), clientv3.WithRev(revision))
	check(t, err)
	for _, kv := range got.Kvs {
		keys = append(keys, fmt.Sprintf("%q=%q created %d changed %d version %d lease %x", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease))
	}
	return keys
}

// change adds, replaces and deletes keys, and returns the revision after that.
func change(t *testing.T, c *clientv3.Client) int64 {
	t.Helper()
	const day = 24 * 60 * 60
	lease, err := c.Grant(t.Context(), day)
	check(t, err)
	key := fmt.Sprintf("/app/%d/", lease.Revision)
	_, err = c.Txn(t.Context()).Then(
		clientv3.OpPut("/app/replaced", key), clientv3.OpPut(key+"binary\xff", "\x00\xfe"), clientv3.OpPut(key+"empty", ""),
		clientv3.OpPut(key+"leased", "1", clientv3.WithLease(lease.ID)), clientv3.OpPut(key+"deleted", "1"),
	).Commit()
	check(t, err)
	deleted, err := c.Delete(t.Context(), key+"deleted")
	check(t, err)
	return deleted.Header.Revision
}

// unpack returns a shell in a copy of what a release has stored, and starts the cluster from there.
func unpack(t *testing.T, b build, release string) (shell, *clientv3.Client) {
	t.Helper()
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	member := servers.Members[0]
	sh := shell{t: t, build: b, dir: t.TempDir(), endpoint: member.Endpoint}
	mustOutput(t, sh.dir, "tar", "--no-same-owner", "-xzf", filepath.Join(release, "stored.tar.gz"))
	check(t, os.Rename(filepath.Join(sh.dir, "etcd"), member.DataDir))
	servers.Start()
	cluster := etcdtest.Client(t, member.Endpoint)
	status, err := cluster.Status(t.Context(), member.Endpoint)
	check(t, err)
	_, err = cluster.MemberUpdate(t.Context(), status.Header.MemberId, []string{member.PeerURL}) // the old port belongs to others
	check(t, err)
	return sh, cluster
}
