package watch

import (
	"context"
	"math"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	leaseTimeout = 5 * time.Second
	leaseReaders = 64 // concurrent requests
	proofKeys    = 8  // keys of a lease that are read to find out since when it exists
)

// grant is what the cluster has answered about a lease. The answer describes the present, and a client can grant the ID
// of a revoked lease again. So it applies only to the changes in a range of revisions. The zero value applies to none.
type grant struct {
	ttl          int64 // in seconds, 0 if the lease is gone
	since, until int64
	key          []byte // that has had the lease since then; nil if the lease is gone, or needs no proof
}

func (g grant) appliesTo(revision int64) bool { return g.since <= revision && revision <= g.until }

// isUnique reports whether a member has chosen the ID of a lease, so that it is never repeated.
func (s *segments) isUnique(lease int64) bool { return mvccdb.ChoseLease(s.members, lease) }

// readTTLs reads leases into s.ttls for the changes up to a revision, which were already received. It reads several at the
// same time. Otherwise, clients could grant leases faster than a distant archiver reads them.
func (s *segments) readTTLs(ctx context.Context, ids []int64, received int64) {
	for _, id := range ids {
		if s.stored != nil && s.isUnique(id) {
			s.ttls[id] = grant{ttl: s.stored[id], until: received}
		}
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return s.ttls[id].until >= received })
	if len(ids) == 0 || s.silent {
		return
	}
	s.silent = s.readMembers(ctx) != nil
	if s.silent {
		return
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	found := make([]grant, len(ids))
	readers, reading := errgroup.WithContext(ctx)
	readers.SetLimit(leaseReaders)
	for i, id := range ids {
		readers.Go(func() (err error) {
			if err = reading.Err(); err == nil {
				found[i], err = s.readGrant(ctx, id, received)
			}
			return err
		})
	}
	s.silent = readers.Wait() != nil
	if s.watch != nil && s.watch.isBroken() { // the cluster may have been restored since
		s.silent = true
		return
	}
	for i, id := range ids {
		s.ttls[id] = found[i]
	}
}

// readMembers reads s.members once. The leases of a member that is added later need the same proof as those of a client.
func (s *segments) readMembers(ctx context.Context) error {
	if len(s.members) > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	list, err := s.Client.MemberList(ctx, clientv3.WithSerializable())
	if err == nil {
		for _, m := range list.Members {
			s.members = append(s.members, m.GetID())
		}
	}
	return err
}

// readGrant reads a lease. If a client has chosen its ID, it also reads some of its keys: a revocation deletes all
// keys, so the lease has existed since the oldest of them was written.
func (s *segments) readGrant(ctx context.Context, id, received int64) (grant, error) {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	unique, opts := s.isUnique(id), []clientv3.LeaseOption(nil)
	if !unique {
		opts = append(opts, clientv3.WithAttachedKeys())
	}
	lease, err := s.Client.TimeToLive(ctx, clientv3.LeaseID(id), opts...)
	if err != nil {
		return grant{}, err
	}
	if id := lease.GetClusterId(); id != 0 && output.ID(id) != s.end.ClusterID {
		return grant{}, ErrHistory
	}
	found := grant{ttl: max(0, lease.GrantedTTL), until: received}
	if unique || found.ttl == 0 {
		return found, nil
	}
	found.since = math.MaxInt64
	for _, key := range lease.Keys[:min(len(lease.Keys), proofKeys)] {
		now, err := s.Client.Get(ctx, string(key))
		if err != nil {
			return grant{}, err
		}
		if len(now.Kvs) == 1 && now.Kvs[0].GetLease() == id && now.Kvs[0].GetModRevision() < found.since {
			found.since, found.key = now.Kvs[0].GetModRevision(), key
		}
	}
	return found, nil
}
