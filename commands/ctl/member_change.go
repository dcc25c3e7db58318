package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

func newMemberRemoveCmd(t *tree) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgMember),
		Use:         "remove <memberID>", Short: "Remove a member",
		Long: t.details(`Removes a member, selected by its ID, name, or peer or client URL. If you remove
a member that is alive, the cluster may tolerate fewer failures. The command
refuses if the cluster would lose its quorum. A removed member cannot rejoin
with its data, so the command asks before it removes a voter that is alive.
Without a terminal, it then requires --yes. A leader first hands over its
leadership; if that fails, the command warns and continues.

  etcdkit member remove m3

Exit codes: 0 removed; 1 failed; 2 wrong usage; 4 no endpoint lists the members;
5 not confirmed, or refused: the quorum is or would be lost (--force overrides).`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			return t.runMember(ctx, args, memberCommand{
				guard: maintain.GuardRemove, confirm: t.confirmRemoval, dry: dryRun,
				before: t.handOver, do: t.removeMember, after: t.noteRestOfRemoval,
			})
		}),
	}
	t.bindMemberDryRun(cmd, &dryRun)
	return t.offer(cmd, output.Protobuf)
}

// bindMemberDryRun defines --dry-run, which etcdctl does not have.
func (t *tree) bindMemberDryRun(cmd *cobra.Command, dryRun *bool) {
	if !t.upstream() {
		cmd.Flags().BoolVar(dryRun, "dry-run", false, "show the effect on the quorum and change nothing")
	}
}

// confirmRemoval asks before a voter is removed that is alive.
func (t *tree) confirmRemoval(m cluster.Member) error {
	if m.Learner || !m.Life().Alive {
		return nil
	}
	return t.Confirm(fmt.Sprintf("remove %s, which is alive, and can only return as a new, empty member?", m.Named()))
}

// isLivingLeader reports whether a member has a leadership to hand over.
func isLivingLeader(facts cluster.Facts, m cluster.Member) bool {
	return m.Life().Alive && m.ID == cluster.LeaderID(facts.Members)
}

// handOver moves the leadership away from a member that is about to be removed, which spares the cluster an election timeout.
func (t *tree) handOver(ctx context.Context, facts cluster.Facts, m cluster.Member) {
	if wasAsked := !t.Global.Yes && m.Life().Alive; wasAsked { // the leader may have changed meanwhile
		if now, err := t.facts(ctx); err == nil {
			facts = now
		}
	}
	if !isLivingLeader(facts, m) {
		return
	}
	var to cluster.Member
	tools, _, err := t.Tools(ctx, nil)
	if err == nil {
		to, err = maintain.MoveLeader(ctx, tools, facts, m.ID)
	}
	if err != nil {
		t.Warn("%s could not hand over its leadership, so writes stop until a new leader is elected: %v", m.Label(), err)
		return
	}
	t.Note("moved the leadership from %s to %s", m.Label(), to.Label())
}

// noteRestOfRemoval says what a kubeadm node still runs after its member was removed.
func (t *tree) noteRestOfRemoval(ctx context.Context, m cluster.Member) {
	if steps := t.OwnNode(ctx).ToRetire(output.Printable(m.Label())); steps != nil && m.Life().Alive {
		t.Note("the kubelet of that node keeps starting etcd, which now ends at once, and its API server no longer works\n%s", steps)
	}
}

// plannedRemoval is the result of a dry run of member remove.
func plannedRemoval(facts cluster.Facts, m cluster.Member, c maintain.Change) result {
	action := maintain.Action{Action: "remove", Member: m.Label(), MemberIDHex: m.IDHex}
	if isLivingLeader(facts, m) {
		action.Detail = "it is the leader, and first hands over its leadership"
	}
	return plannedChange(action, "remove "+m.Named(), c)
}

// plannedChange is the result of a dry run with one action, which step describes for people.
func plannedChange(action maintain.Action, step string, c maintain.Change) result {
	text := []string{"plan:", "  1. " + step}
	if action.Detail != "" {
		text = append(text, "     "+action.Detail)
		action.Detail += "; "
	}
	action.Detail += c.String()
	type plan struct {
		Plan []maintain.Action `json:"plan"`
	}
	return result{
		native: plan{[]maintain.Action{action}},
		simple: lines(append(text, "     before: "+c.Before.String(), "     after:  "+c.After.String())...),
	}
}

func (t *tree) removeMember(ctx context.Context, c *clientv3.Client, id uint64) (result, error) {
	resp, err := c.MemberRemove(ctx, id)
	if err != nil {
		return result{}, err
	}
	r := (*pb.MemberRemoveResponse)(resp)
	return t.memberResult(result{json: r, proto: r, routine: true, simple: t.memberChangedLine(id, "removed from", r.GetHeader())}, r.GetHeader(), nil, r.GetMembers()), nil
}

func newMemberUpdateCmd(t *tree) *cobra.Command {
	var peerURLs string
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgMember),
		Use:         "update <memberID> [options]", Short: "Change the peer URLs of a member",
		Long: t.details(`Changes the peer URLs of a member, selected by its ID, name, or peer or client
URL. The other members use these URLs to connect to it, so it must listen there.
If all URLs are new and the cluster has no quorum without this member, the
command refuses. Then give the old and the new URL, restart the member with the
new one, and remove the old one afterwards.

  etcdkit member update m2 --peer-urls https://10.0.0.12:2380

Exit codes: 0 updated; 1 failed; 2 wrong usage; 5 refused: the quorum is or
could be lost (--force overrides).`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			ready := func() error { return t.checkPeerURLs(peerURLs) }
			return t.runMember(ctx, args, memberCommand{
				ready: ready,
				guard: func(facts cluster.Facts, id uint64) (maintain.Change, error) {
					return maintain.GuardUpdate(facts, id, t.peerURLs(peerURLs))
				},
				do: func(ctx context.Context, c *clientv3.Client, id uint64) (result, error) {
					return t.updateMember(ctx, c, id, t.peerURLs(peerURLs))
				},
			})
		}),
	}
	cmd.Flags().StringVar(&peerURLs, "peer-urls", "", "new peer URLs of the member, separated by commas")
	return t.offer(cmd, output.Protobuf)
}

func (t *tree) updateMember(ctx context.Context, c *clientv3.Client, id uint64, peerURLs []string) (result, error) {
	resp, err := c.MemberUpdate(ctx, id, peerURLs)
	if err != nil {
		return result{}, err
	}
	r := (*pb.MemberUpdateResponse)(resp)
	return t.memberResult(result{json: r, proto: r, routine: true, simple: t.memberChangedLine(id, "updated in", r.GetHeader())}, r.GetHeader(), nil, r.GetMembers()), nil
}

type promoteOptions struct {
	wait     bool
	deadline time.Duration
}

func newMemberPromoteCmd(t *tree) *cobra.Command {
	var opts promoteOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgLearner),
		Use:         "promote <memberID>", Short: "Give a learner a vote",
		Long: t.details(`Gives a learner a vote. Select it by its ID, name, or peer or client URL. The
cluster refuses a learner that has not caught up with the leader; --wait waits
until it has. The vote counts immediately, so the command refuses a learner that
is not alive. A learner is alive if it follows the leader and applies new
entries.

  etcdkit member promote m4 --wait

Exit codes: 0 promoted; 1 failed, or with --wait not ready by --deadline; 2
wrong usage; 5 refused: the quorum is or would be lost, or the learner is not
alive (--force overrides).`),
		RunE: t.pastLearner(func(ctx context.Context, args []string) error {
			if opts.wait {
				return t.promoteWhenReady(ctx, args, opts)
			}
			return t.runMember(ctx, args, memberCommand{accept: ensureLearner, guard: maintain.GuardPromote, do: t.promoteMember})
		}),
	}
	if !t.upstream() {
		cmd.Flags().BoolVar(&opts.wait, "wait", false, "wait until the learner has started and caught up")
		cmd.Flags().DurationVar(&opts.deadline, "deadline", maintain.DefaultPromoteDeadline, "maximum time that --wait waits")
	}
	return t.offer(cmd, output.Protobuf)
}

// ensureLearner returns an error for a voter, which etcd would refuse to promote.
func ensureLearner(m cluster.Member) error {
	if m.Learner {
		return nil
	}
	return hint.With(fmt.Errorf("%s is already a voter: can only promote a learner member", m.Named()),
		"if you meant another member, find the learner:%s", hint.Command("etcdkit", "member", "list"))
}

func (t *tree) promoteMember(ctx context.Context, c *clientv3.Client, id uint64) (result, error) {
	resp, err := c.MemberPromote(ctx, id)
	if !t.upstream() && errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		return result{}, hint.With(err, "start etcd on the learner; this command promotes it as soon as it has caught up:%s",
			hint.Command("etcdkit", "member", "promote", output.ID(id), "--wait"))
	}
	if err != nil {
		return result{}, err
	}
	r := (*pb.MemberPromoteResponse)(resp)
	return t.memberResult(result{json: r, proto: r, routine: true, simple: t.memberChangedLine(id, "promoted in", r.GetHeader())}, r.GetHeader(), nil, r.GetMembers()), nil
}

// promoteWhenReady waits for the learner, prints its progress, and promotes it.
func (t *tree) promoteWhenReady(ctx context.Context, args []string, opts promoteOptions) error {
	if len(args) != 1 {
		return badArgs("member ID is not provided")
	}
	tools, endpoints, err := t.Tools(ctx, nil)
	if err != nil {
		return err
	}
	facts, err := t.facts(ctx)
	if err != nil {
		return err
	}
	if err := maintain.MembersKnown(facts); err != nil {
		return app.Judged(err)
	}
	member, left, err := t.awaitName(ctx, facts.Listed(), args[0], cmp.Or(max(0, opts.deadline), maintain.DefaultPromoteDeadline))
	if err != nil {
		return app.Judged(err)
	}
	err = maintain.Promote(ctx, tools, endpoints, member.ID, maintain.PromoteOptions{Deadline: left, Progress: app.TellPromotion(func(text string) { t.Note("%s", text) })})
	if err != nil {
		return app.Judged(err)
	}
	if !member.Learner {
		t.Note("%s was already a voter", member.Named())
	} else if now, err := t.facts(ctx); err == nil { // the wait may have been long
		before := cluster.VotingOf(slices.DeleteFunc(now.Members, func(m cluster.Member) bool { return m.ID == member.ID }))
		t.noteQuorum(maintain.Change{Before: before, After: before.With(true)})
	}
	return t.changeMembers(ctx, facts, 0, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		r := (*pb.MemberListResponse)(resp)
		return t.print(t.memberResult(result{json: r, proto: r, routine: true, simple: t.memberChangedLine(member.ID, "promoted in", r.GetHeader())}, r.GetHeader(), nil, r.GetMembers()))
	})
}

// awaitName returns the member that arg identifies, and what is left of limit. A learner has no name before its first start.
// It is not selected until then, because it may be another one than the user means.
func (t *tree) awaitName(ctx context.Context, members []cluster.Member, arg string, limit time.Duration) (_ cluster.Member, left time.Duration, _ error) {
	deadline := time.Now().Add(limit)
	for left = limit; ; left = time.Until(deadline) {
		member, err := cluster.Resolve(members, arg)
		i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Learner && m.Name == "" })
		switch {
		case !errors.Is(err, cluster.ErrNoMember), i < 0, arg == "", strings.Contains(arg, "://"): // a URL is no name
			return member, max(left, time.Millisecond), err
		case left <= 0:
			return member, 0, hint.With(fmt.Errorf("promote %s: not ready within %s: no member with this name has been started", arg, output.Duration(limit)),
				"start etcd on the learner at %s, and check its --name", strings.Join(members[i].PeerURLs, ","))
		case left == limit:
			t.Note("no member is called %s yet; waiting for the new member to start", arg)
		}
		if err := sleep.For(ctx, min(left, time.Second)); err != nil {
			return member, 0, err
		}
		if facts, err := t.facts(ctx); err == nil && len(facts.Listed()) > 0 { // else the cluster may answer the next time
			members = facts.Listed()
		}
	}
}

// memberChangedLine is the sentence about a member that was changed.
func (t *tree) memberChangedLine(id uint64, how string, header *pb.ResponseHeader) func(w io.Writer) {
	return lines(fmt.Sprintf("Member %s %s cluster %s", t.shownID("%16x", id), how, t.shownID("%16x", header.GetClusterId())))
}
