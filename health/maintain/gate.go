package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// DefaultGateTimeout is how long a cluster may take to become healthy again between two steps.
const DefaultGateTimeout = 2 * time.Minute

const gateInterval = 500 * time.Millisecond

// waitUntilHealthy waits until the cluster is at least as healthy as in facts, and returns the new
// facts. It pauses first, except before the first member.
func (r *maintenance) waitUntilHealthy(ctx context.Context, facts health.Facts, first bool) (health.Facts, error) {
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
	for _, known := range []error{ErrRefused, health.ErrUnhealthy, health.ErrUnknown, health.ErrTwoClusters} {
		if errors.Is(err, known) {
			return fmt.Errorf("waiting for the cluster to be healthy: %w", err)
		}
	}
	return fmt.Errorf("%w: %w", health.ErrUnhealthy, err)
}

// errMemberGone means that a member has left the cluster, so waiting cannot help.
var errMemberGone = errors.New("cluster membership has changed")

// errArmed means that an alarm is armed. It stays until somebody disarms it, so waiting cannot
// help.
var errArmed = fmt.Errorf("%w", health.ErrUnhealthy)

// checkNotWorse returns an error if the cluster has a critical problem, lacks a member that answered
// before, could not tolerate the next failure, or has a member that lags.
func checkNotWorse(before, now health.Facts, opts DefragOptions) error {
	for _, was := range before.Members {
		i := slices.IndexFunc(now.Members, func(m health.Member) bool { return m.ID == was.ID })
		switch {
		case was.Status == nil || !was.Listed:
			continue
		case i < 0 || !now.Members[i].Listed:
			return fmt.Errorf("%w: %s was removed", errMemberGone, was.Label())
		case now.Members[i].Status == nil:
			return fmt.Errorf("%s does not answer: %s", was.Label(), now.Members[i].Error)
		}
	}
	report := health.Judge(now, health.Options{NoSpace: opts.NoSpace})
	for _, p := range report.Problems {
		// A used-up quota is a reason to defragment, not to stop.
		if p.Severity == health.Critical && p.Check != health.KindQuota {
			kind := health.ErrUnhealthy
			if p.Check == health.KindAlarms {
				kind = errArmed
			}
			return hint.With(fmt.Errorf("%w: %s", kind, strings.TrimPrefix(p.Member+": "+p.Evidence, ": ")), "%s", p.Next)
		}
	}
	if voting := health.VotingOf(now.Members); voting.Alive < voting.Voters && voting.CanLose() == 0 && !opts.Force {
		return fmt.Errorf("%w: %s", ErrRefused, voting)
	}
	return caughtUp(now)
}

// caughtUp returns an error if a member lags far behind the others.
func caughtUp(facts health.Facts) error {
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
		if page := r.scrape(ctx, a.endpoint); page.Value(health.MetricDefrag) > 0 {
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
func (r *maintenance) scrape(ctx context.Context, endpoint string) health.Samples {
	if r.tools.Scrape == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, health.DefaultTimeout)
	defer cancel()
	page, err := r.tools.Scrape(ctx, endpoint)
	if err != nil {
		return nil
	}
	return page
}

func compaction(facts health.Facts, keep int64) Action {
	if rev := newestRevision(facts); rev <= keep {
		return Action{Action: actionCompact, Detail: fmt.Sprintf("nothing to compact: the newest revision is %d, and the plan keeps %s", rev, output.Count(int(keep), "revision"))}
	}
	return Action{
		Action: actionCompact,
		Detail: fmt.Sprintf("at revision %d, keeping %s", newestRevision(facts)-keep, output.Count(int(keep), "revision")),
	}
}

func newestRevision(facts health.Facts) (rev int64) {
	for _, m := range facts.Members {
		if m.Status != nil {
			rev = max(rev, m.Status.Revision)
		}
	}
	return rev
}

// settleTime is the time after which the status of a server includes the pages that a compaction
// freed. The server counts them when it commits its next write.
const settleTime = time.Second

// settleKey is written and deleted to cause this write.
const settleKey = "etcdkit/compacted"

// compactFirst compacts, then makes the final plan: the compaction changes which members are
// worth a defragmentation.
func (r *maintenance) compactFirst(ctx context.Context, facts health.Facts) (health.Facts, error) {
	if err := r.checkInterrupted(ctx); err != nil {
		return facts, err
	}
	if err := r.runStep(actionCompact, "", func() (string, error) { return r.compact(ctx, facts) }); err != nil {
		return facts, err
	}
	if err := r.settle(ctx, facts); err != nil {
		return facts, err
	}
	compacted := r.out.Plan[:1:1]
	r.opts.Compact, r.out.Plan = false, []Action{}
	facts, err := r.plan(ctx)
	if r.tools.Planned != nil && len(r.out.Plan) > 0 {
		r.tools.Planned(r.out.Plan)
	}
	r.out.Plan = append(compacted, r.out.Plan...)
	if err != nil {
		return facts, err
	}
	return facts, r.ensureIdle(ctx, r.out.Plan)
}

// ready runs all checks before the first change, because a compaction cannot be undone.
func (r *maintenance) ready(ctx context.Context, facts health.Facts) (health.Facts, error) {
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

// settle waits until the status of the servers includes the space that a compaction freed. If its
// write fails, the plan uses the old figures, which is harmless.
func (r *maintenance) settle(ctx context.Context, facts health.Facts) error {
	_ = r.through(ctx, facts, func(ctx context.Context, client Operator) error {
		if _, err := client.Put(ctx, settleKey, ""); err != nil {
			return err
		}
		_, err := client.Delete(ctx, settleKey)
		return err
	})
	return sleep.For(ctx, settleTime)
}

// compact drops old revisions on all members, and waits until their pages are free.
func (r *maintenance) compact(ctx context.Context, facts health.Facts) (string, error) {
	rev := newestRevision(facts) - r.opts.Keep
	if rev <= 0 {
		return "nothing to compact", nil
	}
	member, err := voter(facts)
	if err != nil {
		return "", err
	}
	client, err := operate(ctx, r.tools, member, facts.Cluster.ID)
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	running, cancel := context.WithTimeout(context.WithoutCancel(ctx), bound(member.Status.SizeBytes))
	defer cancel()
	err = Attended(running, client, r.opts.StallTimeout, func(ctx context.Context) error {
		_, err := client.Compact(ctx, rev, clientv3.WithCompactPhysical())
		return err
	})
	if etcd.Is(err, rpctypes.ErrCompacted) {
		return fmt.Sprintf("revision %d was already compacted", rev), nil
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("at revision %d", rev), nil
}
