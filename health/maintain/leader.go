package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrNoSuccessor means that no member can take leadership.
var ErrNoSuccessor = errors.New("no member can take leadership")

const (
	moveTimeout  = 15 * time.Second // of one attempt
	moveInterval = 100 * time.Millisecond
)

// successors returns the voters that are alive and can replace the leader, the best first: those
// that have applied the most entries, then those with the fastest reads.
func successors(facts cluster.Facts, leader uint64) []cluster.Member {
	var out []cluster.Member
	for _, m := range facts.Members {
		if m.ID != leader && m.Listed && !m.Learner && m.Life().Alive {
			out = append(out, m)
		}
	}
	const near = 100 // a smaller difference in applied entries does not matter
	slices.SortStableFunc(out, func(a, b cluster.Member) int {
		switch { // nothing is known about the progress of a member that advertises only loopback
		case a.LoopbackOnly && b.LoopbackOnly:
			return 0
		case a.LoopbackOnly:
			return 1
		case b.LoopbackOnly:
			return -1
		}
		if d := cmp.Compare(b.Status.Applied/near, a.Status.Applied/near); d != 0 {
			return d
		}
		return cmp.Compare(a.Reads.MedianSeconds, b.Reads.MedianSeconds)
	})
	return out
}

// MoveToAny moves leadership to the best of the other members, and returns the old and the new
// leader.
func MoveToAny(ctx context.Context, tools Tools, endpoints []string) (from, to cluster.Member, err error) {
	r := newMaintenance(tools, endpoints, DefragOptions{})
	facts, err := r.gather(ctx)
	if err != nil {
		return from, to, err
	}
	if err := voterWithQuorum(facts); err != nil {
		return from, to, err
	}
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == cluster.LeaderID(facts.Members) })
	if i < 0 {
		return from, to, fmt.Errorf("%w: the leader is unknown", ErrNoSuccessor)
	}
	from = facts.Members[i]
	to, err = MoveLeader(ctx, tools, facts, from.ID)
	return from, to, err
}

// KeepLeader runs work, which can move leadership, and then moves it back to the member that led
// before.
func KeepLeader(ctx context.Context, tools Tools, endpoints []string, work func() error) error {
	r := newMaintenance(tools, endpoints, DefragOptions{})
	before, err := r.gather(ctx)
	if err != nil {
		return errors.Join(err, work())
	}
	if err := work(); err != nil {
		return err
	}
	now, err := r.gather(ctx)
	if err != nil {
		return err
	}
	old, leader := cluster.LeaderID(before.Members), cluster.LeaderID(now.Members)
	i := slices.IndexFunc(now.Members, func(m cluster.Member) bool { return m.ID == leader })
	j := slices.IndexFunc(now.Members, func(m cluster.Member) bool { return m.ID == old && m.Speaks() })
	if old == leader || i < 0 || j < 0 || now.Members[i].LoopbackOnly {
		return nil
	}
	client, err := operate(ctx, tools, now.Members[i], now.Cluster.ID)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	if _, err := moveTo(ctx, client, now.Members[i].Endpoint, now.Members[j]); err != nil {
		return fmt.Errorf("move leadership back to %s: %w", now.Members[j].Label(), err)
	}
	return nil
}

// MoveLeader moves leadership from a member to the best of its successors, or to the next best
// if that fails. It waits until the old leader follows a new one that serves reads, and returns
// the new leader.
func MoveLeader(ctx context.Context, tools Tools, facts cluster.Facts, from uint64) (cluster.Member, error) {
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == from })
	if i < 0 {
		return cluster.Member{}, fmt.Errorf("%w: the leader is unknown", ErrNoSuccessor)
	}
	old, err := operate(ctx, tools, facts.Members[i], facts.Cluster.ID)
	if err != nil {
		return cluster.Member{}, err
	}
	defer func() { _ = old.Close() }()
	var failures []error
	for _, to := range successors(facts, from) {
		leader, err := moveTo(ctx, old, facts.Members[i].Endpoint, to)
		if err == nil {
			j := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == leader })
			return facts.Members[max(j, 0)], nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", to.Label(), err))
		if ctx.Err() != nil {
			break
		}
	}
	if len(failures) == 0 {
		return cluster.Member{}, fmt.Errorf("%w: no other voter is alive", ErrNoSuccessor)
	}
	return cluster.Member{}, fmt.Errorf("%w: %w", ErrNoSuccessor, errors.Join(failures...))
}

// moveTo requests the move, then asks the old leader for the result: the request can fail
// although leadership moved, and an election can choose another member. It continues after a
// signal, because the cluster must have a leader when it returns.
func moveTo(ctx context.Context, old Operator, endpoint string, to cluster.Member) (leader uint64, err error) {
	limit := etcd.GivenTimeout(ctx, moveTimeout)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_, moveErr := old.MoveLeader(ctx, to.ID)
	for {
		seen, err := statusWithin(ctx, old, endpoint)
		switch {
		case err == nil && seen.Leader != 0 && seen.Leader != seen.Header.MemberId:
			if err = confirmRead(ctx, old); err == nil {
				return seen.Leader, nil
			}
		case err == nil && seen.Leader != 0 && moveErr != nil:
			return 0, moveErr // it still leads
		}
		if sleep.For(ctx, moveInterval) != nil {
			return 0, errors.Join(moveErr, err, fmt.Errorf("no new leader served a read within %s", output.Duration(limit)))
		}
	}
}

// confirmRead runs a linearizable read through the member. It succeeds after the new leader has
// committed an entry and the member has applied it. By then, all earlier requests to the member
// have an answer, except those that etcd dropped during the election.
func confirmRead(ctx context.Context, client ask.Client) error {
	ctx, cancel := etcd.Bound(ctx, cluster.DefaultTimeout)
	defer cancel()
	_, err := client.Get(ctx, ask.ProbeKey)
	if err != nil && ask.DeniedAfterRead(err) {
		return nil
	}
	return err
}
