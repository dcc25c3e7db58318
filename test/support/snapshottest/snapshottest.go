// Package snapshottest contains what the tests of snapshots and of restores share.
package snapshottest

import (
	"bytes"
	_ "embed"
	"errors"
	"io"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

//go:embed testdata/kubernetes.db
var kubernetesDB []byte

// Kubernetes returns a snapshot of a real Kubernetes keyspace, taken from etcd 3.7.
func Kubernetes() []byte { return bytes.Clone(kubernetesDB) }

// LockWait is short, because these tests never release a lock.
const LockWait = 100 * time.Millisecond

// Open opens a database file for the time of a test.
func Open(t *testing.T, path string) *dbfile.File {
	t.Helper()
	f, err := dbfile.Open(t.Context(), path, LockWait)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// LazyBackend returns flags that keep a member's writes out of its database: they are in the log
// alone until the member ends.
func LazyBackend() []string {
	return []string{"--backend-batch-interval", "1h", "--backend-batch-limit", "1000000"}
}

// Take saves a snapshot of the member behind a client.
func Take(t *testing.T, c *clientv3.Client) []byte {
	t.Helper()
	r, err := c.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return b
}

// Source returns a snapshot in memory as a source.
func Source(b []byte) restore.Source {
	return restore.Source{Name: "backup.db", Reader: bytes.NewReader(b), Size: int64(len(b))}
}

// Single returns the options for a cluster of one member. The revision is not bumped, so the result can be compared with its source.
func Single(dir string) restore.Options {
	return restore.Options{
		DataDir: dir, Name: "m1", PeerURLs: []string{"http://127.0.0.1:2380"}, InitialCluster: "m1=http://127.0.0.1:2380",
		Now: time.Now,
	}
}

// MemberOf is Single for a member of a cluster that is to be started.
func MemberOf(s *etcdtest.Servers, i int) restore.Options {
	m := s.Members[i]
	return restore.Options{
		DataDir: m.DataDir, Name: m.Name, PeerURLs: []string{m.PeerURL}, InitialCluster: s.InitialCluster(),
		Now: time.Now,
	}
}

// Restore restores a snapshot in memory.
func Restore(t *testing.T, b []byte, opts restore.Options) *restore.Restored {
	t.Helper()
	r, err := restore.Run(t.Context(), Source(b), opts)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Everything returns all keys with their values.
func Everything(t *testing.T, c *clientv3.Client) map[string]string {
	t.Helper()
	resp, err := c.Get(t.Context(), "\x00", clientv3.WithFromKey())
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for _, kv := range resp.Kvs {
		all[string(kv.Key)] = string(kv.Value)
	}
	return all
}

// Flip changes one bit of a byte.
func Flip(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}

// ZeroPage clears page 40, a leaf of the keys.
func ZeroPage(b []byte) []byte {
	b = bytes.Clone(b)
	clear(b[40*4096 : 41*4096])
	return b
}
