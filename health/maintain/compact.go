package maintain

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

func planCompaction(facts cluster.Facts, keep int64) Action {
	if rev := newestRevision(facts); rev <= keep {
		return Action{Action: actionCompact, Detail: fmt.Sprintf("nothing to compact: the newest revision is %d, and the plan keeps %s", rev, output.Count(int(keep), "revision"))}
	}
	return Action{
		Action: actionCompact,
		Detail: fmt.Sprintf("at revision %d, keeping %s", newestRevision(facts)-keep, output.Count(int(keep), "revision")),
	}
}

func newestRevision(facts cluster.Facts) (rev int64) {
	for _, m := range facts.Members {
		if m.Status != nil {
			rev = max(rev, m.Status.Revision)
		}
	}
	return rev
}

// compactFirst compacts, then makes the final plan: the compaction changes which members are
// worth a defragmentation.
func (r *maintenance) compactFirst(ctx context.Context, facts cluster.Facts) (cluster.Facts, error) {
	if err := r.checkInterrupted(ctx); err != nil {
		return facts, err
	}
	if err := r.runStep(actionCompact, "", func() (string, error) { return r.compact(ctx, facts) }); err != nil {
		return facts, err
	}
	if err := r.refreshSizes(ctx, facts); err != nil {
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

// compact drops old revisions on all members, and waits until their pages are free.
func (r *maintenance) compact(ctx context.Context, facts cluster.Facts) (string, error) {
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
	running, cancel := context.WithTimeout(context.WithoutCancel(ctx), defragTimeout(member.Status.SizeBytes))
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
