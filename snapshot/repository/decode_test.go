package repository_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// storeSnapshot returns a backup whose manifest describes this snapshot.
func storeSnapshot(t *testing.T, snapshot []byte, compression string) (*repository.Backup, store.Store) {
	t.Helper()
	plain := stream.NewCounted(bytes.NewReader(snapshot))
	encoded, err := codec.Codec{Compression: compression}.Encode(plain)
	if err != nil {
		t.Fatal(err)
	}
	defer encoded.Close()
	b, repo, stored := new(repository.Backup), store.NewFolder(t.TempDir()), stream.NewCounted(encoded)
	b.Manifest = repository.Manifest{Name: "b", Data: "b.db", ClusterID: "00000000000000aa"}
	if _, err := repo.Put(t.Context(), b.Key(b.Data), stored, store.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	b.SnapshotBytes, b.SnapshotSHA256, b.StoredSHA256 = plain.N, plain.Sum(), stored.Sum()
	return b, repo
}

// A restore and a plan hash the snapshot themselves, and must refuse the same backups as every other reader.
func TestEveryReaderComparesABackupWithItsManifest(t *testing.T) {
	t.Parallel()
	good, other := snapshottest.Kubernetes(), strings.Repeat("0", 64)
	wrongTrailer := slices.Clone(good)
	wrongTrailer[len(good)-1]++
	readers := map[string]func(*repository.Opened) error{
		"read": func(o *repository.Opened) error { return codec.Copy(io.Discard, o) },
		"plan": func(o *repository.Opened) error {
			_, err := restore.Plan(t.Context(), o.Source(), restore.Options{SkipHashCheck: true})
			return err
		},
		"restore": func(o *repository.Opened) error {
			opts := snapshottest.Single(t.TempDir())
			opts.SkipHashCheck = true
			_, err := restore.Run(t.Context(), o.Source(), opts)
			return err
		},
	}
	for name, tc := range map[string]struct {
		snapshot   []byte
		change     func(*repository.Backup)
		anyTrailer bool
		want       error
	}{
		"a good backup":           {good, func(*repository.Backup) {}, false, nil},
		"another snapshot":        {good, func(b *repository.Backup) { b.SnapshotSHA256 = other }, true, stream.ErrIncomplete},
		"other stored bytes":      {good, func(b *repository.Backup) { b.StoredSHA256 = other }, true, stream.ErrIncomplete},
		"a wrong trailer":         {wrongTrailer, func(*repository.Backup) {}, false, stream.ErrIncomplete},
		"any trailer is accepted": {wrongTrailer, func(*repository.Backup) {}, true, nil},
	} {
		for _, compression := range []string{"none", "zstd:1"} {
			b, repo := storeSnapshot(t, tc.snapshot, compression)
			tc.change(b)
			for reader, read := range readers {
				o, err := b.Open(t.Context(), repo, repository.OpenOptions{AnyTrailer: tc.anyTrailer})
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(read(o), o.Close()); !errors.Is(err, tc.want) {
					t.Errorf("%s, compression %s, %s: got %v, want %v", name, compression, reader, err, tc.want)
				}
			}
		}
	}
}
