package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/owner"
)

// ErrUnknownNode means that a name among the lost nodes is none of the cluster.
var ErrUnknownNode = errors.New("unknown node")

// Source is what a restore reads.
type Source struct {
	Members []mvccdb.Member // nil if it has not been read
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
	HasAPIServer          bool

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
	job.Peers = m.others(job.Peers, m.peers(ctx), peersOf(source.Members))
	// With data, etcd ignores this flag. After a lost disk, it prevents a second cluster.
	flags := map[string]string{distro.FlagClusterState: existing}
	p := &Plan{Job: job}
	err := p.require(ctx,
		m.refuseForcedCluster,
		m.canSet(flags),
		m.canStop,
	)
	if err != nil {
		return nil, err
	}
	// The old data stays in place until the new data is complete.
	p.Steps = slices.Concat(m.stopSteps(), []Step{
		{distro.RestoreData, "restore the source as the only member of a new cluster", func(ctx context.Context) error { return m.restoreData(ctx, job, source) }},
		{distro.Configure, "set --" + distro.FlagClusterState + "=existing", func(context.Context) error { return m.configure(job, flags) }},
		{distro.SetAside, "set the old data aside", func(context.Context) error { return m.setAside(job) }},
		{distro.PlaceData, "move the restored data into place", func(context.Context) error { return m.placeData(job) }},
		{distro.StartEtcd, "start etcd", func(ctx context.Context) error { return m.startRestored(ctx, job) }},
	}, m.apiServerSteps(p))
	p.Next = afterRestore(job)
	if len(job.Peers) == 0 && len(source.Members) == 0 && len(m.storedMembers(ctx)) == 0 {
		p.warn("no other node was checked, because neither this node nor the source lists the members")
	}
	return p, m.refuseOthers(ctx, job)
}

func (m *Machine) startRestored(ctx context.Context, job *Job) error {
	if err := m.refuseOthers(ctx, job); err != nil { // the question and the restore can take long
		return err
	}
	if err := m.startEtcd(ctx, job.ClusterID); err != nil {
		return err
	}
	return m.awaitQuorum(ctx)
}

// restoreData writes the new member beside the old one.
func (m *Machine) restoreData(ctx context.Context, job *Job, source Source) error {
	if err := errors.Join(m.makeDataDir(), m.removeStaged(job)); err != nil {
		return err
	}
	target := Target{
		DataDir: job.staged(m.data().Member), Name: m.MemberName, PeerURLs: m.PeerURLs, Owner: m.dataOwner(),
		InitialCluster: m.initialCluster(nil), Token: "node-" + rand.Text(), HasAPIServer: m.APIServer.Manager != distro.Unmanaged,
		HighestRevision: m.highestRevision(ctx), OldClusterID: m.identity(ctx).clusterID, OldDatabase: m.data().Database(),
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

func afterRestore(job *Job) (next distro.Steps) {
	if stopped := slices.DeleteFunc(slices.Clone(job.Peers), job.isLost); len(stopped) > 0 {
		next = append(next, distro.Step{Why: "on " + namesOf(stopped) + ", join this cluster", Command: distro.RejoinCommand})
	}
	if len(job.Lost) > 0 {
		next = append(next, distro.Step{Why: "if " + strings.Join(job.Lost, " or ") + " comes back, run this there before it serves again", Command: distro.RejoinCommand})
	}
	return append(next, checkHealth())
}

// refuseOthers returns an error unless each of job.Peers is stopped, lost, or a member of the new cluster.
func (m *Machine) refuseOthers(ctx context.Context, job *Job) error {
	for _, name := range job.Lost {
		if !slices.ContainsFunc(job.Peers, func(p Peer) bool { return p.Name == name }) {
			return fmt.Errorf("--lost: %w %q; the other nodes are [%s]", ErrUnknownNode, name, namesOf(job.Peers))
		}
	}
	var running, unknown []Peer
	var evidence []string
	for i, seen := range atOnce(job.Peers, func(p Peer) port { return m.look(ctx, p) }) {
		p := job.Peers[i]
		switch {
		case seen.state == silent && !job.isLost(p):
			unknown = append(unknown, p)
		case seen.state != listening:
		case job.ClusterID == 0 || m.ask(ctx, p).clusterID != job.ClusterID:
			running, evidence = append(running, p), append(evidence, fmt.Sprintf("%s answers on %s (%s)", seen.program, p.Name, seen.address))
		}
	}
	var next []string
	if len(running) > 0 {
		next = append(next, "on "+namesOf(running)+", stop the node:"+hint.Command("etcdkit", "node", "stop"))
	}
	if names := namesOf(unknown); names != "" {
		evidence = append(evidence, "no answer from "+names+", where etcd may still run")
		next = append(next, "if that machine is off or gone, and stays so, add --lost "+hint.ShellLine(strings.ReplaceAll(names, ", ", ",")))
	}
	if ctx.Err() != nil || next == nil {
		return context.Cause(ctx)
	}
	return hint.With(refuse("there could be two clusters: %s", strings.Join(evidence, "; ")), "%s", strings.Join(next, "\n"))
}

// port is where a program of another node would listen.
type port struct {
	program, address string
	mayBeHidden      bool // by a firewall, while the cluster works
	state            portState
}

// look returns the port of a peer that says most against a new cluster.
func (m *Machine) look(ctx context.Context, p Peer) port {
	var ports []port
	for _, peerURL := range p.PeerURLs {
		ports = append(ports, port{program: "etcd", address: etcd.HostPort(peerURL)})
	}
	if p.host() != hostOf(m.PeerURLs[0]) {
		ports = append(ports,
			port{program: "etcd", address: net.JoinHostPort(p.host(), portOf(m.LocalURL)), mayBeHidden: true},
			port{program: "an API server", address: net.JoinHostPort(p.host(), portOf(m.APIAddress)), mayBeHidden: m.APIServer.Manager == distro.Unmanaged})
	}
	ports = atOnce(ports, func(at port) port {
		at.state = m.knock(ctx, at.address)
		if at.state == silent && at.mayBeHidden {
			at.state = closed
		}
		return at
	})
	return slices.MaxFunc(ports, func(a, b port) int { return int(a.state - b.state) })
}
