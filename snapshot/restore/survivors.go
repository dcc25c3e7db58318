package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// survivors finds the records that etcd keeps if it is compacted at a revision that is also
// the newest one: the last record of each key. A deletion is only kept if it belongs to this
// revision itself, because a watch may begin there.
//
// Records are numbered in their order, first those of the database, then those of the log.
// The memory for each key is that of [mvccdb.Keys], and one bit for each record.
type survivors struct {
	at    int64
	whole bool // superseded records survive, too

	mu      sync.Mutex
	keys    *mvccdb.Keys     // number of the last record of each key
	removed []uint64         // one bit for each record that does not survive
	leases  map[uint32]int64 // leases of the surviving records
	count   uint32

	inFile  int            // number of records in the database
	pages   mvccdb.PageSet // those that the database uses
	changes logRange       // those after the database
}

// newSurvivors prepares the search in a source whose database has a report.
func newSurvivors(src Source, r *mvccdb.Report, opts Options) *survivors {
	s := &survivors{at: opts.ToRevision, whole: opts.KeepHistory, inFile: r.Revisions, keys: mvccdb.NewKeys(), leases: make(map[uint32]int64)}
	s.keys.Reserve(r.LiveKeys)
	if s.at > r.Revision {
		s.changes = logRange{log: src.Changes, after: r.Revision, upTo: s.at}
	}
	return s
}

// recordMark contains what decides whether a record survives.
type recordMark struct {
	key     mvccdb.KeyID
	rev     int64
	lease   int64
	deleted bool
}

func (s *survivors) markOf(r *mvccdb.Record) recordMark {
	return recordMark{key: s.keys.ID(r.Key), rev: r.Rev.Main, lease: r.Lease, deleted: r.Tombstone}
}

// find adds the records of a database that has passed its check and, at the same time, the
// changes after it.
func (s *survivors) find(ctx context.Context, db *mvccdb.DB) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.addDatabase(ctx, db) })
	g.Go(func() error { return s.addChanges(ctx) })
	return g.Wait()
}

func (s *survivors) addDatabase(ctx context.Context, db *mvccdb.DB) error {
	next, opts := 0, mvccdb.Options{Reached: &s.pages, Damage: mvccdb.IgnoreMetaDamage}
	return mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) ([]recordMark, error) {
		marks := make([]recordMark, len(b.Records))
		for i := range b.Records {
			marks[i] = s.markOf(&b.Records[i])
		}
		return marks, nil
	}, func(marks []recordMark) error { return s.addAll(&next, marks) })
}

func (s *survivors) addChanges(ctx context.Context) error {
	next, marks := s.inFile, make([]recordMark, 0, 256)
	err := s.changes.read(ctx, func(r *mvccdb.Record) (err error) {
		if marks = append(marks, s.markOf(r)); len(marks) == cap(marks) {
			err, marks = s.addAll(&next, marks), marks[:0]
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.addAll(&next, marks)
}

// addAll adds records whose numbers begin at next, and advances next. Several goroutines may
// call it at the same time.
func (s *survivors) addAll(next *int, marks []recordMark) error {
	if uint64(*next+len(marks)) > math.MaxUint32 {
		return errors.New("more than four billion revisions")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range marks {
		s.keys.Prefetch(marks[i].key)
	}
	for _, m := range marks {
		s.add(uint32(*next), m)
		*next++
	}
	return nil
}

// add adds a record. The result does not depend on the order of the calls.
func (s *survivors) add(number uint32, m recordMark) {
	s.count++
	for len(s.removed) <= int(number/64) {
		s.removed = append(s.removed, 0)
	}
	if m.rev > s.at {
		s.remove(number)
		return
	}
	if m.lease != 0 {
		s.leases[number] = m.lease
	}
	if m.deleted && m.rev < s.at && !s.whole {
		s.remove(number)
	}
	other, known := s.keys.Set(m.key, number)
	if other > number {
		s.keys.Set(m.key, other)
	}
	switch older := min(other, number); {
	case !known:
	case s.whole:
		delete(s.leases, older)
	default:
		s.remove(older)
	}
}

func (s *survivors) remove(number uint32) {
	s.removed[number/64] |= 1 << (number % 64)
	delete(s.leases, number)
}

func (s *survivors) isRemoved(number uint32) bool { return s.removed[number/64]>>(number%64)&1 == 1 }

// unknownTTLs counts the leases of surviving keys whose time to live neither the database nor the log contains.
func (s *survivors) unknownTTLs(ctx context.Context, db *mvccdb.DB) (UnknownTTLs, error) {
	keys := make(map[int64]int) // by lease
	for _, id := range s.leases {
		if s.changes.ttls[id] == 0 {
			keys[id]++
		}
	}
	opts := mvccdb.Options{Buckets: []string{mvccdb.LeaseBucket}, Damage: mvccdb.IgnoreMetaDamage}
	err := mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) (ids []int64, _ error) {
		for _, e := range b.Elements {
			if len(e.RawKey) == 8 {
				ids = append(ids, int64(binary.BigEndian.Uint64(e.RawKey)))
			}
		}
		return ids, nil
	}, func(ids []int64) error {
		for _, id := range ids {
			delete(keys, id)
		}
		return nil
	})
	unknown := UnknownTTLs{UnknownLeases: len(keys)}
	for _, count := range keys {
		unknown.UnknownLeaseKeys += count
	}
	return unknown, err
}
