package ctl

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/peers"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

func newMemberCmd(t *tree) *cobra.Command {
	group := t.group("member <subcommand>", "List, add, promote, update and remove members", groupMaintenance,
		newMemberAddCmd(t), newMemberRemoveCmd(t), newMemberUpdateCmd(t), newMemberListCmd(t), newMemberPromoteCmd(t))
	if t.added.Member != nil {
		group.Short = "List, add, promote, update, remove and replace members"
	}
	return t.withNative(group, t.added.Member)
}

// A memberCommand changes one member.
type memberCommand struct {
	ready func() error // checks the flags
	// accept returns an error if the command does not apply to the member, if set. Natively only.
	accept func(m cluster.Member) error
	// guard refuses a change that would cost quorum. Natively only.
	guard func(facts cluster.Facts, id uint64) (maintain.Change, error)
	// confirm asks before the change, if set. Natively only.
	confirm func(m cluster.Member) error
	dry     bool                                                 // only show the effect on the quorum
	before  func(context.Context, cluster.Facts, cluster.Member) // prepares the change; it may be nil
	do      func(ctx context.Context, c *clientv3.Client, id uint64) (result, error)
	after   func(context.Context, cluster.Member) // says what remains to be done; it may be nil
}

func (t *tree) runMember(ctx context.Context, args []string, m memberCommand) error {
	if len(args) != 1 {
		return badArgs("member ID is not provided")
	}
	if !t.upstream() {
		return t.runNativeMember(ctx, args[0], m)
	}
	id, err := strconv.ParseUint(args[0], 16, 64)
	if err != nil {
		return badArgs("bad member ID arg (%w), expecting ID in Hex", err)
	}
	if m.ready != nil {
		if err := m.ready(); err != nil {
			return err
		}
	}
	return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
		return t.printed(m.do(ctx, client, id))
	})
}

// runNativeMember queries all members first, to find the member, the effect on the
// quorum, and the endpoint for the request.
func (t *tree) runNativeMember(ctx context.Context, arg string, m memberCommand) error {
	if m.ready != nil {
		if err := m.ready(); err != nil {
			return err
		}
	}
	facts, err := t.facts(ctx)
	if err != nil {
		return err
	}
	if err := maintain.MembersKnown(facts); err != nil {
		return app.Judged(err)
	}
	member, err := cluster.Resolve(facts.Listed(), arg)
	if err != nil {
		return app.Judged(err)
	}
	if m.accept != nil {
		if err := m.accept(member); err != nil {
			return err
		}
	}
	if m.guard != nil {
		change, err := m.guard(facts, member.ID)
		if m.dry && (err == nil || t.Global.Force) {
			return t.print(plannedRemoval(facts, member, change))
		}
		if err := t.allow(change, err); err != nil {
			return err
		}
		if m.confirm != nil {
			if err := m.confirm(member); err != nil {
				return err
			}
		}
	}
	if m.before != nil {
		m.before(ctx, facts, member)
	}
	err = t.changeMembers(ctx, facts, member.ID, func(ctx context.Context, client *clientv3.Client) error {
		return t.printed(m.do(ctx, client, member.ID))
	})
	if err == nil && m.after != nil {
		m.after(ctx, member)
	}
	return err
}

// pastLearner runs a command that a learner refuses. If that is the member of this node, it runs the command again with the voters.
func (t *tree) pastLearner(run func(context.Context, []string) error) func(*cobra.Command, []string) error {
	return t.run(func(ctx context.Context, args []string) error {
		err := run(ctx, args)
		if t.upstream() || !etcd.RefusedByLearner(err) {
			return err
		}
		voters := peers.Endpoints(ctx, t.App)
		if len(voters) == 0 {
			return err
		}
		t.Note("the etcd of this node is a learner; asking the voters")
		t.Redirect(voters)
		return run(ctx, args)
	})
}

// printed prints the result of a request that succeeded.
func (t *tree) printed(r result, err error) error {
	if err != nil {
		return err
	}
	return t.print(r)
}

// allow refuses a change that would lose the quorum, unless --force is set. Otherwise
// it prints the effect on the quorum.
func (t *tree) allow(change maintain.Change, err error) error {
	if err != nil && t.Global.Force {
		t.Warn("%v: continuing because of --force", err)
		return nil
	}
	if err != nil {
		return app.Judged(err)
	}
	t.noteQuorum(change)
	return nil
}

// noteQuorum prints the effect of a change on the quorum.
func (t *tree) noteQuorum(change maintain.Change) {
	switch {
	case change.Before != change.After:
		t.Note("%s", change)
	case change.Before.Serves(): // else this host has not seen enough voters
		t.Note("before and after: %s", change.Before)
	}
}

// changeMembers sends a change to a live voter, preferably one that stays. It retries
// while recently started servers report an unhealthy cluster.
func (t *tree) changeMembers(ctx context.Context, facts cluster.Facts, leaving uint64, change func(context.Context, *clientv3.Client) error) error {
	c, err := t.connection()
	if err != nil {
		return err
	}
	if m, ok := facts.Speaker(leaving); ok {
		c = c.At(m.Endpoint)
	}
	client, err := t.dial(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	return maintain.Patiently(ctx, func(ctx context.Context) error { return change(ctx, client) })
}

// facts returns the members and whether they are alive. If the member list is
// missing, the error contains the cause.
func (t *tree) facts(ctx context.Context) (cluster.Facts, error) {
	access, endpoints, err := t.Access(ctx, nil)
	if err != nil {
		return cluster.Facts{}, err
	}
	access.Handshake = nil
	facts, err := ask.Gather(ctx, access, endpoints, cluster.Options{Timeout: t.Global.CommandTimeout, Reads: 1})
	if err != nil || len(facts.Listed()) > 0 {
		return facts, app.Judged(err)
	}
	c, err := t.connection()
	if err != nil {
		return facts, err
	}
	_, err = t.ListMembers(ctx, c)
	return facts, err
}

// memberResult is the answer to a change of membership.
func (t *tree) memberResult(r result, header *pb.ResponseHeader, member *pb.Member, members []*pb.Member) result {
	r.hexJSON = hexMembers{header, member, members}
	if !t.upstream() {
		r.table = t.memberListResult(&pb.MemberListResponse{Header: header, Members: members}).table
	}
	return r
}

// peerURLs parses a flag. Natively, it removes trailing slashes, which etcd refuses.
func (t *tree) peerURLs(text string) []string {
	if t.upstream() {
		return splitURLs(text)
	}
	return cluster.CleanURLs(splitURLs(text))
}

func splitURLs(text string) []string { return strings.Split(text, ",") }
