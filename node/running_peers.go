package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrUnknownNode means that a name among the lost nodes is none of the cluster.
var ErrUnknownNode = errors.New("unknown node")

// A look is what this node finds on the machine of a peer. If any of its ports listens, the peer counts as running.
type look struct {
	answer
	port port
}

// refuseOthers returns an error unless each peer is stopped, lost, or a member of the new cluster.
func (m *Machine) refuseOthers(ctx context.Context, p *Plan) error {
	k := m.files().KnownPeers(ctx, p.Job.Peers)
	scan := make(chan peerports.Scan, 1)
	go func() { scan <- m.ports().AskKnown(ctx, k) }()
	ports := atOnce(k.Peers, func(peer answer) port {
		if peer.Tie == peerports.Former { // any program may listen on a machine that has left
			return port{}
		}
		return m.look(ctx, peer.Peer)
	})
	var looks []look
	for i, a := range <-scan {
		looks = append(looks, look{a, ports[i]})
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return m.guardNewCluster(p, k.Past, looks)
}

// guardNewCluster decides from what runs on the peers whether this node may make a new cluster.
func (m *Machine) guardNewCluster(p *Plan, past distro.Past, looks []look) error {
	job := p.Job
	var all, against, unknown peerports.Scan // the last one for a cluster whose data this node has never had
	var evidence []string
	for _, l := range looks {
		all = append(all, l.answer)
		switch {
		case l.Err != nil:
			l.State = map[portState]peerports.State{closed: peerports.Stopped, silent: peerports.Off, listening: peerports.Runs}[l.port.state]
			if l.State == peerports.Runs {
				evidence = append(evidence, fmt.Sprintf("%s answers on %s (%s)", l.port.program, l.Name, l.port.address))
			}
		case m.otherClusters(p, peerports.Scan{l.answer}, job.ClusterID) == nil:
			continue
		default:
			l.State = peerports.Runs
			evidence = append(evidence, fmt.Sprintf("etcd answers on %s (%s) for cluster %s", l.Name, etcd.HostPort(l.PeerURLs[0]), output.ID(l.Cluster)))
			if !slices.Contains(past.ClusterIDs, l.Cluster) {
				unknown = append(unknown, l.answer)
			}
		}
		against = append(against, l.answer)
	}
	for _, name := range job.Lost {
		if !slices.ContainsFunc(all, func(a answer) bool { return a.Name == name }) {
			return fmt.Errorf("--lost: %w %q; the other nodes are [%s]", ErrUnknownNode, name, all.Place())
		}
	}
	running, unreachable, quiet := against.AgainstNewCluster(job.Lost)
	m.noteSilence(p, quiet.Peers())
	var next []string
	if len(running) > 0 {
		next = append(next, adviseOnRunning(job, running.Peers(), unknown))
	}
	if names := unreachable.Place().String(); names != "" {
		evidence = append(evidence, "no answer from "+names+", where etcd may still run")
		next = append(next, "if that machine is off or gone, and stays so, add --lost "+hint.ShellLine(strings.ReplaceAll(names, ", ", ",")))
	}
	for _, peer := range unreachable {
		if slices.ContainsFunc(quiet, func(other answer) bool { return other.Name == peer.Name }) {
			next = append(next, fmt.Sprintf("%s has had two addresses; if it has left %s, add --lost too: the other address is still checked", peer.Name, peer.Host()))
		}
	}
	if next == nil {
		return nil
	}
	return hint.With(refuse("there could be two clusters: %s", strings.Join(evidence, "; ")), "%s", strings.Join(next, "\n"))
}

// adviseOnRunning returns the way past the peers that run. A cluster that this node has never been in may be the result
// of a colleague's restore, and to replace it would lose what it has taken since.
func adviseOnRunning(job *Job, running []Peer, unknown peerports.Scan) string {
	stop := "on " + namesOf(running) + ", stop the node:" + hint.Command("etcdkit", "node", "stop")
	canJoin := job.Procedure == Restore && !job.hasChanged()
	if unknown == nil || !canJoin {
		return stop
	}
	return hint.Steps{joinInstead(unknown)}.String() + "\notherwise, " + stop
}

const anAPIServer = "an API server"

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
	if p.Host() != etcd.HostOf(m.PeerURLs[0]) {
		ports = append(ports,
			port{program: "etcd", address: net.JoinHostPort(p.Host(), portOf(m.LocalURL)), mayBeHidden: true},
			port{program: anAPIServer, address: net.JoinHostPort(p.Host(), portOf(m.APIAddress)), mayBeHidden: m.APIServer.Manager == distro.Unmanaged})
	}
	ports = atOnce(ports, func(at port) port {
		if at.program == anAPIServer {
			at.state = m.pingAPIServer(ctx, at.address)
		} else {
			at.state = m.ping(ctx, at.address)
		}
		if at.state == silent && at.mayBeHidden {
			at.state = closed
		}
		return at
	})
	return slices.MaxFunc(ports, func(a, b port) int { return int(a.state - b.state) })
}
