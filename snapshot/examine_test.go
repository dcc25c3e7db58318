package snapshot_test

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// flipABit changes one bit in the database of a running member, as a faulty disk or memory
// does. One record loses its key, and the member continues to serve.
func flipABit(t *testing.T, m *embedded.Member) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(m.DataDir(), "member", "snap", "db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(f, info.Size())
	if err != nil {
		t.Fatal(err)
	}
	var at int64
	err = mvccdb.Scan(t.Context(), db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Workers: 1}, func(b *mvccdb.Batch) (int, error) {
		for _, e := range b.Elements {
			position := make([]byte, 4)
			if _, err := f.ReadAt(position, e.Offset+4); err != nil {
				return 0, err
			}
			at = e.Offset + int64(binary.LittleEndian.Uint32(position)) + int64(len(e.RawKey))
		}
		return 0, nil
	}, func(int) error { return nil })
	if err != nil || at == 0 {
		t.Fatalf("no record in the file: %v", err)
	}
	tag := make([]byte, 1)
	if _, err := f.ReadAt(tag, at); err != nil {
		t.Fatal(err)
	}
	tag[0] ^= 0x40
	if _, err := f.WriteAt(tag, at); err != nil {
		t.Fatal(err)
	}
}

// A damaged database is never saved, with any target and codec. Its snapshot has a valid
// SHA-256, because the member computed that from the damaged data.
func TestADamagedDatabaseIsNotSaved(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	members := cluster(t, 3, 300)
	damaged := members.Members[0]
	type target struct {
		repo  store.Store
		codec codec.Codec
		first *snapshot.Saved
	}
	targets := map[string]*target{
		"a directory":             {repo: store.NewFolder(t.TempDir())},
		"a directory, compressed": {repo: store.NewFolder(t.TempDir()), codec: codec.Codec{Compression: "zstd"}},
		"S3":                      {repo: openStore(t, "s3://"+server.Bucket(t)+"/a", server.URL)},
		"S3, compressed":          {repo: openStore(t, "s3://"+server.Bucket(t)+"/b", server.URL), codec: codec.Codec{Compression: "zstd"}},
	}
	for name, to := range targets {
		saved, err := snapshot.Save(t.Context(), source(damaged.Endpoint()), to.repo, snapshot.SaveOptions{Codec: to.codec})
		if err != nil {
			t.Fatal(err)
		}
		if m := saved.Manifest; !m.Examined || m.Revision == 0 {
			t.Errorf("%s: examined %t, revision %d of a good member; want both", name, m.Examined, m.Revision)
		}
		to.first = saved
	}
	flipABit(t, damaged)
	for name, to := range targets {
		t.Run(name, func(t *testing.T) {
			opts := snapshot.SaveOptions{Codec: to.codec}
			_, err := snapshot.Save(t.Context(), source(damaged.Endpoint()), to.repo, opts)
			if !errors.Is(err, stream.ErrIncomplete) || !strings.Contains(err.Error(), "the record has no key") {
				t.Errorf("save: %v; want the damage", err)
			}
			if b := only(t, to.repo); b.Name != to.first.Manifest.Name {
				t.Errorf("%s is stored, want the good one alone", b.Name)
			}
		})
	}
	t.Run("another member is asked", func(t *testing.T) {
		to := targets["S3, compressed"]
		others := source(members.Endpoints()...)
		saved, err := snapshot.Save(t.Context(), others, to.repo, snapshot.SaveOptions{Codec: to.codec})
		if err != nil || !saved.Manifest.Examined {
			t.Fatalf("%+v, %v; want the snapshot of a good member", saved, err)
		}
		for _, b := range list(t, to.repo) {
			v, err := verify.Backup(t.Context(), to.repo, b, verify.Options{NoRecord: true, Now: time.Now, Scratch: t.TempDir()})
			if err != nil || !v.OK {
				t.Errorf("%s: %+v, %v", b.Name, v, err)
			}
		}
	})
}

func openStore(t *testing.T, location, endpoint string) store.Store {
	t.Helper()
	s, err := store.Open(t.Context(), location, s3Options(endpoint))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func list(t *testing.T, repo store.Store) []*repository.Backup {
	t.Helper()
	all, err := repository.List(t.Context(), repo, "")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Leases, users and roles change without a new revision, and are part of a backup.
func TestAChangeWithoutARevisionIsSaved(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	c := cluster(t, 1, 20)
	client := etcdtest.Client(t, c.Endpoints()...)
	// A cluster also writes log entries itself, for example after an election. One run then
	// takes an unnecessary snapshot, and the next one does not.
	nothing := func(name string, repo store.Store) {
		t.Helper()
		etcdtest.Until(t, name+": nothing has changed", func(ctx context.Context) bool {
			saved, err := snapshot.Save(ctx, source(c.Endpoints()...), repo, snapshot.SaveOptions{SkipUnchanged: true})
			return err == nil && saved.Unchanged
		})
	}
	for name, repo := range map[string]store.Store{"a directory": store.NewFolder(t.TempDir()), "S3": openStore(t, "s3://"+server.Bucket(t)+"/a", server.URL)} {
		save := func(what string) {
			t.Helper()
			saved, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{SkipUnchanged: true})
			if err != nil {
				t.Fatal(err)
			}
			if saved.Unchanged {
				t.Errorf("%s: after %s: unchanged %t; want a snapshot", name, what, saved.Unchanged)
			}
		}
		save("the beginning")
		nothing(name, repo)
		if _, err := client.Grant(t.Context(), 600); err != nil {
			t.Fatal(err)
		}
		save("a lease")
		if _, err := client.UserAdd(t.Context(), "user of "+name, "password"); err != nil {
			t.Fatal(err)
		}
		save("a user")
		nothing(name, repo)
	}
}
