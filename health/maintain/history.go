package maintain

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
)

const (
	// maxHistory limits the space of the revisions that a recovery keeps by itself. It also limits
	// what a server reads to measure them.
	maxHistory = 256 << 20
	// firstLook is how many revisions are measured first, then twice as many, and so on.
	firstLook = 32
	// versionOverhead is about what etcd stores in addition to a key and its value.
	versionOverhead = 100
	// measureTimeout limits how long the history is measured.
	measureTimeout = time.Minute
)

// keepFewer lowers the number of revisions to keep until they use at most a quarter of the quota,
// and leave half of it free. If the space is unknown, the number stays.
func (r *recovery) keepFewer(ctx context.Context, facts cluster.Facts) {
	room := int64(maxHistory)
	for _, m := range facts.Members {
		if m.Listed && m.Status != nil && m.Status.QuotaBytes > 0 {
			room = min(room, m.Status.QuotaBytes/4, m.Status.QuotaBytes/2-r.liveBytes())
		}
	}
	client, err := r.openVoter(ctx, facts)
	if err != nil {
		r.fitted = "; their space is unknown: " + err.Error()
		return
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	newest := newestRevision(facts)
	keep, err := revisionsThatFit(ctx, client, newest, r.request.Keep, room)
	switch {
	case err != nil:
		r.fitted = "; their space is unknown: " + err.Error()
	case keep < min(r.request.Keep, newest):
		r.request.Keep, r.opts.Keep = keep, keep
		r.fitted = "; more of them would take too much space"
	}
}

// liveBytes returns the space that the live keys use, or 0 if it is unknown.
func (r *recovery) liveBytes() int64 {
	if r.result.Content == nil {
		return 0
	}
	return r.result.Content.LiveBytes + r.result.Content.Keys*versionOverhead
}

// revisionsThatFit returns how many revisions a compaction can keep, at most most, if the versions that
// it keeps in addition to the live keys may use room bytes. It looks at the newest ones first, so
// that it does not read much more than fits.
func revisionsThatFit(ctx context.Context, client Operator, newest, most, room int64) (keep int64, err error) {
	most = min(most, newest)
	for look := int64(firstLook); keep < most; look *= 2 {
		from := newest - min(keep+look, most) + 1
		sizes, err := replacedBytes(ctx, client, from, newest-keep)
		if err != nil {
			return 0, err
		}
		for ; newest-keep >= from; keep++ {
			room -= sizes[newest-keep]
			if room < 0 {
				return keep, nil
			}
		}
	}
	return most, nil
}

// errNoHistory means that the watch ended before it returned all changes.
var errNoHistory = errors.New("the member did not return the history")

// replacedBytes returns the space of the versions that each revision replaced, from one revision
// to another. What was compacted uses none.
func replacedBytes(ctx context.Context, client Operator, from, to int64) (map[int64]int64, error) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	sizes := map[int64]int64{}
	if to <= 1 { // the first revision has no event, so a watch would wait in vain
		return sizes, nil
	}
	for resp := range client.Watch(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(from), clientv3.WithPrevKV(), clientv3.WithFragment()) {
		switch {
		case resp.CompactRevision >= to:
			return sizes, nil
		case resp.CompactRevision > 0:
			return replacedBytes(ctx, client, resp.CompactRevision+1, to)
		case resp.Err() != nil:
			return nil, fmt.Errorf("read the history: %w", resp.Err())
		}
		for _, e := range resp.Events {
			size := int64(versionOverhead)
			if e.PrevKv != nil {
				size += int64(len(e.PrevKv.Key) + len(e.PrevKv.Value))
			}
			sizes[e.Kv.ModRevision] += size
			if e.Kv.ModRevision > to {
				return sizes, nil
			}
		}
		if n := len(resp.Events); n > 0 && resp.Events[n-1].Kv.ModRevision == to {
			return sizes, nil
		}
	}
	return nil, errors.Join(errNoHistory, context.Cause(ctx))
}
