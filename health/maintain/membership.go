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
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Membership is the part of *clientv3.Client that adds, removes and promotes members.
type Membership interface {
	MemberAddAsLearner(ctx context.Context, peerURLs []string) (*clientv3.MemberAddResponse, error)
	MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error)
	MemberPromote(ctx context.Context, id uint64) (*clientv3.MemberPromoteResponse, error)
}

// Change is the effect of a membership change on quorum.
type Change struct {
	Before cluster.Voting `json:"before"`
	After  cluster.Voting `json:"after"`
}

func (c Change) String() string {
	return "before: " + c.Before.String() + "; after: " + c.After.String()
}

// GuardAdd returns the effect of adding a member on quorum, and ErrRefused if the cluster would
// lose quorum. A learner changes nothing. A voter counts at once but is not alive until it
// starts, so a second voter stops a single-member cluster (etcd-io/etcd#11633).
func GuardAdd(facts cluster.Facts, learner bool) (Change, error) {
	c := Change{Before: cluster.VotingOf(facts.Members)}
	c.After = c.Before
	if !learner {
		c.After = c.Before.With(false)
	}
	what, next := "add the voter", "add it as a learner and promote it once it has caught up"
	if learner {
		what = "add the learner"
	}
	if !hasRoom(facts) { // etcd would refuse a learner, too
		next = cluster.AliveFirst(facts) + ", or remove them with member remove"
	}
	if err := c.guard(facts, what, next); err != nil {
		return c, err
	}
	return c, roomForMember(facts)
}

// GuardAddLearner is GuardAdd for a learner that is added by itself. That cannot cost the quorum, so the error only says
// that etcd would refuse it. If this host cannot see whether etcd would, there is no error.
func GuardAddLearner(facts cluster.Facts) (Change, error) {
	c, err := GuardAdd(facts, true)
	isDown := func(m cluster.Member) bool { return !m.Learner && !cluster.MayLive(facts, m) }
	if len(facts.Listed()) == 0 || (cluster.ReadsServed(facts) && !slices.ContainsFunc(facts.Listed(), isDown)) {
		return c, nil
	}
	return c, err
}

// GuardRemove returns the effect of removing the member on quorum, and ErrRefused if the cluster
// would lose quorum.
func GuardRemove(facts cluster.Facts, id uint64) (Change, error) {
	c := Change{Before: cluster.VotingOf(facts.Members)}
	c.After = c.Before
	m, err := listedMember(facts, id)
	if err != nil {
		return c, err
	}
	if m.Learner && cluster.ReadsServed(facts) { // it has no vote, so the voters that this host cannot see do not matter
		return c, nil
	}
	if !m.Learner {
		c.After = c.Before.Without(m.Life())
	}
	return c, c.guard(facts, "remove "+m.Named(), cluster.AliveFirst(facts))
}

// listedMember returns the member of the cluster that has an ID.
func listedMember(facts cluster.Facts, id uint64) (cluster.Member, error) {
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == id && m.Listed })
	if i < 0 {
		return cluster.Member{}, cmp.Or(MembersKnown(facts), fmt.Errorf("%w with the ID %s in the cluster", cluster.ErrNoMember, output.ID(id)))
	}
	return facts.Members[i], nil
}

// GuardPromote returns the effect of promoting the learner on quorum. The error is ErrRefused if
// the cluster would lose quorum, or if the learner is not alive, because its vote counts at once.
func GuardPromote(facts cluster.Facts, id uint64) (Change, error) {
	c := Change{Before: cluster.VotingOf(facts.Members)}
	c.After = c.Before
	m, err := listedMember(facts, id)
	if err != nil {
		return c, err
	}
	if !m.Learner {
		return c, nil // etcd returns an error for this
	}
	life := m.Life()
	c.After = c.Before.With(life.Alive)
	what := "promote " + m.Named()
	if err := c.guard(facts, what, cluster.AliveFirst(facts)); err != nil {
		return c, err
	}
	if !life.Alive {
		return c, hint.With(fmt.Errorf("%w: %s: %w: %s (%s)", ErrRefused, what, errNotAlive, life.Evidence, c),
			"start the learner; this command promotes it as soon as it has caught up:%s\n--force overrides this check", hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait"))
	}
	return c, nil
}

// GuardUpdate returns the effect of new peer URLs of a member on quorum. The other members
// connect to a voter at these URLs. If all of them are new, the voter counts as not alive, and
// the error is ErrRefused if the cluster would lose quorum without it.
func GuardUpdate(facts cluster.Facts, id uint64, peerURLs []string) (Change, error) {
	c := Change{Before: cluster.VotingOf(facts.Members)}
	c.After = c.Before
	m, err := listedMember(facts, id)
	if err != nil {
		return c, err
	}
	keeps := slices.ContainsFunc(peerURLs, func(u string) bool { return cluster.HasURL(m.PeerURLs, u) })
	if m.Learner || keeps || c.Before.Voters == 1 { // the only voter has no peers
		return c, nil
	}
	c.After = c.Before.Without(m.Life()).With(false)
	next := "keep the old URL until the member listens at the new one: --peer-urls " + strings.Join(append(slices.Clone(m.PeerURLs), peerURLs...), ",")
	return c, c.guard(facts, "replace all peer URLs of "+m.Named(), next)
}

// errNotAlive means that the change requires a member that is alive.
var errNotAlive = errors.New("the member is not alive")

// guard returns ErrRefused if the cluster has no quorum, or would lose it. what describes the
// change, next is the next step.
func (c Change) guard(facts cluster.Facts, what, next string) error {
	if err := MembersKnown(facts); err != nil {
		return err
	}
	switch {
	case !c.Before.Serves() && cluster.ReadsServed(facts):
		return hint.With(fmt.Errorf("%w: %s: this host cannot see enough voters (%s)", ErrRefused, what, c.Before),
			"%s; --force overrides this check", verdict.ElsewhereNext)
	case !c.Before.Serves():
		return noQuorum(facts, what+": ")
	case !c.After.Serves():
		return hint.With(fmt.Errorf("%w: %s: the cluster would lose quorum (%s)", ErrRefused, what, c), "%s; --force overrides this check", next)
	default:
		return nil
	}
}

// unhealthyRetry is the time for which a change is retried after the error "unhealthy cluster".
// A server returns it until its peers have been connected for 5 s.
const unhealthyRetry = 10 * time.Second

// Patiently runs a membership change, and retries it for 10 s while etcd returns "unhealthy
// cluster", which is normal for some seconds after a member starts.
func Patiently(ctx context.Context, change func(context.Context) error) error {
	deadline := time.Now().Add(unhealthyRetry)
	for {
		once, cancel := etcd.Bound(ctx, 2*cluster.DefaultTimeout)
		err := change(once)
		cancel()
		if !etcd.Is(err, rpctypes.ErrUnhealthy) || time.Now().After(deadline) {
			return err
		}
		if ended := sleep.For(ctx, gateInterval); ended != nil {
			return errors.Join(ended, err)
		}
	}
}

// InitialCluster returns the value of --initial-cluster for a member that was just added
// to members. etcd takes one name for one member, so members that share a name, or have
// none yet, appear under their IDs: etcd recognizes them by their peer URLs.
func InitialCluster(name string, peerURLs []string, members []cluster.Member) string {
	var initial []string
	names := map[string]int{name: 1}
	for _, m := range members {
		names[m.Name]++
	}
	for _, m := range members {
		if cluster.SharesURL(m.PeerURLs, peerURLs) {
			continue // the new one itself
		}
		label := m.Name
		if label == "" || names[label] > 1 {
			label = m.IDHex
		}
		for _, u := range m.PeerURLs {
			initial = append(initial, label+"="+u)
		}
	}
	for _, u := range peerURLs {
		initial = append(initial, name+"="+u)
	}
	return strings.Join(initial, ",")
}

// StartCommand returns the command that starts a member that was just added to members.
func StartCommand(name string, peerURLs []string, members []cluster.Member) string {
	return etcd.Start{Name: name, DataDir: name + ".etcd", InitialCluster: InitialCluster(name, peerURLs, members), PeerURLs: peerURLs}.String()
}
