package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// settleTime is the time that the servers get to apply a change, and to show it in their status.
const settleTime = time.Second

// errQuiet means that a dry run has seen no write, and may not cause one.
var errQuiet = errors.New("no client writes")

// refreshSizes makes the size in use of the servers include the pages that a compaction has freed. A server counts them
// when it commits its next write, or up to two commits later if a read still held them. A lease is a write that adds no revision.
// The error is that of ctx. The result of the writes is in r.staleCause.
func (r *maintenance) refreshSizes(ctx context.Context, facts cluster.Facts) error {
	r.hasRefreshed = true
	if r.dry {
		return r.observeWrites(ctx, facts)
	}
	return RefreshSizes(ctx, func(write func(context.Context, Operator) error) { r.staleCause = r.through(ctx, facts, write) })
}

// RefreshSizes is refreshSizes for a caller that runs each write with a client of its own.
func RefreshSizes(ctx context.Context, run func(write func(context.Context, Operator) error)) error {
	const commits = 4
	for range commits {
		run(func(ctx context.Context, client Operator) error {
			lease, err := client.Grant(ctx, probeSeconds)
			if err != nil {
				return err
			}
			_, err = client.Revoke(ctx, lease.ID)
			return err
		})
		if err := sleep.For(ctx, settleTime/commits); err != nil {
			return err
		}
	}
	return nil
}

// observeWrites is the refresh of a dry run, which depends on the writes of other clients.
func (r *maintenance) observeWrites(ctx context.Context, before cluster.Facts) error {
	if err := sleep.For(ctx, settleTime/2); err != nil {
		return err
	}
	if now, err := r.gather(ctx); err != nil || newestRevision(now) == newestRevision(before) {
		r.staleCause = errQuiet
		return nil //nolint:nilerr // the plan asks again, and reports the failure
	}
	return sleep.For(ctx, settleTime/2)
}

// needsRefresh reports whether a smaller size in use would change a plan, and the cluster can take a write.
func (r *maintenance) needsRefresh(facts cluster.Facts, plan []Action) bool {
	takesWrites := cluster.VotingOf(facts.Members).Serves() && checkAlarms(facts, false) == nil
	return !r.hasRefreshed && takesWrites && slices.ContainsFunc(plan, func(a Action) bool { return a.dependsOnUse })
}

// markOutdated marks the actions that depend on a size that could not be refreshed. A real run must not end with them.
func (r *maintenance) markOutdated(plan []Action) (err error) {
	for i, a := range plan {
		if r.staleCause == nil || !a.dependsOnUse {
			continue
		}
		plan[i].MayBeOutdated = true
		plan[i].Detail += "; the size in use may be outdated, because etcd updates it only with a write"
		if !r.dry {
			err = hint.With(fmt.Errorf("%w: update the size in use with a write: %w", verdict.ErrUnknown, r.staleCause),
				"find the cause:%s", hint.Command("etcdkit", "health"))
		}
	}
	return err
}
