package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// DefaultGateTimeout is how long a cluster may take to become healthy again between two steps.
const DefaultGateTimeout = 2 * time.Minute

const gateInterval = 500 * time.Millisecond

// waitUntilHealthy waits until the cluster is at least as healthy as in facts, and returns the new
// facts. It pauses first, except before the first member.
func (r *maintenance) waitUntilHealthy(ctx context.Context, facts cluster.Facts, first bool) (cluster.Facts, error) {
	if !first && r.opts.Pause > 0 {
		if err := sleep.For(ctx, r.opts.Pause); err != nil {
			return facts, err
		}
	}
	deadline := time.Now().Add(r.gateTimeout())
	for {
		if err := r.checkInterrupted(ctx); err != nil {
			return facts, err
		}
		seen, err := r.gather(ctx)
		if err == nil {
			if err = checkNotWorse(facts, seen, r.opts); err == nil {
				return seen, nil
			}
		}
		if time.Now().After(deadline) || errors.Is(err, errMemberGone) || errors.Is(err, errArmed) {
			return facts, verdictError(err)
		}
		if err := sleep.For(ctx, gateInterval); err != nil {
			return facts, err
		}
	}
}

// verdictError returns the error of a cluster that did not become healthy in time. Errors without a
// known verdict become ErrUnhealthy.
func verdictError(err error) error {
	for _, known := range []error{ErrRefused, verdict.ErrUnhealthy, verdict.ErrUnknown, etcd.ErrTwoClusters} {
		if errors.Is(err, known) {
			return fmt.Errorf("waiting for the cluster to be healthy: %w", err)
		}
	}
	return fmt.Errorf("%w: %w", verdict.ErrUnhealthy, err)
}

// errMemberGone means that a member has left the cluster, so waiting cannot help.
var errMemberGone = errors.New("cluster membership has changed")

// errArmed means that an alarm is armed. It stays until somebody disarms it, so waiting cannot
// help.
var errArmed = fmt.Errorf("%w", verdict.ErrUnhealthy)

// checkNotWorse returns an error if the cluster has a critical problem, lacks a member that answered
// before, could not tolerate the next failure, or has a member that lags.
func checkNotWorse(before, now cluster.Facts, opts DefragOptions) error {
	for _, was := range before.Members {
		i := slices.IndexFunc(now.Members, func(m cluster.Member) bool { return m.ID == was.ID })
		switch {
		case was.LoopbackOnly && was.Life().Alive && i >= 0 && !now.Members[i].Life().Alive:
			return fmt.Errorf("%s is not alive: %s", was.Label(), now.Members[i].Life().Evidence)
		case was.Status == nil || !was.Listed:
			continue
		case i < 0 || !now.Members[i].Listed:
			return fmt.Errorf("%w: %s was removed", errMemberGone, was.Label())
		case now.Members[i].Status == nil:
			return fmt.Errorf("%s does not answer: %s", was.Label(), now.Members[i].Error)
		}
	}
	report := verdict.Judge(now, cluster.Options{NoSpace: opts.NoSpace})
	for _, p := range report.Problems {
		// A used-up quota is a reason to defragment, not to stop. Data that differs does not change by waiting.
		if p.Severity == problem.Critical && p.Group != problem.GroupQuota && p.Group != problem.GroupHash {
			kind := verdict.ErrUnhealthy
			if p.Group == problem.GroupAlarms {
				kind = errArmed
			}
			return hint.With(fmt.Errorf("%w: %s", kind, strings.TrimPrefix(p.Member+": "+p.Evidence, ": ")), "%s", p.Advice)
		}
	}
	if !opts.mayBlock(now) {
		return fmt.Errorf("%w: %s", ErrRefused, cluster.VotingOf(now.Members))
	}
	return checkCaughtUp(now)
}

// checkCaughtUp returns an error if a member lags far behind the others.
func checkCaughtUp(facts cluster.Facts) error {
	const near = 1000
	var highest uint64
	for _, m := range facts.Members {
		if m.Status != nil && m.Listed {
			highest = max(highest, m.Status.Index)
		}
	}
	for _, m := range facts.Members {
		if m.Status != nil && m.Listed && m.Status.Applied+near < highest {
			return fmt.Errorf("%s is %d entries behind", m.Label(), highest-m.Status.Applied)
		}
	}
	return nil
}

// checkInterrupted returns an error after a signal, or if the lock was lost.
func (r *maintenance) checkInterrupted(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if r.lock == nil {
		return nil
	}
	select {
	case <-r.lock.Lost():
		return errLost()
	default:
		return nil
	}
}

// ensureIdle returns ErrRefused if the metrics show that a member of the plan is already being
// defragmented. Other tools do this without the lock.
func (r *maintenance) ensureIdle(ctx context.Context, plan []Action) error {
	for _, a := range plan {
		if a.Action != actionDefrag {
			continue
		}
		if page := r.scrape(ctx, a.endpoint); page.Value(cluster.MetricDefrag) > 0 {
			return fmt.Errorf("%w: %s is already being defragmented", ErrRefused, a.Member)
		}
	}
	return nil
}

// waitForSnapshots waits until the metrics show that the member sends no snapshot. A
// defragmentation waits for the end of the snapshot, and blocks the member meanwhile.
func (r *maintenance) waitForSnapshots(ctx context.Context, a Action) error {
	deadline := time.Now().Add(r.gateTimeout())
	for r.scrape(ctx, a.endpoint).Snapshots() > 0 && !r.opts.Force {
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %s is sending a snapshot, and a defragmentation would block the member until the snapshot ends", ErrRefused, a.Member)
		}
		if err := sleep.For(ctx, gateInterval); err != nil {
			return err
		}
	}
	return nil
}

func (r *maintenance) gateTimeout() time.Duration {
	if r.dry {
		return 0
	}
	if r.opts.GateTimeout > 0 {
		return r.opts.GateTimeout
	}
	return DefaultGateTimeout
}

// scrape reads a member's metrics. It returns nil if they cannot be read, because they are only
// an additional check.
func (r *maintenance) scrape(ctx context.Context, endpoint string) cluster.Samples {
	if r.tools.Scrape == nil {
		return nil
	}
	ctx, cancel := etcd.Bound(ctx, cluster.DefaultTimeout)
	defer cancel()
	page, err := r.tools.Scrape(ctx, endpoint)
	if err != nil {
		return nil
	}
	return page
}

// checkReady runs all checks before the first change, because a compaction cannot be undone.
func (r *maintenance) checkReady(ctx context.Context, facts cluster.Facts) (cluster.Facts, error) {
	if err := r.ensureIdle(ctx, r.out.Plan); err != nil {
		return facts, err
	}
	if r.dry {
		if err := r.ensureLockFree(ctx, facts); err != nil {
			return facts, err
		}
	}
	return r.waitUntilHealthy(ctx, facts, true)
}
