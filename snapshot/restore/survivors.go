package restore

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math"
	"math/bits"

	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// survivors finds the records that etcd keeps if it is compacted at a revision that is also
// the newest one: the last record of each key. A deletion is only kept if it belongs to this
// revision itself, because a watch may begin there.
//
// Records are numbered: first those of the log, from the newest to the oldest, then those of the database in their order.
// The memory for each key is that of [mvccdb.Keys], and one bit for each record.
type survivors struct {
	at    int64
	whole bool // superseded records survive, too

	keys    *mvccdb.Keys     // number of the last record of each key
	removed []uint64         // one bit for each record that does not survive
	leases  map[uint32]int64 // leases of the surviving records
	left    map[uint32]bool  // surviving records whose key has lost its lease in a later revision of the database
	locks   map[int64]bool   // leases of the locks of etcdkit
	count   uint32

	inLog     uint32          // number of records in the log; the highest number while the log is read
	ttls      map[int64]int64 // of the leases in the log, in seconds
	digest    []byte          // of the log, nil if it was not needed
	logHasPut bool
}

func newSurvivors(opts Options) *survivors {
	s := &survivors{at: opts.ToRevision, whole: opts.KeepHistory, keys: mvccdb.NewKeys(), leases: make(map[uint32]int64)}
	s.keys.GrowFast, s.ttls, s.left = true, make(map[int64]int64), make(map[uint32]bool)
	s.locks = make(map[int64]bool)
	return s
}

// find adds the records of a database with this revision, and those of the log after it. write is that of addLog.
func (s *survivors) find(ctx context.Context, db *mvccdb.DB, revision int64, log ChangeLog, write func(records) error) error {
	if err := s.addLog(ctx, log, revision, write); err != nil {
		return err
	}
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Damage: mvccdb.IgnoreMetaDamage}
	return mvccdb.Scan(ctx, db, opts, func(b *mvccdb.Batch) ([]recordMark, error) { return s.marksOf(b), nil }, s.addAll)
}

// recordMark contains what decides whether a record survives.
type recordMark struct {
	key     mvccdb.KeyID
	rev     int64
	lease   int64
	deleted bool
	isLock  bool // of etcdkit
}

func (s *survivors) markOf(r *mvccdb.Record) recordMark {
	return recordMark{key: s.keys.ID(r.Key), rev: r.Rev.Main, lease: r.Lease, deleted: r.Tombstone, isLock: r.Lease != 0 && bytes.HasPrefix(r.Key, []byte(etcdlock.Prefix))}
}

// marksOf may be called by several goroutines at the same time, even while records are added.
func (s *survivors) marksOf(b *mvccdb.Batch) []recordMark {
	marks := make([]recordMark, len(b.Records))
	for i := range b.Records {
		marks[i] = s.markOf(&b.Records[i])
	}
	return marks
}

// addAll adds the next records.
func (s *survivors) addAll(marks []recordMark) error {
	if uint64(s.count)+uint64(len(marks)) > math.MaxUint32 {
		return errors.New("more than four billion revisions")
	}
	for i := range marks {
		s.keys.Prefetch(marks[i].key)
	}
	for _, m := range marks {
		s.add(m)
	}
	return nil
}

func (s *survivors) add(m recordMark) {
	number := s.count
	s.count++
	if number%64 == 0 {
		s.removed = append(s.removed, 0)
	}
	if m.rev > s.at {
		if older, known := s.keys.Get(m.key); known && s.leases[older] != 0 && s.leases[older] != m.lease {
			s.left[older] = true
		}
		s.remove(number)
		return
	}
	if m.lease != 0 {
		s.leases[number] = m.lease
	}
	if m.isLock {
		s.locks[m.lease] = true
	}
	if m.deleted && m.rev < s.at && !s.whole {
		s.remove(number)
	}
	older, known := s.keys.Set(m.key, number)
	if known && older < s.inLog { // the log is added first, and its newest record first
		older, _ = s.keys.Set(m.key, older)
	}
	switch {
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

func (s *survivors) removedCount() (count int) {
	for _, word := range s.removed {
		count += bits.OnesCount64(word)
	}
	return count
}

// leaseUse describes a lease of surviving keys.
type leaseUse struct {
	keys int
	// fromSnapshot means that the lease in the snapshot applies, if there is one. Otherwise, its ID may have been granted
	// again between the snapshot and the restored revision.
	fromSnapshot bool
}

// leaseUses returns the leases of the surviving keys. A lease is the same in two revisions if a key has had it all the time, or
// if a member in the state of the snapshot has chosen its ID. The log has an entry for every other lease.
func (s *survivors) leaseUses(state *mvccdb.State) map[int64]leaseUse {
	members := state.MemberIDs()
	uses := make(map[int64]leaseUse)
	for number, id := range s.leases {
		_, inLog := s.ttls[id]
		same := number >= s.inLog || !inLog
		if s.left[number] {
			same = mvccdb.ChoseLease(members, id)
		}
		uses[id] = leaseUse{uses[id].keys + 1, uses[id].fromSnapshot || same}
	}
	return uses
}

// unknownTTLs counts the leases of surviving keys whose time to live neither the database nor the log contains. It omits
// locks, which get lockTTL.
func (s *survivors) unknownTTLs(ctx context.Context, db *mvccdb.DB, state *mvccdb.State) (UnknownTTLs, error) {
	uses := s.leaseUses(state)
	stored, err := db.LeaseTTLs(ctx)
	maps.DeleteFunc(uses, func(id int64, use leaseUse) bool {
		_, inSnapshot := stored[id]
		return s.ttls[id] > 0 || s.locks[id] || (use.fromSnapshot && inSnapshot)
	})
	unknown := UnknownTTLs{UnknownLeases: len(uses)}
	for _, use := range uses {
		unknown.UnknownLeaseKeys += use.keys
	}
	return unknown, err
}
