package node

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Source is what a restore reads.
type Source struct {
	// Members and Contents are nil if it has not been read.
	Members  []mvccdb.Member
	Contents *Contents
	// Paths name what it reads. No advice may delete them. One that is no local path is ignored.
	Paths []string
	// IsOwnData means that the source is the data directory of this node.
	IsOwnData bool
	// WasReadBy, if set, reports whether an earlier job has restored the same data.
	WasReadBy func(*Job) bool
	// Write creates the data of the only member of a new cluster.
	Write func(context.Context, Target) (Written, error)
}

// Target describes the member that Source.Write creates.
type Target struct {
	DataDir, WALDir       string
	Name                  string
	PeerURLs              []string
	InitialCluster, Token string
	Owner                 *owner.IDs

	// These describe the data that the node has now. They are 0 if it has none.
	HighestRevision int64
	OldClusterID    uint64
	OldDatabase     string
}

// Written is the result of Source.Write.
type Written struct {
	ClusterID uint64
	Revision  int64
}

// PlanRestore plans to make this node a cluster of one member. If only other nodes are in the way, it
// returns the plan with the error.
func (m *Machine) PlanRestore(ctx context.Context, job *Job, source Source) (*Plan, error) {
	// With data, etcd ignores this flag. After a lost disk, it prevents a second cluster.
	flags := map[string]string{distro.FlagClusterState: existing}
	p := &Plan{Job: job}
	err := p.require(ctx,
		m.notRepeated(source),
		m.refuseForcedCluster,
		m.hasUsableCertificates,
		m.canSet(flags),
		m.canStop,
		m.kubeletRuns,
		m.belongsHere(source),
		m.canHold(source),
		m.canReadSource(source),
		m.warnOfCosts(source),
	)
	if err != nil {
		return nil, err
	}
	m.addPeers(ctx, job, p.membersToAsk(source))
	p.apiServers = m.apiServersWithoutEtcd(ctx, p, source)
	// The old data stays in place until the new data is complete.
	p.Steps = slices.Concat(m.stopSteps(), []Step{
		{distro.RestoreData, "restore the source as the only member of a new cluster", func(ctx context.Context) error { return m.restoreData(ctx, job, source) }},
		{distro.Configure, "set --" + distro.FlagClusterState + "=existing", func(context.Context) error { return m.configure(job, flags) }},
		{distro.SetAside, "set the old data aside", func(context.Context) error { return m.setAside(job) }},
		{distro.PlaceData, "move the restored data into place", func(context.Context) error { return m.placeData(job) }},
		{distro.StartEtcd, "start etcd", func(ctx context.Context) error { return m.startRestored(ctx, p) }},
	}, m.controllerSteps(p), m.apiServerSteps(p))
	p.Next = m.afterRestore(job, m.RejoinThroughThisNode())
	p.Next = slices.Insert(p.Next, len(p.Next)-1, append(m.startAPIServers(ctx, p), m.encryptAgain(source)...)...)
	if len(job.Peers) == 0 && len(source.Members) == 0 && len(m.files().Members(ctx)) == 0 {
		p.warn("no other node was checked, because neither this node nor the source lists the members")
	}
	return p, m.refuseAllOthers(ctx, p)
}

// refuseAllOthers returns an error while an etcd or an API server of the old cluster answers on another machine.
func (m *Machine) refuseAllOthers(ctx context.Context, p *Plan) error {
	if err := m.refuseOthersAndSource(ctx, p); err != nil {
		return err
	}
	return m.refuseAPIServers(ctx, p, p.apiServers)
}

func (m *Machine) startRestored(ctx context.Context, p *Plan) error {
	if err := m.refuseAllOthers(ctx, p); err != nil { // the question and the restore can take long
		return err
	}
	if err := m.startEtcd(ctx, p.Job.ClusterID); err != nil {
		return err
	}
	if err := m.lookAfterStart(ctx, p, m.files().KnownPeers(ctx, p.Job.Peers), m.isAlone); err != nil {
		return err
	}
	if err := m.awaitQuorum(ctx); err != nil {
		return err
	}
	m.dropRestoredLock(ctx, p.Job)
	return nil
}

// restoreData writes the new member beside the old one.
func (m *Machine) restoreData(ctx context.Context, job *Job, source Source) error {
	if err := errors.Join(m.makeDataDir(), m.removeStaged(job)); err != nil {
		return err
	}
	target := Target{
		DataDir: job.staged(m.data().Member), Name: m.MemberName, PeerURLs: m.PeerURLs, Owner: m.dataOwner(),
		InitialCluster: m.initialCluster(nil), Token: "node-" + rand.Text(),
		HighestRevision: m.HighestRevision(ctx), OldClusterID: m.files().Identity(ctx).Cluster, OldDatabase: m.data().Database(),
	}
	if m.WALDir != "" {
		target.WALDir = job.staged(m.WALDir)
	}
	written, err := source.Write(ctx, target)
	if err != nil {
		return errors.Join(err, m.removeStaged(job))
	}
	job.ClusterID, job.Revision = written.ClusterID, written.Revision
	return nil
}

func (j *Job) isLost(p Peer) bool { return slices.Contains(j.Lost, p.Name) }

func (m *Machine) afterRestore(job *Job, rejoin string) (next hint.Steps) {
	if stopped := slices.DeleteFunc(slices.Clone(job.Peers), job.isLost); len(stopped) > 0 {
		next = append(next, hint.Step{Where: placeOf(stopped), Why: "join this cluster", Command: rejoin},
			hint.Step{If: distro.NodeStartedEmpty, Why: "add --force there"})
		if m.Advice.Join != nil {
			next = append(next, hint.Step{If: distro.NodeWasReset, Why: "add it with kubeadm join instead"})
		}
	}
	if len(job.Lost) > 0 {
		why := "run this there before it serves again"
		if len(job.Lost) > 1 {
			why = "start only one at a time, because together they can revive the old cluster, and run this there"
		}
		next = append(next, hint.Step{If: hint.Condition(strings.Join(job.Lost, " or ") + " comes back"), Why: why, Command: rejoin},
			hint.Step{If: distro.MachineIsGone, Why: `add another in its place; see "Add a node" in`, Command: "etcdkit help recovery"})
	}
	return append(next, checkHealth())
}
