package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// PromoteOptions configures a promotion that waits for the learner.
type PromoteOptions struct {
	Deadline time.Duration // time limit; 0 means 10 min
	// Progress, if set, receives the progress of the learner.
	Progress func(Promotion)
}

// Promotion is the progress of a learner.
type Promotion struct {
	Started bool   // the learner has published its client URLs
	Behind  uint64 // number of entries that the learner has not applied yet
}

const (
	// DefaultPromoteDeadline is how long a promotion waits for the learner.
	DefaultPromoteDeadline = 10 * time.Minute
	promoteInterval        = time.Second
)

// Promote makes a learner a voter as soon as it has started and caught up
// (etcd-io/etcd#15107). After the first attempt, it also waits while the cluster does not answer
// or has no quorum.
func Promote(ctx context.Context, tools Tools, endpoints []string, id uint64, opts PromoteOptions) error {
	if opts.Deadline <= 0 {
		opts.Deadline = DefaultPromoteDeadline
	}
	deadline := time.Now().Add(opts.Deadline)
	r := newMaintenance(tools, endpoints, DefragOptions{})
	for waiting := false; ; waiting = true {
		err := r.promoteOnce(ctx, id, opts.Progress)
		transient := errors.Is(err, errNotYet) || (waiting && (isStall(err) || errors.Is(err, ErrRefused)))
		if !transient {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("promote %s: not ready within %s: %w", output.ID(id), output.Duration(opts.Deadline), err)
		}
		if err := sleep.For(ctx, promoteInterval); err != nil {
			return err
		}
	}
}

// errNotYet means that the learner needs more time.
var errNotYet = errors.New("the learner is not ready")

// promoteOnce promotes the learner, or returns errNotYet.
func (r *maintenance) promoteOnce(ctx context.Context, id uint64, progress func(Promotion)) error {
	facts, err := r.gather(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == id && m.Listed })
	if i < 0 {
		return fmt.Errorf("%w with the ID %s in the cluster", cluster.ErrNoMember, output.ID(id))
	}
	learner := facts.Members[i]
	if !learner.Learner {
		return nil
	}
	if progress != nil {
		progress(Promotion{Started: len(learner.ClientURLs) > 0, Behind: entriesBehind(facts, learner)})
	}
	if len(learner.ClientURLs) == 0 {
		return fmt.Errorf("%w: it has not been started", errNotYet)
	}
	change, err := GuardPromote(facts, id)
	if err != nil && change.Before.Serves() && !learner.Life().Alive { // beside one voter, that refusal is about the quorum
		return fmt.Errorf("%w: %s", errNotYet, learner.Life().Evidence)
	}
	if err != nil {
		return err
	}
	client, err := r.openVoter(ctx, facts)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	err = Patiently(context.WithoutCancel(ctx), func(ctx context.Context) error {
		_, err := client.MemberPromote(ctx, id)
		return err
	})
	if etcd.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		return fmt.Errorf("%w: %s behind", errNotYet, output.Count(int(entriesBehind(facts, learner)), "entry"))
	}
	return err
}

// entriesBehind returns the number of entries that other members have and the member has not applied.
func entriesBehind(facts cluster.Facts, m cluster.Member) uint64 {
	var highest uint64
	for _, o := range facts.Members {
		if o.Status != nil {
			highest = max(highest, o.Status.Index)
		}
	}
	if m.Status == nil {
		return highest
	}
	return highest - min(highest, m.Status.Applied)
}
