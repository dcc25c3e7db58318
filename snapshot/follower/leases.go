package follower

import (
	"context"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

const (
	leaseTimeout = 5 * time.Second
	maxLeases    = 100_000 // that are remembered, so they need not be read again
	leaseReaders = 64      // requests at the same time
	// leaseLookahead is the size of the waiting changes whose leases are read together, in bytes.
	leaseLookahead = 1 << 20
)

// hasNewLease reports whether the log lacks the lease of a change.
func (s *segments) hasNewLease(r *mvccdb.Record) bool { return r.Lease != 0 && !s.leases[r.Lease] }

// readLeases reads the new leases of changes into s.ttls. It reads several at the same time: otherwise, clients could
// grant leases faster than a distant archiver reads them. If the cluster does not answer, no lease is read until the
// next mark, and the next change with this lease tries again.
func (s *segments) readLeases(ctx context.Context, changes []*mvccdb.Record) {
	var leases []archive.Lease
	for _, r := range changes {
		if _, read := s.ttls[r.Lease]; !read && !s.silent && s.hasNewLease(r) {
			s.ttls[r.Lease] = 0
			leases = append(leases, archive.Lease{ID: r.Lease, TTL: -1})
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
			leases[i].TTL = max(0, found.GrantedTTL) // 0 if it has ended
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

// addLease adds a lease if readLeases has just read it.
func (s *segments) addLease(id int64) error {
	ttl, read := s.ttls[id]
	if !read {
		return nil
	}
	delete(s.ttls, id)
	if len(s.leases) == maxLeases {
		clear(s.leases)
	}
	s.leases[id] = true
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
