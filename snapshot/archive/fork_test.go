package archive_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// The base has the history of the second archiver, but only the other one continues after it.
func TestALogWithTwoHistoriesContradictsTheBaseBetweenThem(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	second(t, repo, 21, 28, 25)
	log := &archive.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	if differs, err := log.Contradicts(t.Context(), change(t, 28, 1, "gone", ""), 28); err != nil || !differs {
		t.Errorf("got %t, %v; want a contradiction", differs, err)
	}
}

// The source was rolled back to revision 20, and its copy was not.
func TestACopyNeverGetsASecondHistory(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	encrypted := func(from store.Store) {
		m, data := segment(t, archive.Origin{ClusterID: cluster, Lineage: "l", First: 21}, 28, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
		fail(t, m.Store(t.Context(), from, bytes.NewReader(data)))
	}
	for name, tc := range map[string]struct {
		store  func(from store.Store)
		copied bool
	}{
		"other changes":     {func(from store.Store) { second(t, from, 21, 28, 25) }, false},
		"the same changes":  {func(from store.Store) { second(t, from, 21, 28, 99) }, true},
		"encrypted changes": {encrypted, false},
		"another lineage":   {func(from store.Store) { stored(t, from, "other") }, true},
	} {
		from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
		stored(t, to, "l")
		tc.store(from)
		copied, err := (&archive.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), archive.CopyOptions{From: from, To: to, Now: start})
		if copied.Segments > 0 != tc.copied || tc.copied && err != nil || !tc.copied && !errors.Is(err, archive.ErrForked) {
			t.Errorf("%s: %+v, %v", name, copied, err)
		}
	}
}

// The copy has encrypted segments that the source has merged since. A paused run has stored some of their revisions again.
func TestMergedSegmentsAreNoSecondHistory(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	log, later := &archive.Log{Repository: from, ClusterID: cluster}, start.Add(2*time.Hour)
	at := archive.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for _, last := range []int64{20, 30, 40} {
		m, data := segment(t, at, last, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
		fail(t, m.Store(t.Context(), from, bytes.NewReader(data)))
		at.First, at.Previous = last+1, m.StoredSHA256
	}
	_, err = log.Copy(t.Context(), archive.CopyOptions{From: from, To: to, Now: later})
	fail(t, err)
	_, err = log.Merge(t.Context(), later, run)
	fail(t, err)
	second(t, from, 15, 25, 99)
	if copied, err := log.Copy(t.Context(), archive.CopyOptions{From: from, To: to, Now: later}); err != nil || copied.Segments != 3 {
		t.Errorf("%+v, %v; want 3 segments", copied, err)
	}
}
