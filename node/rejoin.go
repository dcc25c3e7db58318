package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// existing is the --initial-cluster-state with which etcd never starts a new cluster.
const existing = "existing"

// joining is a rejoin in progress.
type joining struct {
	*Machine
	job    *Job
	plan   *Plan
	lock   *maintenanceLock
	voters etcd.Config // the other voters that serve
	// isPromoted means that an earlier run has made all changes in the cluster.
	isPromoted bool
}

// PlanRejoin plans to replace this node's member by a new one in the cluster that its peers run.
func (m *Machine) PlanRejoin(ctx context.Context, job *Job) (*Plan, error) {
	p := &Plan{Job: job}
	j := &joining{Machine: m, job: job, plan: p, lock: m.maintenanceLock(p, "node rejoin")}
	p.release = j.lock.release
	err := p.require(ctx,
		m.refuseForcedCluster,
		m.hasUsableCertificates,
		m.canStop,
		m.kubeletRuns,
		j.check, // from here on, j knows the cluster
		j.reachesOwnPeerPort,
		j.canHoldCluster,
		j.canReadCluster,
		m.sharesKeys(func(context.Context) []string { return j.voters.Endpoints }),
	)
	if err != nil {
		return nil, err
	}
	// The data directory becomes empty only when the settings can no longer start a new cluster from it.
	p.Steps = slices.Concat([]Step{
		{distro.AwaitLearner, "wait until no other node is joining, and take the maintenance lock", j.awaitTurn},
	}, m.stopAPIServerSteps(), []Step{
		{distro.StopEtcd, "stop etcd", j.stopMember},
		{distro.RemoveMember, "remove the old member, if the cluster has it", j.until(j.remove)},
		{distro.AddLearner, "add this node as a learner", j.until(j.add)},
		{distro.Configure, "set --" + distro.FlagCluster + " and --" + distro.FlagClusterState + "=existing", j.setFlags},
		{distro.SetAside, "set the old data aside", func(context.Context) error { return m.setAside(job) }},
		{distro.StartEtcd, "start etcd", func(ctx context.Context) error { return m.startEtcd(ctx, job.ClusterID) }},
		{distro.Promote, "promote the learner when it has caught up", j.becomeVoter},
	}, m.apiServerSteps(p))
	return p, nil
}

// becomeVoter keeps the lock until the new member serves, because the next rejoin counts on its vote.
func (j *joining) becomeVoter(ctx context.Context) (err error) {
	if j.isPromoted {
		err = j.awaitPossibleQuorum(ctx, j.plan)
	} else if err = j.until(j.promote)(ctx); err == nil {
		err = j.awaitQuorum(ctx)
	}
	if err != nil {
		return err
	}
	j.lock.release(ctx)
	never := func([]Peer) bool { return false } // the cluster counts on this member
	return j.lookAfterStart(ctx, j.plan, j.files().KnownPeers(ctx, j.job.Peers), never)
}

// until returns a step that calls change with the current members, under the lock, until it succeeds. etcd refuses
// changes for some seconds after a member has connected.
func (j *joining) until(change func(context.Context, []Peer) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return j.await(ctx, func(ctx context.Context) error {
			now, err := listMembers(ctx, j.voters)
			if err != nil {
				return err
			}
			if err := j.refuseChangedCluster(now.Cluster); err != nil {
				return err
			}
			if err := j.lock.hold(ctx); err != nil {
				return err
			}
			return change(ctx, now.Members)
		})
	}
}

func (j *joining) refuseChangedCluster(id uint64) error {
	if id == j.job.ClusterID {
		return nil
	}
	err := refuse("this node began to join cluster %s, but its peers now answer for %s", output.ID(j.job.ClusterID), output.ID(id))
	if !j.job.hasChanged() {
		return err
	}
	return beginAnew(err)
}

func beginAnew(err error) error {
	return hint.With(deadEnd{err}, "start over:\n%s\n%s", hint.Indent+AbandonCommand, hint.Indent+distro.RejoinCommand)
}

var errOtherLearner = errors.New("is still a learner")

// noOtherLearner returns an error while another node joins, because etcd accepts one learner at a time.
func (j *joining) noOtherLearner(members []Peer) error {
	for _, p := range j.others(members) {
		if p.Learner && p.ID != j.job.OldMemberID {
			return hint.With(fmt.Errorf("%s %w", p.Name, errOtherLearner),
				"finish the rejoin on that node, or remove its member on a node that runs:%s", hint.Command("etcdkit", "member", "remove", output.ID(p.ID)))
		}
	}
	return nil
}

func (j *joining) remove(ctx context.Context, members []Peer) error {
	if !slices.ContainsFunc(members, func(p Peer) bool { return p.ID == j.job.OldMemberID }) {
		return nil
	}
	return withClient(ctx, j.voters, func(client *clientv3.Client) error {
		_, err := client.MemberRemove(ctx, j.job.OldMemberID)
		return err
	})
}

// own returns the member at the address of this node, or the zero Peer.
func (m *Machine) own(members []Peer) Peer {
	if i := slices.IndexFunc(members, func(p Peer) bool { return m.owns(p.PeerURLs) }); i >= 0 {
		return members[i]
	}
	return Peer{}
}

func (j *joining) add(ctx context.Context, members []Peer) error {
	if j.own(members).ID != 0 {
		return nil
	}
	if err := j.noOtherLearner(members); err != nil {
		return err
	}
	return withClient(ctx, j.voters, func(client *clientv3.Client) error {
		_, err := client.MemberAddAsLearner(ctx, j.PeerURLs)
		return err
	})
}

func (j *joining) setFlags(ctx context.Context) error {
	if j.isPromoted {
		return nil
	}
	var flags map[string]string
	read := j.until(func(_ context.Context, members []Peer) error {
		flags = j.flagsToJoin(members)
		return j.refuseRemoved(members)
	})
	if err := read(ctx); err != nil {
		return err
	}
	return j.configure(j.job, flags)
}

func (j *joining) refuseRemoved(members []Peer) error {
	if j.own(members).ID == 0 {
		return beginAnew(refuse("somebody has removed the new member of this node"))
	}
	return nil
}

func (m *Machine) flagsToJoin(members []Peer) map[string]string {
	return map[string]string{distro.FlagCluster: m.initialCluster(members), distro.FlagClusterState: existing}
}

// initialCluster lists this node and the other members. etcd takes one name for one member, and
// recognizes the others by their URLs.
func (m *Machine) initialCluster(members []Peer) string {
	var entries, names []string
	for _, p := range append([]Peer{{Name: m.MemberName, PeerURLs: m.PeerURLs}}, m.others(members)...) {
		if slices.Contains(names, p.Name) {
			p.Name = output.ID(p.ID)
		}
		names = append(names, p.Name)
		for _, peerURL := range p.PeerURLs {
			entries = append(entries, p.Name+"="+peerURL)
		}
	}
	slices.Sort(entries)
	return strings.Join(entries, ",")
}

func (j *joining) promote(ctx context.Context, members []Peer) error {
	own := j.own(members)
	if !own.Learner {
		return j.refuseRemoved(members)
	}
	// A vote for a member that has crashed would cost a small cluster its quorum.
	if len(own.ClientURLs) == 0 || j.ask(ctx, own).Err != nil {
		return withLogs(j.Etcd, errors.New("the learner does not serve yet"))
	}
	return withClient(ctx, j.voters, func(client *clientv3.Client) error {
		_, err := client.MemberPromote(ctx, own.ID)
		if etcd.Is(err, rpctypes.ErrMemberLearnerNotReady) {
			return errors.New("the learner is catching up")
		}
		return err
	})
}
