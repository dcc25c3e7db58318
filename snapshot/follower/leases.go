package follower

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

const (
	leaseTimeout = 5 * time.Second
	maxLeases    = 100_000 // leases cached to avoid repeated reads
	leaseReaders = 64      // concurrent requests
	// leaseRetryTimeout is how long unread leases may delay a segment.
	leaseRetryTimeout = 2 * time.Second
	// leaseLookahead is the size of the waiting changes whose leases are read together, in bytes.
	leaseLookahead = 1 << 20
)

// knownLeases are the leases that the log contains. A client can grant the ID of a revoked lease again, with another time
// to live, and a watch shows neither. But a lease exists as long as one of its keys, so it is known until that key leaves it.
type knownLeases struct {
	keys   map[int64]uint64 // by lease: the hash of its last key, 0 if it has none
	leases map[uint64]int64 // the other way round
}

func newKnownLeases() knownLeases { return knownLeases{map[int64]uint64{}, map[uint64]int64{}} }

func (k knownLeases) has(id int64) bool {
	_, known := k.keys[id]
	return known
}

func (k knownLeases) add(id int64) {
	if len(k.keys) >= maxLeases {
		clear(k.keys)
		clear(k.leases)
	}
	k.setKey(id, 0)
}

func (k knownLeases) setKey(id int64, key uint64) {
	delete(k.leases, k.keys[id])
	if k.keys[id] = key; key != 0 {
		k.leases[key] = id
	}
}

// note applies a change of a key.
func (k knownLeases) note(r *mvccdb.Record) {
	key := xxh3.Hash(r.Key)
	if left, ok := k.leases[key]; ok && left != r.Lease {
		delete(k.leases, key)
		delete(k.keys, left)
	}
	if k.has(r.Lease) {
		k.setKey(r.Lease, key)
	}
}

// hasNewLease reports whether the log lacks the lease of a change.
func (s *segments) hasNewLease(r *mvccdb.Record) bool { return r.Lease != 0 && !s.leases.has(r.Lease) }

// readLeases reads the new leases of changes into s.ttls. If the cluster does not answer, no lease is read until the
// next mark.
func (s *segments) readLeases(ctx context.Context, changes []*mvccdb.Record) {
	var ids []int64
	for _, r := range changes {
		if s.hasNewLease(r) {
			ids = append(ids, r.Lease)
		}
	}
	s.readTTLs(ctx, ids)
}

// retryLeases adds the leases that could not be read earlier, because their keys may never change again.
func (s *segments) retryLeases(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseRetryTimeout)
	defer cancel()
	ids := slices.Sorted(maps.Keys(s.end.unreadLeases))
	s.readTTLs(ctx, ids)
	for _, id := range ids {
		if err := s.addLease(id); err != nil {
			return err
		}
	}
	return nil
}

// readTTLs reads several leases at the same time. Otherwise, clients could grant leases faster than a distant archiver reads them.
func (s *segments) readTTLs(ctx context.Context, ids []int64) {
	var leases []archive.Lease
	for _, id := range ids {
		if _, read := s.ttls[id]; !read && !s.silent {
			s.ttls[id] = 0
			leases = append(leases, archive.Lease{ID: id, TTL: -1})
		}
	}
	if len(leases) == 0 {
		return
	}
	var readers errgroup.Group
	var failed atomic.Bool
	readers.SetLimit(leaseReaders)
	for i := range leases {
		readers.Go(func() error {
			if failed.Load() {
				return nil
			}
			ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
			defer cancel()
			found, err := s.Client.TimeToLive(ctx, clientv3.LeaseID(leases[i].ID))
			if err != nil {
				failed.Store(true)
				return err
			}
			leases[i].TTL = max(0, found.GrantedTTL) // 0 if the lease is gone
			return nil
		})
	}
	s.silent = readers.Wait() != nil
	for _, l := range leases {
		if s.ttls[l.ID] = l.TTL; l.TTL < 0 {
			delete(s.ttls, l.ID)
		}
	}
}

// addLease adds a lease if it was just read. It remembers an unread one for retryLeases, and adds it without a time to live.
// That shows a restore from which change on the later answer applies.
func (s *segments) addLease(id int64) error {
	ttl, read := s.ttls[id]
	switch {
	case read:
		delete(s.end.unreadLeases, id)
		delete(s.ttls, id)
		s.leases.add(id)
	case id == 0 || s.leases.has(id) || s.end.unreadLeases[id] || len(s.end.unreadLeases) >= maxLeases:
		return nil
	default:
		s.end.unreadLeases[id] = true
	}
	return s.open.Lease(archive.Lease{ID: id, TTL: ttl})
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
