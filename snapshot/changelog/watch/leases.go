package watch

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

const (
	maxLeases = 100_000 // leases cached to avoid repeated reads
	// leaseRetryTimeout is how long unread leases may delay a segment.
	leaseRetryTimeout = 2 * time.Second
	// leaseLookahead is the size of the waiting changes whose leases are read together, in bytes.
	leaseLookahead = 1 << 20
)

// knownLeases are the leases that the log contains. A client can grant the ID of a revoked lease again, with another time
// to live, and a watch shows neither. But a lease exists as long as one of its keys, so it is known until that key leaves it.
type knownLeases struct {
	ids    map[int64]bool
	leases map[uint64]int64 // by the hash of that key
}

func newKnownLeases() knownLeases { return knownLeases{map[int64]bool{}, map[uint64]int64{}} }

// add adds a lease until a key leaves it. key is nil for an ID that is never granted again.
func (k knownLeases) add(id int64, key []byte) {
	if len(k.ids) >= maxLeases {
		clear(k.ids)
		clear(k.leases)
	}
	k.ids[id] = true
	if key != nil {
		k.note(key, id)
		k.leases[xxh3.Hash(key)] = id
	}
}

// note applies a change of a key, after which it has this lease.
func (k knownLeases) note(key []byte, lease int64) {
	if len(k.leases) == 0 {
		return
	}
	if hash := xxh3.Hash(key); k.leases[hash] != lease {
		delete(k.ids, k.leases[hash])
		delete(k.leases, hash)
	}
}

// hasNewLease reports whether the log lacks the lease of a change.
func (s *segments) hasNewLease(r *mvccdb.Record) bool { return r.Lease != 0 && !s.leases.ids[r.Lease] }

// readLeases reads the new leases of changes into s.ttls. If the cluster does not answer, no lease is read until the
// next mark.
func (s *segments) readLeases(ctx context.Context, changes []*mvccdb.Record) {
	var ids []int64
	for _, r := range changes {
		if s.hasNewLease(r) {
			ids = append(ids, r.Lease)
		}
	}
	if len(ids) > 0 {
		s.readTTLs(ctx, ids, changes[len(changes)-1].Rev.Main)
	}
}

// retryLeases adds the leases that could not be read earlier, because their keys may never change again.
func (s *segments) retryLeases(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseRetryTimeout)
	defer cancel()
	ids, last := slices.Sorted(maps.Keys(s.end.unreadLeases)), s.open.LastRevision()
	s.readTTLs(ctx, ids, last)
	for _, id := range ids {
		if found := s.ttls[id]; found.appliesTo(last) {
			delete(s.end.unreadLeases, id)
			if err := s.writeLease(id, found.ttl); err != nil {
				return err
			}
		}
	}
	maps.DeleteFunc(s.ttls, func(_ int64, found grant) bool { return found.until <= last })
	return nil
}

// addLease adds the lease of a change if the log lacks it. Without an answer that applies to this change, the time to
// live is unknown from here on, until retryLeases or a later change adds it.
func (s *segments) addLease(r *mvccdb.Record) error {
	if !s.hasNewLease(r) {
		return nil
	}
	found := s.ttls[r.Lease]
	if !found.appliesTo(r.Rev.Main) {
		if len(s.end.unreadLeases) < maxLeases {
			s.end.unreadLeases[r.Lease] = true
		}
		return s.writeLease(r.Lease, 0)
	}
	delete(s.end.unreadLeases, r.Lease)
	if found.key == nil && !s.isUnique(r.Lease) { // the lease is gone, but its ID may return
		found.key = r.Key
	}
	s.leases.add(r.Lease, found.key)
	return s.writeLease(r.Lease, found.ttl)
}

// writeLease writes a time to live, or 0 for an unknown one. That replaces all earlier ones, so it is omitted for an ID
// that etcd has chosen.
func (s *segments) writeLease(id, ttl int64) error {
	if ttl == 0 && s.isUnique(id) {
		return nil
	}
	return s.open.Lease(changelog.Lease{ID: id, TTL: ttl})
}

// addWithWaiting adds changes with a new lease, and the responses that wait behind them. Their leases are read together.
func (s *segments) addWithWaiting(ctx context.Context, w *Watch, changes []*mvccdb.Record) (watchErr error) {
	var all []*mvccdb.Record
	var responses [][]*mvccdb.Record
	for size := 0; len(changes) > 0; changes, watchErr = w.next() {
		all, responses = append(all, changes...), append(responses, changes)
		for _, r := range changes {
			size += eventOverhead + len(r.RawValue)
		}
		if size >= leaseLookahead {
			break
		}
	}
	s.readLeases(ctx, all)
	for _, changes := range responses {
		if err := s.add(ctx, changes); err != nil {
			return err
		}
	}
	return watchErr
}
