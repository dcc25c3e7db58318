package dbfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func savedAs(t *testing.T, b []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func keysAt(t *testing.T, f *dbfile.File, prefix string, rev int64) []string {
	t.Helper()
	var keys []string
	err := f.Keys(t.Context(), dbfile.KeysOptions{Prefix: []byte(prefix), Revision: rev}, func(k dbfile.KeyInfo) error {
		keys = append(keys, string(k.Key))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(keys)
	return keys
}

func TestTheKeysInAFileAreThoseThatEtcdServed(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	c := etcdtest.Client(t, cluster.Endpoints()...)
	etcdtest.Fill(t, c, "k/", 300, 50)
	for _, key := range []string{"k/000007", "k/000008"} {
		if _, err := c.Delete(t.Context(), key); err != nil {
			t.Fatal(err)
		}
	}
	put, err := c.Put(t.Context(), "k/000007", "again")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(t.Context(), "later", ""); err != nil {
		t.Fatal(err)
	}
	f := snapshottest.Open(t, savedAs(t, snapshottest.Take(t, c)))
	for rev := put.Header.Revision - 3; rev <= put.Header.Revision+1; rev++ {
		resp, err := c.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithKeysOnly(), clientv3.WithRev(rev))
		if err != nil {
			t.Fatal(err)
		}
		var want []string
		for _, kv := range resp.Kvs {
			want = append(want, string(kv.Key))
		}
		if got := keysAt(t, f, "", rev); !slices.Equal(got, want) {
			t.Errorf("revision %d: %d keys, etcd has %d", rev, len(got), len(want))
		}
	}
	if got := keysAt(t, f, "lat", 0); !slices.Equal(got, []string{"later"}) {
		t.Errorf("keys by prefix %q, want one", got)
	}
}

func TestAFileThatARunningEtcdUsesIsReportedAsLocked(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	dir := servers.Members[0].DataDir
	if _, err := dbfile.Open(t.Context(), dir, snapshottest.LockWait); !errors.Is(err, dbfile.ErrLocked) {
		t.Errorf("open: %v, want ErrLocked", err)
	}
	if _, err := dbfile.Defragment(t.Context(), dir, snapshottest.LockWait, nil); !errors.Is(err, dbfile.ErrLocked) {
		t.Errorf("defragment: %v, want ErrLocked", err)
	}
	opts := snapshottest.Single(dir)
	opts.MoveAside = true
	if _, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), opts); !errors.Is(err, restore.ErrInUse) {
		t.Errorf("restore to this directory: %v, want ErrInUse", err)
	}
	servers.Members[0].Stop()
	snapshottest.Open(t, dir)
}

func TestTheStatusContainsTheIntegrity(t *testing.T) {
	t.Parallel()
	good := snapshottest.Kubernetes()
	bare := good[:len(good)-32]
	for name, tc := range map[string]struct {
		bytes    []byte
		manifest string
		want     dbfile.Integrity
	}{
		"a snapshot":      {bytes: good, want: dbfile.Proven},
		"a changed value": {bytes: snapshottest.Flip(good, 120_000), want: dbfile.Broken},
		"no hash (gardener/etcd-backup-restore#749)": {bytes: bare, want: dbfile.Unknown},
		"an incomplete hash":                         {bytes: good[:len(good)-7], want: dbfile.Broken},
		"more bytes after the hash":                  {bytes: append(slices.Clone(good), "more"...), want: dbfile.Broken},
		"no hash, but that in a manifest":            {bytes: bare, manifest: `{"snapshotSHA256":"b72d3341d40721b49c42bc46890b738e35e0b9fc44a57aff973a1918531be0b4"}`, want: dbfile.Proven},
		"no hash, and a different one in a manifest": {bytes: bare, manifest: `{"snapshotSHA256":"00"}`, want: dbfile.Broken},
		"no hash, and a damaged page":                {bytes: snapshottest.ZeroPage(bare), want: dbfile.Broken},
		"an empty leaf page (etcd-io/bbolt#581)":     {bytes: snapshottest.ZeroPage(good), want: dbfile.Broken},
		"a changed page":                             {bytes: snapshottest.Flip(good, 40*4096+200), want: dbfile.Broken},
		"an invalid manifest":                        {bytes: bare, manifest: `{`, want: dbfile.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			path := savedAs(t, tc.bytes)
			if tc.manifest != "" {
				if err := os.WriteFile(path+".json", []byte(tc.manifest), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			s, err := dbfile.Status(t.Context(), snapshottest.Open(t, path), nil)
			if err != nil || s.Integrity != tc.want {
				t.Errorf("integrity %v, %v; want %s", s, err, tc.want)
			}
		})
	}
}

// A compressed backup is decoded to a temporary file, but keeps its name, which has a manifest.
func TestADecodedBackupIsNotCalledBroken(t *testing.T) {
	t.Parallel()
	path := savedAs(t, []byte("compressed data"))
	fail(t, os.WriteFile(path+".json", []byte(`{"snapshotSHA256":"00"}`), 0o600))
	file, err := scratch.NewFile(t.Context(), t.TempDir(), "decoded-")
	fail(t, err)
	_, err = file.Write(snapshottest.Kubernetes())
	fail(t, err)
	f, err := dbfile.FromScratch(file, path)
	fail(t, err)
	defer f.Close()
	s, err := dbfile.Status(t.Context(), f, nil)
	if err != nil || s.Integrity != dbfile.Proven {
		t.Errorf("integrity %v, %v; want %s", s, err, dbfile.Proven)
	}
}

func TestDefragmentingADataDirectoryKeepsItsKeys(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	c := etcdtest.Client(t, servers.Endpoints()...)
	etcdtest.Fill(t, c, "k/", 6000, 1000)
	del, err := c.Delete(t.Context(), "k/", clientv3.WithRange("k/005500"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Compact(t.Context(), del.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Stop()
	dir := servers.Members[0].DataDir
	before := hashOf(t, dir)
	d, err := dbfile.Defragment(t.Context(), dir, snapshottest.LockWait, nil)
	if err != nil || d.After >= d.Before {
		t.Errorf("defragmented: %+v, %v; want a smaller file", d, err)
	}
	if after := hashOf(t, dir); after != before {
		t.Errorf("hash %+v after the defragmentation, want %+v", after, before)
	}
	servers.Members[0].Start()
}

func hashOf(t *testing.T, path string) mvccdb.HashKV {
	t.Helper()
	f, err := dbfile.Open(t.Context(), path, snapshottest.LockWait)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h, err := f.HashKV(t.Context(), 0, mvccdb.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// A path is not a pattern, even if it contains brackets.
func TestADataDirectoryMayHaveBracketsInItsName(t *testing.T) {
	t.Parallel()
	s := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: snapshottest.LazyBackend()})
	etcdtest.Fill(t, etcdtest.Client(t, s.Endpoints()...), "k/", 50, 10)
	s.Members[0].Kill()
	dir := filepath.Join(t.TempDir(), "m[2]")
	fail(t, os.CopyFS(dir, os.DirFS(s.Members[0].DataDir)))
	d, err := dbfile.OpenDataDir(t.Context(), dir, "", snapshottest.LockWait)
	fail(t, err)
	defer d.Close()
	if d.Log.Unapplied() == 0 {
		t.Error("the log has no entries that the database lacks, want some")
	}
}
