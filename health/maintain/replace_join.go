package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// releaseLock releases the lock, if the replacement has it.
func (r *replacement) releaseLock(ctx context.Context) error {
	if r.lock == nil {
		return nil
	}
	lock := r.lock
	r.lock, r.tools.held = nil, nil
	return lock.Release(ctx)
}

// awaitJoin waits without the lock until the new member runs, and takes the lock back when the join has released it.
// The cluster may change meanwhile, so each later step checks it again.
func (r *replacement) awaitJoin(ctx context.Context, id uint64) error {
	deadline := time.Now().Add(r.request.Deadline)
	for {
		err := r.lockAfterJoin(ctx, id)
		if mayPass := errors.Is(err, errNotYet) || errors.Is(err, ErrLocked) || isStall(err); !mayPass {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("promote %s: not ready within %s: %w", output.ID(id), output.Duration(r.request.Deadline), err)
		}
		if err := sleep.For(ctx, promoteInterval); err != nil {
			return err
		}
	}
}

// lockAfterJoin takes the lock, or returns errNotYet while the learner does not run.
func (r *replacement) lockAfterJoin(ctx context.Context, id uint64) error {
	facts, err := r.gather(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == id && m.Listed })
	if i < 0 {
		return fmt.Errorf("%w with the ID %s in the cluster", cluster.ErrNoMember, output.ID(id))
	}
	switch m := facts.Members[i]; {
	case len(m.ClientURLs) == 0:
		if r.request.Progress != nil {
			r.request.Progress(Promotion{Behind: entriesBehind(facts, m)})
		}
		return fmt.Errorf("%w: it has not been started", errNotYet)
	case m.Learner && !m.Life().Alive:
		return fmt.Errorf("%w: %s", errNotYet, m.Life().Evidence)
	}
	return r.takeLock(ctx, facts)
}
