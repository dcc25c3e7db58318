package watch

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// tearGuard refuses a transaction of which a compaction may have removed a part. etcd serves a watch that is behind from its
// database. It only ends this watch if the compaction is later than the next revision, and not if both are equal (syncWatchers in
// its package mvcc).
type tearGuard struct {
	client Client
	first  int64 // the first revision for the log
	next   int64 // the revision with which the next response begins
	behind bool  // the next response may come from the database
}

// check is called with each response that has changes. It returns a *CompactedError if the first transaction may be incomplete.
func (g *tearGuard) check(ctx context.Context, r *etcdserverpb.WatchResponse) error {
	events, reached := r.GetEvents(), r.GetHeader().GetRevision()
	revision, fromDatabase := g.next, g.behind || reached > g.next
	g.next = events[len(events)-1].GetKv().GetModRevision() + 1
	g.behind = reached >= g.next
	if !fromDatabase || revision < g.first {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	switch _, err := g.client.Get(ctx, readKey, clientv3.WithRev(revision-1), clientv3.WithCountOnly(), clientv3.WithSerializable()); {
	case errors.Is(err, rpctypes.ErrCompacted):
		return &CompactedError{revision}
	case err != nil:
		return fmt.Errorf("check whether revision %d was compacted: %w", revision, err)
	}
	return nil
}
