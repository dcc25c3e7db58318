package snapshot_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A log is copied with its signatures. Segments without one are named, and the others are copied.
func TestASignedLogIsCopied(t *testing.T) {
	t.Parallel()
	ours, from, to := signer(t), store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	l := newLogged(t, ours.Repository(from))
	end := l.write(20)
	l.archive()
	copied, err := snapshot.CopyLogs(t.Context(), ours.Repository(from), to, "", time.Now())
	if err != nil || len(copied) != 1 || copied[0].Revision != end || copied[0].Segments < 2 {
		t.Fatalf("%+v, %v; want all segments up to revision %d", copied, err, end)
	}
	log := &changelog.Log{Repository: ours.Repository(to), ClusterID: l.first.ClusterID, Lineage: l.first.Lineage}
	segments, err := log.Segments(t.Context(), l.first.Revision, end)
	if err != nil || len(segments) != copied[0].Segments {
		t.Errorf("the copy has %d segments, %v; want %d", len(segments), err, copied[0].Segments)
	}

	keys := objectKeys(t, from)
	i := slices.IndexFunc(keys, func(key string) bool {
		return strings.Contains(key, segments[1].Name) && strings.HasSuffix(key, ".minisig")
	})
	if i < 0 {
		t.Fatalf("no signature of %s in %q", segments[1].Name, keys)
	}
	if err := from.Delete(t.Context(), segments[1].Key()+".minisig"); err != nil {
		t.Fatal(err)
	}
	again, err := snapshot.CopyLogs(t.Context(), ours.Repository(from), store.NewFolder(t.TempDir()), "", time.Now())
	if !errors.Is(err, repository.ErrUntrusted) || !strings.Contains(err.Error(), segments[1].Name) || again[0].Segments != copied[0].Segments-1 {
		t.Errorf("without a signature: %+v, %v; want ErrUntrusted with the name, and the other segments", again[0], err)
	}
}
