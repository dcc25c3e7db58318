package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrCorrupt means that alarm CORRUPT is armed. No command of this package disarms it.
var ErrCorrupt = errors.New("alarm CORRUPT is active")

// ErrNoRoom means that the quota is still used up after compaction and defragmentation.
var ErrNoRoom = errors.New("not enough space could be freed")

// RecoverOptions configures the recovery from a used-up quota.
type RecoverOptions struct {
	Keep        int64   // number of newest revisions to keep
	KeepFewer   bool    // keep fewer of them if they would use too much of the quota
	DisarmBelow float64 // used share of the quota below which the alarm is disarmed; 0 means DefaultDisarmBelow
	ReadsUsage  bool    // read all live keys to show what fills the database
	DryRun      bool
	Defrag      DefragOptions // timeouts and checks; Recover selects the members

	// OnUsage, if set, receives what fills the database, before the plan.
	OnUsage func(content.Usage)
}

// Recovery is the plan and the result of a recovery from a used-up quota.
type Recovery struct {
	Outcome
	Content   *content.Usage `json:"content,omitempty"`
	QuotaUsed float64        `json:"quotaUsed"` // of the member with the fullest database, before the recovery
}

const (
	actionUsage  = "survey"
	actionDisarm = "disarm"
	actionProve  = "prove"

	// DefaultDisarmBelow is the used share of the quota below which the alarm is disarmed.
	DefaultDisarmBelow = 0.9
	// fullEnough is the used share of the quota from which a member is defragmented. Compaction
	// only frees pages inside the file; defragmentation makes the file smaller.
	fullEnough = 0.5
	// ProbePrefix is the prefix of the keys that test writes after a recovery.
	ProbePrefix  = "etcdkit/probe/"
	probeSeconds = 60 // lease of the test key, for a client that is killed
)

// Recover frees space if alarm NOSPACE is armed, or if a quota is nearly used up: it compacts,
// defragments the members one by one, disarms the alarm if enough space is free, and tests a
// write. It can be rerun after an interruption, because each step checks the current state first.
// Alarm CORRUPT is never disarmed: it ends the recovery.
func Recover(ctx context.Context, tools Tools, endpoints []string, opts RecoverOptions) (*Recovery, error) {
	opts.Defrag.NoSpace, opts.Defrag.recovers, opts.Defrag.Keep = true, true, opts.Keep
	if opts.DisarmBelow == 0 {
		opts.DisarmBelow = DefaultDisarmBelow
	}
	r := newMaintenance(tools, endpoints, opts.Defrag)
	r.dry = opts.DryRun
	rec := &recovery{maintenance: r, request: opts, result: &Recovery{}}
	err := rec.execute(ctx)
	if ctx.Err() != nil {
		err = hint.With(err, "rerun the same command to resume; each step checks the current state first")
	}
	if r.lock != nil {
		err = errors.Join(err, r.lock.Release(ctx))
	}
	rec.result.Outcome = *r.out
	return rec.result, err
}

type recovery struct {
	*maintenance
	request RecoverOptions
	result  *Recovery
	fitted  string // how keepFewer changed the number of revisions to keep
}

func (r *recovery) execute(ctx context.Context) error {
	facts, err := r.gather(ctx)
	if err != nil {
		return err
	}
	if err := refuseIfCorrupt(facts); err != nil {
		return err
	}
	// Without quorum, the list of alarms can be incomplete.
	if err := voterWithQuorum(facts); err != nil {
		return err
	}
	armed, elsewhere := splitAlarms(facts)
	for _, m := range facts.Members {
		if m.Listed && m.Status != nil {
			r.result.QuotaUsed = max(r.result.QuotaUsed, m.Status.QuotaUsed())
		}
	}
	if len(armed)+len(elsewhere) == 0 && r.result.QuotaUsed < cluster.NearlyFull {
		return nil
	}
	facts, err = r.prepare(ctx, facts, armed)
	r.showPlan(err)
	if err != nil {
		return err
	}
	r.reportOtherNodes(facts, "alarm", "recover")
	r.reportDown(facts)
	r.reportUncompacted(ctx, facts)
	if r.dry {
		return nil
	}
	return r.act(ctx, facts, armed)
}

// reportDown adds a problem for each member that keeps its large file, because it is down.
func (r *recovery) reportDown(facts cluster.Facts) {
	for _, m := range facts.Members {
		if isDown(facts, m) && len(m.ClientURLs) > 0 {
			next := "replace it; or start it, and then repeat this:" + hint.Command("etcdkit", "alarm", "recover")
			r.addProblem(m, problem.New(problem.Warning, problem.NoAnswer, "it is down, so it is not defragmented, and can arm NOSPACE when it returns", next))
		}
	}
}

// reportUncompacted names the cause if the history has filled the quota, because it would do so again.
func (r *recovery) reportUncompacted(ctx context.Context, facts cluster.Facts) {
	p, isCause := r.uncompacted(ctx, facts)
	if !isCause || facts.Local.Node.CompactsItself() {
		return
	}
	if !r.dry { // the problem is shown after the compaction of this run
		p.Evidence = "nothing compacts the history regularly, so it will fill the database again"
	}
	p.Advice = hint.Text(facts.BeforeRestart(facts.Local.Node.ToCompact()))
	r.out.Problems = append(r.out.Problems, p)
}

// uncompacted also looks at the usage, because the metrics take the compaction of an earlier recovery for a regular one.
// Kubernetes compacts by itself.
func (r *recovery) uncompacted(ctx context.Context, facts cluster.Facts) (problem.Problem, bool) {
	for _, m := range facts.Members {
		if !m.Speaks() || (m.Status != nil && m.Status.QuotaAssumed) { // its metrics are hidden
			continue
		}
		page := r.scrape(ctx, m.Endpoint)
		if p, ok := verdict.Uncompacted(page, facts.Time); ok {
			return p, true
		}
		if page != nil {
			break
		}
	}
	use := r.result.Content
	if use == nil || r.isKubernetes() {
		return problem.Problem{}, false
	}
	isInUse := func(m cluster.Member) bool { return m.Status != nil && m.Status.Fragmented() < 0.5 }
	evidence := fmt.Sprintf("the history fills the quota: live keys use only %s of the %s in use", output.Bytes(r.liveBytes()), output.Bytes(use.InUseBytes))
	return problem.New(problem.Warning, problem.HistoryFills, evidence, ""), 2*r.liveBytes() < use.InUseBytes && slices.ContainsFunc(facts.Members, isInUse)
}

// splitAlarms returns the members with alarm NOSPACE that this host can work on, and those that
// only their own node can.
func splitAlarms(facts cluster.Facts) (here, elsewhere []uint64) {
	for _, id := range facts.Alarmed(cluster.AlarmNoSpace) {
		if slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.ID == id && m.LoopbackOnly && !isDead(facts, m) }) {
			elsewhere = append(elsewhere, id)
		} else {
			here = append(here, id)
		}
	}
	return here, elsewhere
}

// prepare makes the plan. It returns the error that would stop one of its steps, because a
// compaction cannot be undone.
func (r *recovery) prepare(ctx context.Context, facts cluster.Facts, armed []uint64) (cluster.Facts, error) {
	var err error
	r.out.Plan, err = r.describe(facts, armed)
	if err != nil {
		return facts, err
	}
	if err := r.checkClearable(facts, armed); err != nil {
		return facts, err
	}
	facts, err = r.checkReady(ctx, facts)
	if err != nil {
		return facts, err
	}
	if r.request.ReadsUsage {
		if err := r.readUsage(ctx, facts, armed); err != nil {
			return facts, err
		}
	}
	if r.request.KeepFewer {
		r.keepFewer(ctx, facts)
		r.out.Plan, err = r.describe(facts, armed)
	}
	return facts, err
}

// checkClearable returns an error if the plan cannot clear an alarm. It runs before the compaction,
// which cannot be undone.
func (r *recovery) checkClearable(facts cluster.Facts, armed []uint64) error {
	for _, m := range facts.Members {
		switch {
		case !m.Listed || !slices.Contains(armed, m.ID) || r.room(m) || isDown(facts, m):
		case m.Status == nil || m.Status.QuotaBytes == 0:
			next := "run this command on a host that can reach the member"
			if m.Status != nil {
				next = "make its metrics readable with --metrics-urls (etcd 3.5 reports its quota there)"
			}
			return hint.With(fmt.Errorf("%w: alarm NOSPACE is active on %s, whose size and quota are unknown, so the alarm could not be disarmed", verdict.ErrUnknown, m.Named()), "%s", next)
		case m.Learner:
			return hint.With(fmt.Errorf("%w: alarm NOSPACE is active on the learner %s, because its own quota is used up (%s of %s); etcd does not defragment learners, so this command cannot disarm the alarm",
				ErrRefused, m.Named(), output.Bytes(m.Status.SizeBytes), output.Bytes(m.Status.QuotaBytes)),
				"restart the learner with a larger --quota-backend-bytes, or remove it; then rerun this command:%s", hint.Command("etcdkit", "member", "remove", m.IDHex))
		}
	}
	return nil
}

// recoverElsewhereNext is the next step if a member that this node cannot reach is full.
const recoverElsewhereNext = "a member that advertises only loopback must be defragmented on its own node; run there:\n  etcdkit alarm recover"

// act runs the recovery.
func (r *recovery) act(ctx context.Context, facts cluster.Facts, armed []uint64) error {
	if err := r.takeLock(ctx, facts); err != nil {
		return err
	}
	if err := r.runStep(actionCompact, "", func() (string, error) { return r.compact(ctx, facts) }); err != nil {
		return err
	}
	if err := r.checkInterrupted(ctx); err != nil {
		return err
	}
	plan, err := planDefrag(facts, r.defragOptions(facts, armed))
	if err != nil {
		return err
	}
	if err := r.ensureIdle(ctx, plan); err != nil {
		return err
	}
	if err := r.defragmentAll(ctx, facts, plan); err != nil {
		return err
	}
	facts, err = r.disarmAll(ctx)
	if err != nil {
		return err
	}
	if _, elsewhere := splitAlarms(facts); len(elsewhere) > 0 {
		return hint.With(fmt.Errorf("%w: alarm NOSPACE is still active on %s, so the cluster refuses writes", verdict.ErrUnhealthy, strings.Join(names(facts, elsewhere), ", ")),
			recoverElsewhereNext)
	}
	err = r.runStep(actionProve, "", func() (string, error) { return r.prove(ctx, facts) })
	hasHidden := slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.LoopbackOnly })
	if hasHidden && etcd.Is(err, rpctypes.ErrNoSpace) { // a full member arms the alarm only when it applies a write
		return hint.With(fmt.Errorf("%w: another member is full too, and has raised alarm NOSPACE again", verdict.ErrUnhealthy), recoverElsewhereNext)
	}
	if err != nil {
		return err
	}
	next := r.makeRoomNext(facts)
	if r.request.Keep > 0 {
		next = dropNext
	}
	r.reportFull(facts, next)
	return nil
}

// disarmAll disarms alarm NOSPACE until no member has it armed. A member that lagged can arm it
// late.
func (r *recovery) disarmAll(ctx context.Context) (cluster.Facts, error) {
	const rounds = 5
	var armed []uint64
	for range rounds {
		facts, err := r.armed(ctx, armed)
		if err != nil {
			return facts, err
		}
		armed, _ = splitAlarms(facts)
		if len(armed) == 0 {
			return facts, nil
		}
		for _, id := range armed {
			if err := r.checkInterrupted(ctx); err != nil {
				return facts, err
			}
			name := names(facts, []uint64{id})[0]
			if err := r.runStep(actionDisarm, name, func() (string, error) { return r.disarm(ctx, facts, id) }); err != nil {
				return facts, err
			}
		}
	}
	return cluster.Facts{}, fmt.Errorf("%w: the alarm was raised again %d times: a client writes faster than this command frees space", ErrNoRoom, rounds)
}

// armed returns the current facts. If an alarm that was just disarmed is still listed, it checks
// again for settleTime, because a member may not have applied the change yet.
func (r *recovery) armed(ctx context.Context, disarmed []uint64) (cluster.Facts, error) {
	deadline := time.Now().Add(settleTime)
	for {
		facts, err := r.gather(ctx)
		stale := slices.ContainsFunc(facts.Alarmed(cluster.AlarmNoSpace), func(id uint64) bool { return slices.Contains(disarmed, id) })
		if err != nil || !stale || time.Now().After(deadline) {
			return facts, err
		}
		if err := sleep.For(ctx, gateInterval/5); err != nil {
			return facts, err
		}
	}
}

// defragOptions selects the members by the used share of their quota. The bytes in use are
// outdated, because a server updates them with its next write, which the alarm forbids.
func (r *recovery) defragOptions(facts cluster.Facts, armed []uint64) DefragOptions {
	opts := r.opts
	for _, m := range facts.Members {
		if m.Status != nil && !m.Learner && (m.Status.QuotaUsed() >= fullEnough || (slices.Contains(armed, m.ID) && !r.room(m))) {
			opts.Members = append(opts.Members, m.IDHex)
		}
	}
	if len(opts.Members) == 0 { // an empty list would select all members
		opts.MinFragmentation, opts.MinQuotaUsed = 1, 1
	}
	return opts
}

// room reports whether the member's alarm may be disarmed.
func (r *recovery) room(m cluster.Member) bool {
	return m.Status != nil && m.Status.QuotaBytes != 0 && m.Status.QuotaUsed() < r.request.DisarmBelow
}

// describe returns the plan with the reason for each step, and the error that would refuse it.
func (r *recovery) describe(facts cluster.Facts, armed []uint64) ([]Action, error) {
	c := planCompaction(facts, r.request.Keep)
	if newestRevision(facts) > r.request.Keep {
		c.Detail += r.fitted
	}
	plan := []Action{c}
	defrag, err := planDefrag(facts, r.defragOptions(facts, armed))
	for i, a := range defrag {
		if a.Action == actionDefrag {
			defrag[i].ReclaimBytes = 0 // not known before the compaction
			if needsAll(cluster.VotingOf(facts.Members)) {
				defrag[i].StopsCluster = true
				defrag[i].Detail += "; the quorum needs this member, so all reads and deletes can stop meanwhile"
			}
		}
	}
	plan = append(plan, defrag...)
	for _, id := range armed {
		plan = append(plan, Action{Action: actionDisarm, Member: names(facts, []uint64{id})[0], MemberIDHex: output.ID(id), Detail: fmt.Sprintf(
			"NOSPACE, if less than %.0f%% of the quota is used", 100*r.request.DisarmBelow)})
	}
	return append(plan, Action{Action: actionProve, Detail: "write a key under " + ProbePrefix + ", then delete it"}), err
}

// through runs fn, which must be safe to repeat, through a voter. If the voter does not answer,
// it tries the next one, each with its own timeout. fn continues after a signal, so that it is
// not interrupted halfway.
func (r *maintenance) through(ctx context.Context, facts cluster.Facts, fn func(context.Context, Operator) error) error {
	return firstVoter(facts, func(m cluster.Member) (silent bool, err error) { return r.throughOne(ctx, facts, m, fn) })
}

// firstVoter calls try for each voter that is alive, until one answers.
func firstVoter(facts cluster.Facts, try func(m cluster.Member) (silent bool, err error)) error {
	if _, err := voter(facts); err != nil {
		return err
	}
	var failures []error
	for _, m := range facts.Members {
		if !m.Speaks() {
			continue
		}
		silent, err := try(m)
		if err == nil || !silent {
			return err
		}
		failures = append(failures, fmt.Errorf("%s: %w", m.Label(), err))
	}
	return errors.Join(failures...)
}

// throughOne runs fn through one voter, and reports whether the voter did not answer.
func (r *maintenance) throughOne(ctx context.Context, facts cluster.Facts, m cluster.Member, fn func(context.Context, Operator) error) (silent bool, err error) {
	client, err := operate(ctx, r.tools, m, facts.Cluster.ID)
	if err != nil {
		return true, err
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := etcd.Bound(context.WithoutCancel(ctx), 2*cluster.DefaultTimeout)
	defer cancel()
	err = fn(ctx, client)
	return ctx.Err() != nil || unavailable(err), err
}

// unavailable reports whether err means that the member does not answer, or has no leader.
func unavailable(err error) bool {
	if told, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return told.Code() == codes.Unavailable
	}
	_, unconnected := errors.AsType[*etcd.NoConnectionError](err)
	return unconnected || status.Code(err) == codes.Unavailable
}

// openVoter opens a client for the first voter that answers.
func (r *maintenance) openVoter(ctx context.Context, facts cluster.Facts) (client Operator, err error) {
	err = firstVoter(facts, func(m cluster.Member) (silent bool, err error) {
		client, err = operate(ctx, r.tools, m, facts.Cluster.ID)
		return true, err
	})
	return client, err
}

// voter returns a voter that is alive.
func voter(facts cluster.Facts) (cluster.Member, error) {
	m, ok := facts.Speaker(0)
	if !ok {
		return m, fmt.Errorf("%w: no voter is alive", verdict.ErrUnknown)
	}
	return m, nil
}

// voterWithQuorum returns ErrRefused if the cluster has no quorum.
func voterWithQuorum(facts cluster.Facts) error {
	if err := MembersKnown(facts); err != nil {
		return err
	}
	voting := cluster.VotingOf(facts.Members)
	switch {
	case voting.Serves() && cluster.LeaderID(facts.Members) != 0:
		return nil
	case cluster.ReadsServed(facts):
		return hint.With(fmt.Errorf("%w: not enough voters can be seen from here (%s)", ErrRefused, voting), "%s", verdict.ElsewhereNext)
	}
	return noQuorum(facts, "")
}

// noQuorum returns ErrRefused for a cluster without quorum. what describes the refused change.
func noQuorum(facts cluster.Facts, what string) error {
	why, next := verdict.LostQuorum(facts)
	if why == "" {
		why, next = "the cluster has no quorum ("+cluster.VotingOf(facts.Members).String()+")", "find the cause:\n  etcdkit health"
	}
	return hint.With(fmt.Errorf("%w: %s%s", ErrRefused, what, why), "%s", next)
}
