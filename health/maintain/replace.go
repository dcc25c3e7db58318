package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ReplaceOptions describes the old and the new member of a replacement.
type ReplaceOptions struct {
	Old      string // name, ID or URL
	Name     string
	PeerURLs []string
	Deadline time.Duration // time for the new member to start and catch up; 0 means 30 min
	Force    bool
	DryRun   bool

	// JoinTakesLock means that the command that starts the new member takes the maintenance lock, as "node rejoin"
	// does. The replacement then does without the lock until that member runs.
	JoinTakesLock bool

	// ConfirmRemoval, if set, is called before the first change if the old member is a voter that is
	// alive, and must be removed before the new one is added. An error ends the replacement.
	ConfirmRemoval func(old cluster.Member) error
	// Added, if set, receives the command that starts the new member.
	Added func(command string)
	// Progress, if set, receives the progress of the new member.
	Progress func(Promotion)
}

const (
	actionRemove  = "remove"
	actionAdd     = "add"
	actionPromote = "promote"

	// DefaultReplaceDeadline is how long a replacement waits for the new member.
	DefaultReplaceDeadline = 30 * time.Minute
)

// replacement is a replacement in progress.
type replacement struct {
	*maintenance
	request ReplaceOptions
	old     *cluster.Member // nil after it was removed
	new     *cluster.Member // nil before it was added
	note    note
	// noted is false if the note could not be written because of an alarm.
	noted    bool
	finished []string // IDs of the old members in notes of finished replacements
}

// Replace replaces an old member with a new one. If the old member is dead or has the peer URL of
// the new one, it is removed first. Otherwise it stays until the new member is a voter. Each step
// checks the current state first, so an interrupted replacement can be resumed.
func Replace(ctx context.Context, tools Tools, endpoints []string, opts ReplaceOptions) (*Outcome, error) {
	if opts.Old == "" || opts.Name == "" || len(opts.PeerURLs) == 0 {
		return newMaintenance(tools, endpoints, DefragOptions{}).out, errors.New("replace member: an old member, a new name and new peer URLs are required")
	}
	if opts.Deadline <= 0 {
		opts.Deadline = DefaultReplaceDeadline
	}
	r := &replacement{maintenance: newMaintenance(tools, endpoints, DefragOptions{Force: opts.Force}), request: opts}
	err := r.execute(ctx)
	return r.out, errors.Join(err, r.releaseLock(ctx))
}

func (r *replacement) execute(ctx context.Context) error {
	facts, err := r.makePlan(ctx)
	if err != nil {
		return err
	}
	if r.tools.Planned != nil {
		r.tools.Planned(r.out.Plan)
	}
	if r.request.DryRun || r.note.OldID == "" {
		return nil
	}
	if r.request.ConfirmRemoval != nil && r.removesLivingVoterFirst() {
		if err := r.request.ConfirmRemoval(*r.old); err != nil {
			return err
		}
		facts, err = r.makePlan(ctx) // the cluster may have changed while the user was thinking
		if err != nil {
			return err
		}
	}
	if err := r.takeLock(ctx, facts); err != nil {
		return err
	}
	if err := r.changeNote(ctx, facts, r.write); err != nil {
		return hint.Keep(err, "rerun the same command to resume")
	}
	for i, a := range r.out.Plan {
		if err := r.despiteStall(ctx, func(now cluster.Facts) error { return r.step(ctx, now, a.Action) }); err != nil {
			return r.stopped(i, err)
		}
	}
	if now, err := r.gather(ctx); err == nil { // the new member may be the only one
		facts = now
	}
	return hint.Keep(r.changeNote(ctx, facts, r.forget), "the member is replaced; rerun the same command to delete the note about it")
}

// changeNote writes or deletes the note, and waits if the cluster stalls.
func (r *replacement) changeNote(ctx context.Context, facts cluster.Facts, change func(context.Context, cluster.Facts) error) error {
	if err := change(ctx, facts); !isStall(err) {
		return err
	}
	return r.despiteStall(ctx, func(now cluster.Facts) error { return change(ctx, now) })
}

// despiteStall runs a step with the current facts. It tries again for a while if the cluster does not answer, or has no quorum.
func (r *replacement) despiteStall(ctx context.Context, step func(cluster.Facts) error) error {
	deadline := time.Now().Add(min(DefaultGateTimeout, r.request.Deadline))
	for {
		if err := r.checkInterrupted(ctx); err != nil {
			return err
		}
		facts, err := r.find(ctx)
		lacksQuorum := errors.Is(err, ErrRefused)
		if err == nil {
			err = step(facts)
		}
		if mayPass := lacksQuorum || isStall(err); !mayPass || time.Now().After(deadline) {
			return err
		}
		_ = sleep.For(ctx, gateInterval) // checkInterrupted reports a signal
	}
}

// makePlan puts the remaining steps into the outcome, and returns the facts on which they are based.
func (r *replacement) makePlan(ctx context.Context) (cluster.Facts, error) {
	facts, err := r.find(ctx)
	if err != nil {
		return facts, err
	}
	r.out.Plan, err = r.planned(facts)
	if r.request.Force && errors.Is(err, ErrRefused) {
		return facts, nil
	}
	return facts, err
}

// removesOldFirst reports whether the old member must leave before the new one is added.
func (r *replacement) removesOldFirst() bool {
	if r.old == nil {
		return false
	}
	return !r.old.Life().Alive || cluster.SharesURL(r.old.PeerURLs, r.request.PeerURLs)
}

// removesLivingVoterFirst reports whether the cluster loses a working voter before it has the new one.
func (r *replacement) removesLivingVoterFirst() bool {
	if !r.removesOldFirst() {
		return false
	}
	return r.old.Life().Alive && !r.old.Learner
}

// stopped adds the remaining steps to the outcome, and the commands that resume or abort the
// replacement to the error.
func (r *replacement) stopped(from int, err error) error {
	for _, a := range r.out.Plan[from:] {
		r.out.Leftover = append(r.out.Leftover, a.Action+" "+a.Member)
	}
	if !r.noted {
		return hint.Keep(err, "to resume, rerun the same command with %s as the old member\nif that member no longer exists, add the new member:%s\nthen start it, and promote it:%s",
			r.note.OldID, hint.Command("etcdkit", "member", "add", r.request.Name, "--peer-urls", strings.Join(r.request.PeerURLs, ",")),
			hint.Command("etcdkit", "member", "promote", r.request.Name, "--wait"))
	}
	return hint.Keep(err, "rerun the same command to resume; to abort the replacement:%s", abortCommand(r.note.OldID))
}

// find gathers the current facts, and finds the old and the new member in them.
func (r *replacement) find(ctx context.Context) (cluster.Facts, error) {
	facts, err := r.gather(ctx)
	if err != nil {
		return facts, err
	}
	if err := voterWithQuorum(facts); err != nil {
		return facts, err
	}
	if r.note.OldID == "" {
		if err := r.begin(ctx, facts); err != nil {
			return facts, err
		}
	}
	r.place(facts)
	return facts, nil
}

// place finds the old member by its ID, and the new one by its peer URL.
func (r *replacement) place(facts cluster.Facts) {
	r.old, r.new = nil, nil
	for i, m := range facts.Members {
		switch {
		case !m.Listed:
		case m.IDHex == r.note.OldID:
			r.old = &facts.Members[i]
		case cluster.SharesURL(m.PeerURLs, r.request.PeerURLs):
			r.new = &facts.Members[i]
		}
	}
}

// begin finds the old member: from the note of a replacement in progress, or else by its name, ID
// or URL.
func (r *replacement) begin(ctx context.Context, facts cluster.Facts) error {
	begun, err := r.begun(ctx, facts)
	switch {
	case err != nil:
		return err
	case begun != nil && (begun.Name != r.request.Name || !sameURLs(begun.PeerURLs, r.request.PeerURLs)):
		return hint.With(fmt.Errorf("%w: %s is already being replaced by %s at %s", ErrRefused,
			r.request.Old, begun.Name, strings.Join(begun.PeerURLs, ",")), "%s", begun.nextSteps())
	case begun != nil:
		r.note, r.noted = *begun, true
		return nil
	}
	old, err := cluster.Resolve(facts.Listed(), r.request.Old)
	switch {
	case errors.Is(err, cluster.ErrNoMember):
		return r.withoutOld(facts, err)
	case err != nil:
		return err
	}
	if err := r.unclaimed(facts, old); err != nil {
		return err
	}
	r.note = note{Old: r.request.Old, OldID: old.IDHex, OldName: old.Name, Name: r.request.Name, PeerURLs: r.request.PeerURLs}
	return nil
}

// withoutOld continues without an old member in two cases: an earlier run finished the
// replacement, or an earlier run removed the old member but could not write a note.
func (r *replacement) withoutOld(facts cluster.Facts, missing error) error {
	r.place(facts)
	switch {
	case r.done():
		return nil
	case slices.ContainsFunc(verdict.CorruptGone(facts), func(id uint64) bool { return sameID(output.ID(id), r.request.Old) }):
		r.note = note{Old: r.request.Old, OldID: r.request.Old, Name: r.request.Name, PeerURLs: r.request.PeerURLs}
		return nil
	}
	return missing
}

// done reports whether an earlier run finished the replacement.
func (r *replacement) done() bool {
	return r.old == nil && r.new != nil && !r.new.Learner && r.new.Name == r.request.Name
}

// unclaimed returns ErrRefused if the new peer URLs belong to a third member. Otherwise that
// member would count as the new one, and the cluster would lose a member.
func (r *replacement) unclaimed(facts cluster.Facts, old cluster.Member) error {
	for _, m := range facts.Members {
		if !m.Listed || m.ID == old.ID || !cluster.SharesURL(m.PeerURLs, r.request.PeerURLs) {
			continue
		}
		if !m.Learner || (m.Name != "" && m.Name != r.request.Name) {
			return hint.With(fmt.Errorf("%w: peer URL %s belongs to member %s", ErrRefused, strings.Join(r.request.PeerURLs, ","), m.Named()),
				"pass the peer URL of the new member with --peer-urls")
		}
	}
	return nil
}

// planned returns the remaining steps, and the error that would refuse one of them.
func (r *replacement) planned(facts cluster.Facts) ([]Action, error) {
	plan := []Action{}
	if r.old == nil && r.new != nil && !r.new.Learner && !r.new.Life().Alive {
		return plan, hint.With(fmt.Errorf("%w: %s has already replaced %s, but is not alive: %s", verdict.ErrUnhealthy, r.new.Named(), r.request.Old, r.new.Life().Evidence),
			"start it, or replace it:%s", replaceSteps(facts, *r.new))
	}
	if r.note.OldID == "" && r.done() {
		return append(plan, Action{Action: actionSkip, Member: r.new.Label(), MemberIDHex: r.new.IDHex, Detail: "already has a vote, and the cluster has no member " + r.request.Old}), nil
	}
	first := r.removesOldFirst()
	if first {
		c, _ := GuardRemove(facts, r.old.ID)
		plan = append(plan, r.leaving(facts, whyRemovedFirst(*r.old)+"; "+c.String())...)
	}
	if r.new == nil {
		plan = append(plan, Action{
			Action: actionAdd, Member: r.request.Name,
			Detail: "as a learner at " + strings.Join(r.request.PeerURLs, ",") + ": it has no vote, so quorum does not change",
		})
	}
	if r.new == nil || r.new.Learner {
		plan = append(plan, Action{Action: actionPromote, Member: r.request.Name, Detail: "after it has started and caught up"})
	}
	if r.old != nil && !first {
		plan = append(plan, r.leaving(facts, "stays until the new member has a vote")...)
	}
	return plan, r.checkSteps(facts, plan)
}

// leaving returns the steps that remove the old member.
func (r *replacement) leaving(facts cluster.Facts, why string) []Action {
	var plan []Action
	if r.old.Life().Alive && r.old.ID == cluster.LeaderID(facts.Members) {
		plan = append(plan, Action{Action: actionMove, Member: r.old.Label(), MemberIDHex: r.old.IDHex, Detail: "the leader moves leadership to another member before it is removed"})
	}
	return append(plan, Action{Action: actionRemove, Member: r.old.Label(), MemberIDHex: r.old.IDHex, Detail: why})
}

// checkSteps returns an error if a step of the plan would fail: the cluster needs quorum after every
// change, a successor for a leader, and room for a learner.
func (r *replacement) checkSteps(facts cluster.Facts, plan []Action) error {
	if r.old != nil && !r.old.Life().Alive && cluster.MayLive(facts, *r.old) {
		return hint.With(fmt.Errorf("%w: this host cannot see %s, which may be alive: %s", ErrRefused, r.old.Named(), r.old.Life().Evidence),
			"run this command on a host that can reach the advertised URLs of the members, or map these URLs to other addresses with --resolve; if the member is certainly dead, use --force")
	}
	if err := r.checkLoopback(facts); err != nil {
		return err
	}
	voting, promoted := cluster.VotingOf(facts.Members), false
	for _, a := range plan {
		before := voting
		switch a.Action {
		case actionRemove:
			voting = voting.Without(r.old.Life())
		case actionPromote:
			voting, promoted = voting.With(true), true // the step waits until the new member is alive
		case actionAdd:
			left := facts.Members
			if plan[0].Action == actionRemove { // the old member is removed first
				left = slices.DeleteFunc(slices.Clone(left), func(m cluster.Member) bool { return m.ID == r.old.ID })
			}
			if err := cmp.Or(roomForLearner(left), roomForMember(cluster.Facts{Members: left})); err != nil {
				return err
			}
		case actionMove:
			if !promoted && len(successors(facts, r.old.ID)) == 0 { // after the promotion, the new member can lead
				return hint.With(fmt.Errorf("%w: %w: no other voter is alive", ErrRefused, ErrNoSuccessor), "%s", cluster.AliveFirst(facts))
			}
		}
		if voting != before {
			c := Change{before, voting}
			if err := c.guard(facts, strings.TrimSpace(a.Action+" "+a.Member), cluster.AliveFirst(facts)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkLoopback returns an error if this host could not finish the replacement, because members advertise only loopback.
func (r *replacement) checkLoopback(facts cluster.Facts) error {
	if r.old == nil || !r.old.Life().Alive {
		return nil
	}
	moveLeader := hint.Command("etcdkit", "move-leader", "--to-any")
	if r.old.LoopbackOnly {
		if r.old.ID != cluster.LeaderID(facts.Members) {
			return nil
		}
		return hint.With(fmt.Errorf("%w: %s is the leader, and advertises only loopback", ErrRefused, r.old.Named()),
			"run this on its node, and then repeat the replacement here:%s", moveLeader)
	}
	isHiddenByOld := func(m cluster.Member) bool {
		return m.LoopbackOnly && cluster.SharesURL(m.ClientURLs, r.old.ClientURLs)
	}
	if r.removesOldFirst() && slices.ContainsFunc(facts.Members, isHiddenByOld) {
		return hint.With(fmt.Errorf("%w: the other members advertise only loopback, so this host loses them when %s is removed", ErrRefused, r.old.Named()),
			"run this command on the node of another member")
	}
	return nil
}

// whyRemovedFirst returns the reason for which the old member is removed first.
func whyRemovedFirst(old cluster.Member) string {
	if life := old.Life(); !life.Alive {
		return "it is not alive: " + life.Evidence
	}
	return "the new member takes its peer URL"
}

// step runs one step of the plan, if the current state still needs it.
func (r *replacement) step(ctx context.Context, facts cluster.Facts, action string) error {
	switch action {
	case actionMove:
		if r.old == nil || r.old.ID != cluster.LeaderID(facts.Members) {
			return nil
		}
		return r.runStep(action, r.old.Label(), func() (string, error) {
			to, err := MoveLeader(ctx, r.tools, facts, r.old.ID)
			return "to " + to.Label(), err
		})
	case actionRemove:
		if r.old == nil {
			return nil
		}
		return r.runStep(action, r.old.Label(), func() (string, error) { return r.remove(ctx, facts) })
	case actionAdd:
		if r.new != nil {
			return nil
		}
		r.ids[r.request.Name] = "" // the old member may have had the name
		return r.runStep(action, r.request.Name, func() (string, error) { return r.add(ctx, facts) })
	default:
		if r.new != nil {
			r.ids[r.request.Name] = r.new.IDHex
		}
		return r.runStep(action, r.request.Name, func() (string, error) { return r.promote(ctx, facts) })
	}
}

// promote waits until the user has started the new member and it has caught up, then promotes it.
func (r *replacement) promote(ctx context.Context, facts cluster.Facts) (string, error) {
	if r.new == nil {
		return "", fmt.Errorf("%w at %s", cluster.ErrNoMember, strings.Join(r.request.PeerURLs, ","))
	}
	if r.request.JoinTakesLock && r.new.Learner && !r.new.Life().Alive {
		if err := r.releaseLock(ctx); err != nil {
			return "", err
		}
	}
	if len(r.new.ClientURLs) == 0 && r.request.Added != nil {
		r.request.Added(StartCommand(r.request.Name, r.request.PeerURLs, facts.Members))
	}
	if r.lock == nil {
		if err := r.awaitJoin(ctx, r.new.ID); err != nil {
			return "", err
		}
	}
	err := Promote(ctx, r.tools, r.endpoints, r.new.ID, PromoteOptions{Deadline: r.request.Deadline, Progress: r.request.Progress})
	if gone := verdict.CorruptGone(facts); len(gone) > 0 {
		return "has a vote" + corruptAlarmNote(facts, gone[0]), err
	}
	return "has a vote", err
}

func (r *replacement) remove(ctx context.Context, facts cluster.Facts) (string, error) {
	c, err := GuardRemove(facts, r.old.ID)
	if err != nil && !r.request.Force {
		return "", err
	}
	err = r.change(ctx, facts, func(ctx context.Context, client Operator) error {
		_, err := client.MemberRemove(ctx, r.old.ID)
		if etcd.Is(err, rpctypes.ErrMemberNotFound) {
			return nil
		}
		return err
	})
	return c.After.String() + corruptAlarmNote(facts, r.old.ID), err
}

func (r *replacement) add(ctx context.Context, facts cluster.Facts) (string, error) {
	id := uint64(0)
	err := r.change(ctx, facts, func(ctx context.Context, client Operator) error {
		resp, err := client.MemberAddAsLearner(ctx, r.request.PeerURLs)
		if err == nil {
			id = resp.Member.ID
			r.ids[r.request.Name] = output.ID(id)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return "learner " + output.ID(id), nil
}

// change runs a change through a member that stays, or through the old member if that is the only
// voter. It continues after a signal.
func (r *replacement) change(ctx context.Context, facts cluster.Facts, fn func(context.Context, Operator) error) error {
	if r.old != nil {
		stay := facts
		stay.Members = slices.DeleteFunc(slices.Clone(facts.Members), func(m cluster.Member) bool { return m.ID == r.old.ID })
		if _, err := voter(stay); err == nil {
			facts = stay
		}
	}
	client, err := r.openVoter(ctx, facts)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	return Patiently(context.WithoutCancel(ctx), func(ctx context.Context) error { return fn(ctx, client) })
}
