package db_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// awaitKey waits until a member has applied the write of a key.
func awaitKey(t *testing.T, m *etcdtest.Server, key string) {
	t.Helper()
	c := etcdtest.Client(t, m.Endpoint)
	etcdtest.Until(t, m.Name+" has "+key, func(ctx context.Context) bool {
		got, err := c.Get(ctx, key, clientv3.WithSerializable())
		return err == nil && got.Count == 1
	})
}

func TestRankReadsTheWALOfALostDatabase(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	newest, other, older := servers.Members[0], servers.Members[1], servers.Members[2]
	c := etcdtest.Client(t, newest.Endpoint)
	put := func(key string) (revision int64) {
		etcdtest.Until(t, "put "+key, func(ctx context.Context) bool { // the stop of a member can cause an election
			written, err := c.Put(ctx, key, "v")
			if err == nil {
				revision = written.Header.Revision
			}
			return err == nil
		})
		return revision
	}
	put("a")
	_, err := c.Compact(t.Context(), put("a"))
	must(t, err)
	put("b")
	awaitKey(t, older, "b")
	older.Stop()
	put("a")
	put("last")
	awaitKey(t, other, "last")
	other.Stop()
	newest.Stop()
	all := " " + older.DataDir + " " + other.DataDir + " " + newest.DataDir
	if out := expect(t, 0, "db rank"+all, "recover from"); strings.Contains(out, "diverged") {
		t.Errorf("a member that is behind has not diverged:\n%s", out)
	}

	db, both := dbfile.PathIn(newest.DataDir), " "+newest.DataDir+" "+older.DataDir
	must(t, os.Truncate(db, 0))
	expect(t, 4, "db rank -o json"+both, `"best":""`, "snapshot rescue"+both)
	must(t, os.Remove(db))
	expect(t, 4, "db rank -o json"+both, `"best":""`, "snapshot rescue"+both)
	expect(t, 0, "snapshot rescue"+both, "COMPLETE.* 3 keys")
	expect(t, 3, "db rank "+newest.DataDir, "snapshot rescue")
	expect(t, 0, "db rank -o json"+all, `"best":"`+other.DataDir) // it has the same writes
}

func TestRankNamesMembersThatWereRestoredFromDifferentData(t *testing.T) {
	t.Parallel()
	snapshotOf := func(values ...string) string {
		s := etcdtest.StartServers(t, etcdtest.ServerOptions{})
		file := filepath.Join(t.TempDir(), "s.db")
		for _, value := range values {
			expect(t, 0, "put k "+value+" --endpoints "+s.Endpoints()[0])
		}
		expect(t, 0, "snapshot save "+file+" --endpoints "+s.Endpoints()[0])
		s.Members[0].Stop()
		return file
	}
	usual, odd := snapshotOf("usual"), snapshotOf("odd")
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	for i, file := range []string{usual, usual, odd} {
		m := servers.Members[i]
		expect(t, 0, fmt.Sprintf("snapshot restore %s --data-dir %s --name %s --initial-cluster %s --initial-cluster-token t --bump-revision none",
			file, m.DataDir, m.Name, servers.InitialCluster()))
	}
	servers.Start()
	first, second, third := servers.Members[0], servers.Members[1], servers.Members[2]
	third.Stop() // so it is behind the others
	c := etcdtest.Client(t, first.Endpoint)
	etcdtest.Until(t, "a write", func(ctx context.Context) bool { _, err := c.Put(ctx, "later", "v"); return err == nil })
	awaitKey(t, second, "later")
	first.Stop()
	second.Stop()

	agreeing := "db rank " + first.DataDir + " " + second.DataDir
	expect(t, 4, agreeing+" "+third.DataDir+" -o json", `"best":""`, `"diverged":true`, "db diff",
		first.DataDir+" and "+third.DataDir+" have diverged: their keys differ at revision 2", second.DataDir+" and "+third.DataDir)
	expect(t, 0, agreeing, "recover from")
}

// In etcd 3.6, only the member that has received a transaction runs its reads. If a read fails there, that member skips the writes.
func TestLongRankNamesMembersThatATransactionMadeDiverge(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd36, Members: 2, Elections: true})
	c := etcdtest.Client(t, servers.Endpoints()[0])
	etcdtest.Fill(t, c, "a/", 1, 10)
	etcdtest.Fill(t, c, "b/", 1, 10)
	_, err := c.Compact(t.Context(), 3)
	must(t, err)
	if _, err := c.Txn(t.Context()).Then(clientv3.OpPut("k", "v"), clientv3.OpGet("a/", clientv3.WithRev(2))).Commit(); err == nil {
		t.Fatal("the read at a compacted revision has succeeded")
	}
	awaitKey(t, servers.Members[1], "k")
	rank := "db rank"
	for _, m := range servers.Members {
		m.Stop()
		rank += " " + m.DataDir
	}
	expect(t, 4, rank, `(?m) diverged$`, "have diverged: the revision is")
}
