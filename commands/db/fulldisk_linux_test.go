package db_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// The disk has room for one segment of the WAL, so etcd exits when that segment is full.
func TestLongAFullDiskIsNamedAsTheCauseOfTheEndOfAWAL(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	m := servers.Members[0]
	must(t, os.MkdirAll(m.DataDir, 0o700))
	need.Granted(t, need.Mounts, unix.Mount("tmpfs", m.DataDir, "tmpfs", 0, "size=100m,mode=700"))
	t.Cleanup(func() { must(t, unix.Unmount(m.DataDir, unix.MNT_DETACH)) })
	// etcd takes all free space for a moment when it tries to reserve the next segment. A commit must not meet that moment.
	snap := filepath.Dir(dbfile.PathIn(m.DataDir))
	must(t, os.MkdirAll(snap, 0o700))
	need.Granted(t, need.Mounts, unix.Mount("tmpfs", snap, "tmpfs", 0, "mode=700"))
	servers.Start()
	c, acknowledged := etcdtest.Client(t, m.Endpoint), int64(0)
	padding := clientv3.OpPut("never", strings.Repeat("x", 1<<20)) // it fills only the WAL
	for {
		if _, err := c.Txn(t.Context()).Then(clientv3.OpPut(fmt.Sprint("k", acknowledged), "v")).Else(padding).Commit(); err != nil {
			break
		}
		acknowledged++
	}
	etcdtest.Until(t, "etcd reports the full disk", func(context.Context) bool { return strings.Contains(m.Log(), "no space left on device") })
	m.Kill()

	const cause, advice = "probably the disk was full", "free space on the disk"
	for line, code := range map[string]int{"db info": 3, "db wal": 3, "db rank": 3, "snapshot restore --data-dir " + t.TempDir(): 1} {
		expect(t, code, line+" "+m.DataDir, cause, advice, "snapshot rescue")
	}
	db := dbfile.PathIn(m.DataDir)
	must(t, os.Rename(db, db+".aside"))
	if out := expect(t, 3, "db info "+m.DataDir, cause); strings.Contains(out, advice) {
		t.Errorf("etcd must not be started without its database:\n%s", out)
	}
	must(t, os.Rename(db+".aside", db))

	must(t, unix.Mount("tmpfs", m.DataDir, "tmpfs", unix.MS_REMOUNT, "size=300m"))
	servers.Start()
	got, err := etcdtest.Client(t, m.Endpoint).Get(t.Context(), "k", clientv3.WithPrefix(), clientv3.WithCountOnly())
	must(t, err)
	if got.Count < acknowledged || acknowledged < 60 {
		t.Errorf("etcd has %d keys of %d that it has acknowledged", got.Count, acknowledged)
	}
}
