package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Operator is the part of *clientv3.Client that maintenance uses on one member.
type Operator interface {
	ask.Client
	Membership
	Defragment(ctx context.Context, endpoint string) (*clientv3.DefragmentResponse, error)
	MoveLeader(ctx context.Context, id uint64) (*clientv3.MoveLeaderResponse, error)
	Compact(ctx context.Context, rev int64, opts ...clientv3.CompactOption) (*clientv3.CompactResponse, error)
	Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan
	Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error)
	Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error)
	AlarmDisarm(ctx context.Context, m *clientv3.AlarmMember) (*clientv3.AlarmResponse, error)
	Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error)
	Delete(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.DeleteResponse, error)
}

// Tools are the functions that change a cluster.
type Tools struct {
	health.Doors
	// Operate opens a client for exactly one endpoint.
	Operate func(ctx context.Context, endpoint string) (Operator, error)
	// Lock acquires the maintenance lock in etcd. If it returns etcdlock.ErrNoLease, LocalLock is
	// used instead.
	Lock func(ctx context.Context, ttl time.Duration) (Lock, error)
	// LocalLock acquires a lock that only excludes other maintenance from this host.
	LocalLock func() (Lock, error)
	// LocalLockFree returns ErrLocked if LocalLock would return it. It does not acquire the
	// lock.
	LocalLockFree func() error
	// GuardDefrag, if set, returns ErrRefused for a member that must not be defragmented.
	GuardDefrag func(cluster.Member) error
	// Planned, if set, receives the plan before the first change, and the plan for the
	// rest after a compaction that comes before a defragmentation.
	Planned func(plan []Action)
	// Starting and Done, if set, are called before and after each step.
	Starting func(action, member string)
	Done     func(step Step)

	held func(context.Context) error // checks that the lock is still held; nil without a lock
}

// Outcome is the plan and the steps that ran. Leftover contains the planned members or steps
// that did not run.
type Outcome struct {
	Plan     []Action `json:"plan"`
	Steps    []Step   `json:"steps"`
	Leftover []string `json:"leftover"`
	Lock     string   `json:"lock"` // etcd, local, none
	// FreedBytes is the space that the defragmentations have freed, on all members together.
	FreedBytes int64 `json:"freedBytes,omitempty"`
	// Problems are those that remain, with their next steps.
	Problems []problem.Problem `json:"problems,omitempty"`
}

// Defrag defragments the members that planDefrag selects, one at a time. Before each member, it
// waits until the cluster is healthy. The leader comes last, after leadership has moved to
// another member. If ctx is cancelled, Defrag finishes the running step and starts no other. The
// outcome is complete even with an error.
func Defrag(ctx context.Context, tools Tools, endpoints []string, opts DefragOptions) (*Outcome, error) {
	r := newMaintenance(tools, endpoints, opts)
	return r.finishDefrag(ctx, r.execute(ctx))
}

// DefragInTurn is Defrag for a run that several nodes may start at once. It plans only when it holds the lock, so it
// does not repeat what another run has just done.
func DefragInTurn(ctx context.Context, tools Tools, endpoints []string, opts DefragOptions) (*Outcome, error) {
	r := newMaintenance(tools, endpoints, opts)
	facts, err := r.gather(ctx)
	if err == nil && cluster.VotingOf(facts.Members).Serves() { // otherwise the plan explains why nothing can be done
		err = r.takeLock(ctx, facts)
	}
	if err == nil {
		err = r.execute(ctx)
	}
	return r.finishDefrag(ctx, err)
}

// finishDefrag releases the lock, and says how to resume an interrupted run.
func (r *maintenance) finishDefrag(ctx context.Context, err error) (*Outcome, error) {
	if ctx.Err() != nil && len(r.out.Leftover) > 0 {
		var left []string
		for _, label := range r.out.Leftover {
			left = append(left, r.ids[label])
		}
		err = hint.With(err, "resume:%s", hint.Command("etcdkit", "defrag-all", "--members", strings.Join(left, ",")))
	}
	if r.lock != nil {
		err = errors.Join(err, r.lock.Release(ctx))
	}
	return r.out, err
}

func (r *maintenance) execute(ctx context.Context) error {
	facts, err := r.plan(ctx)
	if err == nil && r.opts.Compact {
		err = fitsAfterCompaction(facts, r.opts)
	}
	work := r.opts.Compact || hasDefrag(r.out.Plan)
	if err == nil && work {
		facts, err = r.checkReady(ctx, facts)
	}
	r.showPlan(err)
	r.reportOtherNodes(facts, "defrag-all")
	if err == nil && !hasDefrag(r.out.Plan) && (r.dry || !r.opts.Compact) {
		r.reportFull(facts, verdict.RoomNext)
	}
	if err != nil || !work || r.dry {
		return err
	}
	if err := r.takeLock(ctx, facts); err != nil {
		return err
	}
	if r.opts.Compact {
		facts, err = r.compactFirst(ctx, facts)
		if err != nil {
			return err
		}
		if !hasDefrag(r.out.Plan) {
			r.reportFull(facts, verdict.RoomNext)
		}
	}
	return r.defragmentAll(ctx, facts, r.out.Plan)
}

func (r *maintenance) addProblem(m cluster.Member, p problem.Problem) {
	p.Member = m.Label()
	r.out.Problems = append(r.out.Problems, p)
}

// reportFull adds a problem for each member whose quota is still nearly used up.
func (r *maintenance) reportFull(facts cluster.Facts, next string) {
	for _, m := range facts.Members {
		if s := m.Status; s != nil && m.Listed && s.QuotaUsed() >= cluster.NearlyFull {
			evidence := fmt.Sprintf("%.0f%% of the quota is used (%s of %s)", 100*s.QuotaUsed(), output.Bytes(s.SizeBytes), output.Bytes(s.QuotaBytes))
			r.addProblem(m, problem.New(problem.Warning, problem.QuotaNearlyFull, evidence, next))
		}
	}
}

// reportOtherNodes adds a problem for each member that only its own node can work on.
func (r *maintenance) reportOtherNodes(facts cluster.Facts, command ...string) {
	for _, m := range facts.Members {
		if m.LoopbackOnly && !m.Learner {
			next := "repeat this on the other nodes, one at a time:" + hint.Command(append([]string{"etcdkit"}, command...)...)
			r.addProblem(m, problem.New(problem.Info, problem.OnlyOnItsNode, "left out: "+m.Error, next))
		}
	}
}

func hasDefrag(plan []Action) bool {
	return slices.ContainsFunc(plan, func(a Action) bool { return a.Action == actionDefrag })
}

// DefragDryRun returns the plan of Defrag, and the error with which Defrag would end before its
// first change.
func DefragDryRun(ctx context.Context, tools Tools, endpoints []string, opts DefragOptions) (*Outcome, error) {
	r := newMaintenance(tools, endpoints, opts)
	r.dry = true
	return r.out, r.execute(ctx)
}

func (r *maintenance) plan(ctx context.Context) (cluster.Facts, error) {
	facts, err := r.gather(ctx)
	if err != nil {
		return facts, err
	}
	opts := r.opts
	opts.Compact = opts.Compact && newestRevision(facts) > opts.Keep
	plan, err := planDefrag(facts, opts)
	if r.needsRefresh(facts, plan) {
		if err := r.refreshSizes(ctx, facts); err != nil {
			return facts, err
		}
		return r.plan(ctx)
	}
	err = cmp.Or(err, r.markOutdated(plan))
	if r.opts.Compact {
		plan = slices.Insert(plan, 0, planCompaction(facts, r.opts.Keep))
	}
	r.out.Plan = append([]Action{}, plan...)
	return facts, err
}

// addEndpoints adds the endpoints of all reachable members, because the given ones can belong to
// members that will be down or removed. The lock switches to the endpoints that answer.
func (r *maintenance) addEndpoints(facts cluster.Facts) {
	var answering []string
	for _, m := range facts.Members {
		r.ids[m.Label()] = m.IDHex
		if m.Listed && m.Reachable {
			answering = append(answering, m.Endpoint)
		}
		if m.Listed && m.Reachable && !slices.ContainsFunc(r.endpoints, func(ep string) bool { return cluster.WithoutScheme(ep) == cluster.WithoutScheme(m.Endpoint) }) {
			r.endpoints = append(slices.Clip(r.endpoints), m.Endpoint)
		}
	}
	if r.lock != nil && len(answering) > 0 {
		r.lock.Follow(answering)
	}
}

// runStep runs one step, reports it and adds it to the outcome.
func (r *maintenance) runStep(action, member string, fn func() (detail string, err error)) error {
	if r.tools.Starting != nil {
		r.tools.Starting(action, member)
	}
	start := time.Now()
	detail, err := fn()
	step := Step{Action: action, Member: member, MemberIDHex: r.ids[member], OK: err == nil, Detail: detail, TookSeconds: time.Since(start).Seconds()}
	if err != nil {
		step.Detail = err.Error()
		err = fmt.Errorf("%s %s: %w", action, member, err)
	}
	r.out.Steps = append(r.out.Steps, step)
	if r.tools.Done != nil {
		r.tools.Done(step)
	}
	return err
}

// defragmentAll defragments the members of the plan. It reads the current leader before each member,
// because an election can change it at any time.
func (r *maintenance) defragmentAll(ctx context.Context, facts cluster.Facts, plan []Action) error {
	var pending []Action
	for _, a := range plan {
		if a.Action == actionDefrag {
			pending = append(pending, a)
		}
	}
	defer func() {
		for _, a := range pending {
			r.out.Leftover = append(r.out.Leftover, a.Member)
		}
	}()
	var failures []error
	for first := true; len(pending) > 0; first = false {
		facts, err := r.waitUntilHealthy(ctx, facts, first)
		if err != nil {
			return errors.Join(append(failures, err)...)
		}
		next, leads := nextMember(pending, cluster.LeaderID(facts.Members))
		err = r.defragmentMember(ctx, facts, next, leads)
		if err == nil || r.opts.ContinueOnError {
			pending = slices.DeleteFunc(pending, func(a Action) bool { return a.id == next.id })
		}
		if err != nil {
			failures = append(failures, err)
		}
		if err != nil && !r.opts.ContinueOnError {
			break
		}
	}
	if len(pending) == 0 && len(failures) == 0 {
		after, err := r.waitUntilHealthy(ctx, facts, true) // wait for the last member too
		if err == nil && !r.opts.recovers {                // a recovery goes on, and reports at its end
			r.reportFull(after, verdict.RoomNext)
		}
		return err
	}
	return errors.Join(failures...)
}

// nextMember returns the next member to defragment. The leader is the last one.
func nextMember(pending []Action, leader uint64) (next Action, leads bool) {
	for _, a := range pending {
		if a.id != leader {
			return a, false
		}
	}
	return pending[0], true
}

// defragmentMember defragments one member. If it is the leader, leadership moves to another member
// first.
func (r *maintenance) defragmentMember(ctx context.Context, facts cluster.Facts, a Action, leads bool) error {
	if err := r.waitForSnapshots(ctx, a); err != nil {
		return err
	}
	if leads && cluster.VotingOf(facts.Members).Voters > 1 {
		err := r.runStep(actionMove, a.Member, func() (string, error) {
			to, err := MoveLeader(ctx, r.tools, facts, a.id)
			return "to " + to.Label(), err
		})
		if err != nil {
			return err
		}
	}
	return r.runStep(actionDefrag, a.Member, func() (string, error) { return r.defragment(ctx, facts, a) })
}

// defragment defragments one member and waits for the end, even if ctx is cancelled, because the
// server does not stop either. It returns the change of the file size.
func (r *maintenance) defragment(ctx context.Context, facts cluster.Facts, a Action) (string, error) {
	member := facts.Members[slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == a.id })]
	if err := r.opts.checkGuard(member); err != nil {
		return "", err
	}
	client, err := operate(ctx, r.tools, member, facts.Cluster.ID)
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	before := member.Status
	running, cancel := context.WithTimeout(context.WithoutCancel(ctx), defragTimeout(before.SizeBytes))
	defer cancel()
	err = Attended(running, client, r.opts.StallTimeout, func(ctx context.Context) error {
		_, err := client.Defragment(ctx, member.Endpoint)
		return err
	})
	if errors.Is(err, errNotBegun) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("%w (the server may still be defragmenting; check etcd_disk_defrag_inflight in its metrics)", err)
	}
	after, err := statusWithin(running, client, member.Endpoint)
	if err != nil {
		return "", fmt.Errorf("read the new size: %w", err)
	}
	r.out.FreedBytes += max(0, before.SizeBytes-after.DbSize)
	return output.SizeChange(before.SizeBytes, after.DbSize), nil
}

// defragTimeout returns the timeout of a defragmentation: ten minutes plus a hundred times the forecast.
func defragTimeout(size int64) time.Duration { return 10*time.Minute + 100*forecast(size) }
