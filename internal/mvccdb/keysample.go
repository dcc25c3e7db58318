package mvccdb

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// Limits of a keySample.
const (
	sampleRecords = 1 << 16 // number of records at which shrink begins
	// recordsPerKey is the number of the newest records of a key that remain after that. One is not enough: it may lie in a free
	// page, as a copy of a record in use, or as a change that was written after the snapshot.
	recordsPerKey = 8
)

// KeyCount is the number of live keys that have no lease.
type KeyCount struct {
	Keys int64
	Step int64 // one in this many keys was counted; 1 means that Keys is exact, and 0 that it is unknown
}

// keySample counts keys among records in any order, with limited memory. In a large database it follows only the keys whose hash
// begins with some zeros, so two snapshots of a cluster count the same keys.
type keySample struct {
	mu      sync.Mutex
	zeros   atomic.Uint32 // number of the leading bits
	records []sampledRecord
}

type sampledRecord struct {
	hash, page uint64
	revision   Revision
	created    int64
	isLasting  bool // it is not a deletion, and has no lease
	identity
}

func (s *keySample) follows(hash uint64) bool { return hash>>(64-s.zeros.Load()) == 0 }

// add adds a record. Several goroutines may call it at the same time.
func (s *keySample) add(rec *Record, page uint64) {
	const spread = 0x9e3779b97f4a7c15 // the last bytes of a key do not reach the leading bits of its FNV hash
	hash := hashOfKey(rec.Key) * spread
	if len(rec.Key) == 0 || !s.follows(hash) {
		return
	}
	r := sampledRecord{hash: hash, page: page, revision: rec.Rev, created: rec.CreateRevision, isLasting: !rec.Tombstone && rec.Lease == 0}
	if r.isLasting {
		r.identity = identify(rec, hash)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = append(s.records, r)
	if len(s.records) >= sampleRecords {
		s.shrink()
	}
}

// sort puts the records of each key together, the newest first.
func (s *keySample) sort() {
	slices.SortFunc(s.records, func(a, b sampledRecord) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash, b.hash)
		}
		return cmp.Or(cmp.Compare(b.revision.Main, a.revision.Main), cmp.Compare(b.revision.Sub, a.revision.Sub), cmp.Compare(b.page, a.page))
	})
}

// shrink removes the old records of each key, and then half of the keys at a time, until half of the room is free.
func (s *keySample) shrink() {
	s.sort()
	kept := s.records[:0]
	for _, r := range s.records {
		hasEnough := len(kept) >= recordsPerKey && kept[len(kept)-recordsPerKey].hash == r.hash
		if !hasEnough {
			kept = append(kept, r)
		}
	}
	for len(kept) > sampleRecords/2 {
		s.zeros.Add(1)
		kept = slices.DeleteFunc(kept, func(r sampledRecord) bool { return !s.follows(r.hash) })
	}
	s.records = kept
}

// count returns the result for the pages for which used returns true, and the create revisions of the OldestKeys oldest
// counted keys. Both are unknown if used is nil.
func (s *keySample) count(used func(page uint64) bool) (_ KeyCount, created []int64) {
	if used == nil {
		return KeyCount{}, nil
	}
	s.records = slices.DeleteFunc(s.records, func(r sampledRecord) bool {
		isFree := r.page != inUse && !used(r.page)
		return isFree || !s.follows(r.hash)
	})
	s.sort()
	count := KeyCount{Step: 1 << s.zeros.Load()}
	for i, r := range s.records {
		if s.isCounted(i) {
			count.Keys += count.Step
			created = append(created, r.created)
		}
	}
	slices.Sort(created)
	return count, slices.Clone(created[:min(len(created), OldestKeys)])
}

// isCounted reports whether one of the sorted records is the newest of its key, and lasts.
func (s *keySample) isCounted(i int) bool {
	isNewest := i == 0 || s.records[i-1].hash != s.records[i].hash
	return isNewest && s.records[i].isLasting
}
