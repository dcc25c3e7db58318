package keyspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// File is the keyspace of a database file.
type File struct {
	DB *mvccdb.DB
	// Damage decides whether a read continues after damage, as in [mvccdb.Options].
	Damage func(*mvccdb.Damage) error
	// Progress, if set, is called with the number of bytes read and the total.
	Progress func(done, total int64)
	// Expected are ranges that Each will probably read after Kubernetes. Both then read the
	// file only once.
	Expected []Range

	found []*search // of the expected ranges
}

// Each implements [Source]. The file is in the order of the revisions, so Each first
// reads it whole, and needs memory for the selected keys, but not for their values.
func (f *File) Each(ctx context.Context, r Range, fn func(*Record) error) (revision int64, err error) {
	if _, err := f.compacted(ctx, r.Revision); err != nil {
		return 0, err
	}
	s, err := f.search(ctx, r)
	if err := cmp.Or(err, r.checkReached(s.newest)); err != nil {
		return 0, err
	}
	revision = cmp.Or(r.Revision, s.newest)
	slices.SortFunc(s.keys, func(a, b position) int { return strings.Compare(a.key, b.key) })
	db := f.DB.Buffered()
	for _, k := range s.keys {
		if k.deleted {
			continue
		}
		if ctx.Err() != nil {
			return revision, context.Cause(ctx)
		}
		stored, err := db.RecordAt(k.offset, k.rev)
		if err != nil {
			return revision, err
		}
		if err := fn(recordOf(&stored)); err != nil {
			return revision, err
		}
	}
	return revision, nil
}

// search finds the last revision of each key in r.
func (f *File) search(ctx context.Context, r Range) (*search, error) {
	for _, s := range f.found {
		if s.Prefix == r.Prefix && s.Exact == r.Exact && s.Revision == r.Revision {
			return s, nil
		}
	}
	s := newSearch(r)
	return s, mvccdb.Scan(ctx, f.DB, f.options(), s.digest, s.add)
}

func (f *File) options() mvccdb.Options {
	return mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Damage: f.Damage, Progress: f.Progress}
}

// compacted returns the revision of the last compaction, 0 if there was none. It
// returns an error if rev is older.
func (f *File) compacted(ctx context.Context, rev int64) (int64, error) {
	state, err := f.DB.State(ctx)
	if err != nil {
		return 0, err
	}
	compacted := max(state.CompactRevision(), 0)
	if rev != 0 && rev < compacted {
		return compacted, fmt.Errorf("revision %d: %w: the last compaction was at revision %d", rev, ErrCompacted, compacted)
	}
	return compacted, nil
}

func recordOf(r *mvccdb.Record) *Record {
	rec := &Record{
		Key: r.Key, Value: r.Value, CreateRevision: r.CreateRevision, ModRevision: r.ModRevision,
		Version: r.Version, Lease: r.Lease, Deleted: r.Tombstone,
	}
	if r.Tombstone {
		rec.ModRevision = r.Rev.Main
	}
	return rec
}

// errPast ends a scan at the last wanted revision.
var errPast = errors.New("past the last wanted revision")

// History implements [Source].
func (f *File) History(ctx context.Context, r Range, fn func(*Record) error) (compacted int64, err error) {
	compacted, err = f.compacted(ctx, r.Revision)
	if err != nil {
		return compacted, err
	}
	type found struct {
		records []*Record
		past    bool
	}
	err = mvccdb.Scan(ctx, f.DB, f.options(), func(b *mvccdb.Batch) (found, error) {
		var some found
		for i := range b.Records {
			rec := &b.Records[i]
			if r.Revision != 0 && rec.Rev.Main > r.Revision {
				some.past = true
				break
			}
			if !r.Contains(rec.Key) || len(rec.Key) == 0 {
				continue
			}
			kept := recordOf(rec)
			kept.Key, kept.Value = slices.Clone(kept.Key), slices.Clone(kept.Value) // a batch is reused
			some.records = append(some.records, kept)
		}
		return some, nil
	}, func(some found) error {
		for _, rec := range some.records {
			if err := fn(rec); err != nil {
				return err
			}
		}
		if some.past {
			return errPast
		}
		return nil
	})
	if errors.Is(err, errPast) {
		err = nil
	}
	return compacted, err
}

// Kubernetes implements [Source]. It reads the whole file, because the objects of a
// control plane can be anywhere in it.
func (f *File) Kubernetes(ctx context.Context) (prefixes []string, incomplete string, err error) {
	type found struct {
		finder *kube.Finder
		keys   []foundKeys
	}
	searches := make([]*search, len(f.Expected))
	for i, r := range f.Expected {
		searches[i] = newSearch(r)
	}
	var all kube.Finder
	err = mvccdb.Scan(ctx, f.DB, f.options(), func(b *mvccdb.Batch) (found, error) {
		some := found{finder: FindPrefixes(b), keys: make([]foundKeys, len(searches))}
		for i, s := range searches {
			some.keys[i], _ = s.digest(b) // never fails
		}
		return some, nil
	}, func(some found) error {
		all.Merge(some.finder)
		for i, s := range searches {
			_ = s.add(some.keys[i]) // never fails
		}
		return nil
	})
	if err != nil {
		return nil, "", err
	}
	f.found = searches
	return all.Prefixes(), all.Incomplete(), nil
}

// FindPrefixes returns a finder with the keys and values of a batch, to find the prefixes
// of Kubernetes. It ignores deletions, because they have no value.
func FindPrefixes(b *mvccdb.Batch) *kube.Finder {
	var finder kube.Finder
	for i := range b.Records {
		if r := &b.Records[i]; !r.Tombstone {
			finder.Add(r.Key, r.Value)
		}
	}
	return &finder
}
