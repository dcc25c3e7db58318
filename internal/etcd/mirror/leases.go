package mirror

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/keyspace"
)

// A leaseQueue holds at most so many keys, and about so many bytes of their values.
const maxQueuedKeys, maxQueuedBytes = 1024, 8 << 20

// leaseQueue collects keys, so that their leases can be looked up together. It keeps their order.
type leaseQueue struct {
	cluster *keyspace.Cluster
	decide  func(k queuedKey, isLeaseGone bool) error
	isAlive map[int64]bool // of the leases that were looked up

	keys      []queuedKey
	bytes     int
	hasListed bool
}

type queuedKey struct {
	key   string
	bytes int // of the key and its value in the source
	lease int64
	now   *keyspace.Record // in the cluster, nil if it is missing
}

func (q *leaseQueue) add(ctx context.Context, old, now *keyspace.Record) error {
	if now != nil { // a record is valid only during this call
		now = new(*now)
		now.Key, now.Value = bytes.Clone(now.Key), bytes.Clone(now.Value)
		q.bytes += len(now.Value)
	}
	q.keys = append(q.keys, queuedKey{string(old.Key), len(old.Key) + len(old.Value), old.Lease, now})
	if len(q.keys) < maxQueuedKeys && q.bytes < maxQueuedBytes {
		return nil
	}
	return q.flush(ctx)
}

// flush passes on all keys that were added.
func (q *leaseQueue) flush(ctx context.Context) error {
	if !q.hasListed && len(q.unknown()) > etcd.LeasesAtOnce {
		q.list(ctx)
	}
	unknown := q.unknown()
	answers, err := etcd.AskEachLease(ctx, unknown, func(ctx context.Context, id int64) (*clientv3.LeaseTimeToLiveResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, q.cluster.Timeout)
		defer cancel()
		return q.cluster.Client.TimeToLive(ctx, clientv3.LeaseID(id))
	})
	if err != nil {
		return fmt.Errorf("look up a lease: %w", err)
	}
	for i, id := range unknown {
		q.isAlive[id] = answers[i].TTL > 0
	}
	for _, k := range q.keys {
		if err := q.decide(k, !q.isAlive[k.lease]); err != nil {
			return err
		}
	}
	q.keys, q.bytes = nil, 0
	return nil
}

func (q *leaseQueue) unknown() (leases []int64) {
	for _, k := range q.keys {
		if _, known := q.isAlive[k.lease]; !known {
			leases = append(leases, k.lease)
		}
	}
	slices.Sort(leases)
	return slices.Compact(leases)
}

// list notes all leases of the cluster with one request. It does not show that a lease is gone, because
// the member may lag behind. So the others are still looked up, as all are for a user who may not list them.
func (q *leaseQueue) list(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, q.cluster.Timeout)
	defer cancel()
	q.hasListed = true
	if resp, err := q.cluster.Client.Leases(ctx); err == nil {
		for _, lease := range resp.Leases {
			q.isAlive[int64(lease.ID)] = true
		}
	}
}
