package mvccdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

// Batches share memory. After an error, the next batch must not contain records
// of the previous one.
func TestABatchAfterAnErrorContainsNoOldRecords(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "db")
	if err := gendb.Write(t.Context(), path, gendb.Options{Keys: 6000, ValueBytes: 1000}); err != nil {
		t.Fatal(err)
	}
	db := open(t, path)
	enough := errors.New("enough")
	batches, records := 0, 0
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Workers: 1}
	err := mvccdb.Scan(t.Context(), db, opts, func(b *mvccdb.Batch) (int, error) {
		batches++
		records += len(b.Records)
		for _, r := range b.Records {
			if !bytes.HasPrefix(r.Key, []byte("/registry/")) {
				t.Errorf("batch %d: key %q", batches, r.Key)
			}
		}
		return 0, enough
	}, func(int) error { return nil })
	if !errors.Is(err, enough) || records > 6000 {
		t.Errorf("%v after %d records in %d batches", err, records, batches)
	}
}

func TestAScanOfSomeRevisionsReadsOnlyTheirPages(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "db")
	if err := gendb.Write(t.Context(), path, gendb.Options{Keys: 6000, ValueBytes: 1000}); err != nil {
		t.Fatal(err)
	}
	ranges := []mvccdb.RevisionRange{{First: 0, Last: 3}, {First: 500, Last: 510}, {First: 3000, Last: 3000}, {First: 5990, Last: 1 << 62}}
	found := make(map[int64]bool)
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Revisions: ranges}
	err := mvccdb.Scan(t.Context(), open(t, path), opts, func(b *mvccdb.Batch) (revisions []int64, err error) {
		for _, r := range b.Records {
			revisions = append(revisions, r.Rev.Main)
		}
		return revisions, nil
	}, func(revisions []int64) error {
		for _, rev := range revisions {
			found[rev] = true
		}
		return nil
	})
	if err != nil || len(found) > 100 {
		t.Errorf("read %d revisions, %v; want at most 100", len(found), err)
	}
	for rev := int64(2); rev <= 6001; rev++ { // the first key has revision 2
		if slices.ContainsFunc(ranges, func(r mvccdb.RevisionRange) bool { return r.First <= rev && rev <= r.Last }) && !found[rev] {
			t.Errorf("revision %d is missing", rev)
		}
	}
}

// Each batch costs time, and the pages of a cluster that has run for a while are in no order.
func TestScatteredPagesShareABatch(t *testing.T) {
	t.Parallel()
	const keys = 3000
	path := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(path, 0o600, &bolt.Options{PageSize: 1024, NoSync: true, NoGrowSync: true})
	if err != nil {
		t.Fatal(err)
	}
	for part := range slices.Chunk(rand.New(rand.NewPCG(1, 2)).Perm(keys), 30) {
		err = errors.Join(err, db.Update(func(tx *bolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists([]byte("b"))
			for _, i := range part {
				err = errors.Join(err, bucket.Put(fmt.Appendf(nil, "%04d", i), fmt.Appendf(nil, "%200d", i)))
			}
			return err
		}))
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	var batches, pages, next int
	err = mvccdb.Scan(t.Context(), open(t, path), mvccdb.Options{Workers: 1}, func(b *mvccdb.Batch) (int, error) {
		batches, pages = batches+1, pages+b.Pages
		for _, e := range b.Elements {
			if string(e.RawValue) != fmt.Sprintf("%200d", next) {
				return 0, fmt.Errorf("key %d has another value", next)
			}
			next++
		}
		return 0, nil
	}, func(int) error { return nil })
	if err != nil || next != keys || pages < 10*batches {
		t.Errorf("%d keys on %d pages in %d batches, %v; want %d keys, and 10 pages or more in a batch", next, pages, batches, err, keys)
	}
}
