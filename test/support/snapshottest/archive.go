package snapshottest

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Changes returns the changes after a revision from a snapshot.
func Changes(t testing.TB, b []byte, after int64) (all []*mvccdb.Record) {
	t.Helper()
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	err = mvccdb.Scan(t.Context(), db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}}, func(b *mvccdb.Batch) ([]*mvccdb.Record, error) {
		var some []*mvccdb.Record
		for _, r := range b.Records {
			if r.Rev.Main > after {
				kept, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: slices.Clone(r.RawKey), RawValue: slices.Clone(r.RawValue)})
				if err != nil {
					return nil, err
				}
				some = append(some, &kept)
			}
		}
		return some, nil
	}, func(some []*mvccdb.Record) error {
		all = append(all, some...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Archive stores changes in segments of seven revisions, and returns the place of the next segment. If timeOf is
// set, there is a mark with its time after each revision.
func Archive(t testing.TB, repo store.Store, at changelog.Origin, all []*mvccdb.Record, timeOf func(revision int64) time.Time) changelog.Origin {
	t.Helper()
	fail := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	for len(all) > 0 {
		at.First = all[0].Rev.Main
		var data bytes.Buffer
		w, err := changelog.NewSegment(&data, at, changelog.Writer{Run: "0123abcd"}, codec.Codec{Compression: "zstd"})
		fail(err)
		for len(all) > 0 && all[0].Rev.Main < at.First+7 {
			if all[0].Lease != 0 {
				fail(w.Lease(changelog.Lease{ID: all[0].Lease, TTL: 3600}))
			}
			fail(w.Event(all[0]))
			rev := all[0].Rev.Main
			all = all[1:]
			if timeOf != nil && (len(all) == 0 || all[0].Rev.Main > rev) {
				fail(w.Mark(changelog.Mark{Revision: rev, From: timeOf(rev), To: timeOf(rev)}))
			}
		}
		m, err := w.Seal()
		fail(err)
		fail(m.Store(t.Context(), repo, &data))
		at.Previous = m.StoredSHA256
	}
	return at
}
