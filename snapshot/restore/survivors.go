package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// survivors finds the records that etcd keeps if it is compacted at a revision that is also
// the newest one: the last record of each key. A deletion is only kept if it belongs to this
// revision itself, because a watch may begin there.
//
// Records are numbered in their order, first those of the database, then those of the log.
// The memory for each key is that of [mvccdb.Keys], and one bit for each record.
type survivors struct {
	at      int64
	whole   bool             // superseded records survive, too
	keys    *mvccdb.Keys     // number of the last record of each key
	removed []uint64         // one bit for each record that does not survive
	leases  map[uint32]int64 // leases of the surviving records
	count   uint32

	inFile  uint32         // number of records in the database
	pages   mvccdb.PageSet // those that the database uses
	changes logRange       // those after the database
}

// newSurvivors prepares the search in a source whose database has a report.
func newSurvivors(src Source, r *mvccdb.Report, opts Options) *survivors {
	s := &survivors{at: opts.ToRevision, whole: opts.KeepHistory, keys: mvccdb.NewKeys(), leases: make(map[uint32]int64)}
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

// find adds all records of a database that has passed its check, and then the changes after it.
func (s *survivors) find(ctx context.Context, db *mvccdb.DB) error {
	opts := mvccdb.Options{Reached: &s.pages, Damage: mvccdb.IgnoreMetaDamage}
	err := mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) ([]recordMark, error) {
		marks := make([]recordMark, len(b.Records))
		for i := range b.Records {
			marks[i] = s.markOf(&b.Records[i])
		}
		return marks, nil
	}, s.addAll)
	if s.inFile = s.count; err != nil {
		return err
	}
	marks := make([]recordMark, 0, 256)
	err = s.changes.read(ctx, func(r *mvccdb.Record) (err error) {
		if marks = append(marks, s.markOf(r)); len(marks) == cap(marks) {
			err, marks = s.addAll(marks), marks[:0]
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.addAll(marks)
}

// addAll adds the next records.
func (s *survivors) addAll(marks []recordMark) error {
	for i := range marks {
		s.keys.Prefetch(marks[i].key)
	}
	for _, m := range marks {
		if err := s.add(m); err != nil {
			return err
		}
	}
	return nil
}

// add adds the next record.
func (s *survivors) add(m recordMark) error {
	if s.count == math.MaxUint32 {
		return errors.New("more than four billion revisions")
	}
	number := s.count
	s.count++
	if number%64 == 0 {
		s.removed = append(s.removed, 0)
	}
	if m.rev > s.at {
		s.remove(number)
		return nil
	}
	before, known := s.keys.Set(m.key, number)
	switch {
	case !known:
	case s.whole:
		delete(s.leases, before)
	default:
		s.remove(before)
	}
	if m.deleted && m.rev < s.at && !s.whole {
		s.remove(number)
	}
	if m.lease != 0 {
		s.leases[number] = m.lease
	}
	return nil
}

func (s *survivors) remove(number uint32) {
	s.removed[number/64] |= 1 << (number % 64)
	delete(s.leases, number)
}

func (s *survivors) isRemoved(number uint32) bool { return s.removed[number/64]>>(number%64)&1 == 1 }

// unknownLeases returns the number of leases of surviving keys whose time to live neither the database nor
// the log contains.
func (s *survivors) unknownLeases(ctx context.Context, db *mvccdb.DB) (int, error) {
	unknown := make(map[int64]bool)
	for _, id := range s.leases {
		unknown[id] = s.changes.ttls[id] == 0
	}
	err := mvccdb.Scan(ctx, db, mvccdb.Options{Buckets: []string{mvccdb.LeaseBucket}}, func(b *mvccdb.Batch) (ids []int64, _ error) {
		for _, e := range b.Elements {
			if len(e.RawKey) == 8 {
				ids = append(ids, int64(binary.BigEndian.Uint64(e.RawKey)))
			}
		}
		return ids, nil
	}, func(ids []int64) error {
		for _, id := range ids {
			delete(unknown, id)
		}
		return nil
	})
	n := 0
	for _, is := range unknown {
		if is {
			n++
		}
	}
	return n, err
}
