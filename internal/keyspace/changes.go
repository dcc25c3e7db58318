package keyspace

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Revision returns the newest revision of the cluster. It requires permission to read only the first key of r.
func (c *Cluster) Revision(ctx context.Context, r Range) (int64, error) {
	return c.newest(ctx, Range{Prefix: r.Prefix, Exact: true})
}

// Changes calls fn for every change of the keys of r after its revision. previous is nil for a new key, and if it has been
// compacted. Changes ends with an error, and with the revision up to which it has passed all changes. Stall must be set.
func (c *Cluster) Changes(ctx context.Context, r Range, fn func(previous, current *Record)) (seen int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// etcd's client blocks while no member is reachable, so only a timer notices that.
	silence := time.AfterFunc(c.Stall, func() { cancel(fmt.Errorf("no answer for %s", output.Duration(c.Stall))) })
	defer silence.Stop()
	seen = r.Revision
	// The watch begins one revision early, because etcd does not report the progress of a watch that begins in the future.
	err = (&Cluster{Client: c.Client}).watch(ctx, r, r.Revision, func(resp clientv3.WatchResponse) (bool, error) {
		silence.Stop()
		defer silence.Reset(c.Stall)
		if resp.CompactRevision > 0 {
			return true, fmt.Errorf("revision %d: %w", seen, ErrCompacted)
		}
		before := seen
		for _, e := range resp.Events {
			var previous *Record
			if e.PrevKv != nil {
				previous = record(e.PrevKv)
			}
			if e.Kv.ModRevision > before {
				fn(previous, change(e))
				seen = e.Kv.ModRevision
			}
		}
		if resp.IsProgressNotify() {
			seen = max(seen, resp.Header.GetRevision())
		}
		return false, resp.Err()
	}, clientv3.WithPrevKV())
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return seen, err
}
