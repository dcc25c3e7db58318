package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrUnknownNode means that a name among the lost nodes is none of the cluster.
var ErrUnknownNode = errors.New("unknown node")

// sighting is what this node finds on the machine of a peer.
type sighting struct {
	answer
	port port
}

// refuseOthers returns an error unless each peer is stopped, lost, or a member of the new cluster.
func (m *Machine) refuseOthers(ctx context.Context, p *Plan) error {
	k := m.knownPeers(ctx, p.Job.Peers)
	seen := atOnce(k.all(), func(peer Peer) sighting {
		if k.isFormer(peer) { // any program may listen on a machine that has left
			return sighting{answer: m.ask(ctx, peer)}
		}
		s := sighting{answer{Peer: peer, err: errors.New("nothing listens")}, m.look(ctx, peer)}
		if s.port.state == listening {
			s.answer = m.ask(ctx, peer)
		}
		return s
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return m.guardNewCluster(p, k, seen)
}

// guardNewCluster decides from what runs on the peers whether this node may make a new cluster.
func (m *Machine) guardNewCluster(p *Plan, k knownPeers, seen []sighting) error {
	job := p.Job
	for _, name := range job.Lost {
		if !slices.ContainsFunc(k.all(), func(peer Peer) bool { return peer.Name == name }) {
			return fmt.Errorf("--lost: %w %q; the other nodes are [%s]", ErrUnknownNode, name, namesOf(k.all()))
		}
	}
	var running, unreachable, quiet []Peer
	var evidence []string
	var unknown []answer // for a cluster whose data this node has never had
	for _, s := range seen {
		switch {
		case s.err == nil:
			if m.otherClusters(p, k, []answer{s.answer}, job.ClusterID) != nil {
				running = append(running, s.Peer)
				if !slices.Contains(k.past.ClusterIDs, s.clusterID) {
					unknown = append(unknown, s.answer)
				}
				evidence = append(evidence, fmt.Sprintf("etcd answers on %s (%s) for cluster %s", s.Name, etcd.HostPort(s.PeerURLs[0]), output.ID(s.clusterID)))
			}
		case s.port.state == listening:
			running = append(running, s.Peer)
			evidence = append(evidence, fmt.Sprintf("%s answers on %s (%s)", s.port.program, s.Name, s.port.address))
		case job.isLost(s.Peer):
		case s.port.state == silent:
			unreachable = append(unreachable, s.Peer)
		default:
			quiet = append(quiet, s.Peer)
		}
	}
	m.warnOfSilence(p, quiet)
	var next []string
	if len(running) > 0 {
		next = append(next, adviseOnRunning(job, running, unknown))
	}
	if names := namesOf(unreachable); names != "" {
		evidence = append(evidence, "no answer from "+names+", where etcd may still run")
		next = append(next, "if that machine is off or gone, and stays so, add --lost "+hint.ShellLine(strings.ReplaceAll(names, ", ", ",")))
	}
	for _, peer := range unreachable {
		if slices.ContainsFunc(quiet, func(other Peer) bool { return other.Name == peer.Name }) {
			next = append(next, fmt.Sprintf("%s has had two addresses; if it has left %s, add --lost too: the other address is still checked", peer.Name, peer.host()))
		}
	}
	if next == nil {
		return nil
	}
	return hint.With(refuse("there could be two clusters: %s", strings.Join(evidence, "; ")), "%s", strings.Join(next, "\n"))
}

// adviseOnRunning returns the way past the peers that run. A cluster that this node has never been in may be the result
// of a colleague's restore, and to replace it would lose what it has taken since.
func adviseOnRunning(job *Job, running []Peer, unknown []answer) string {
	stop := "on " + namesOf(running) + ", stop the node:" + hint.Command("etcdkit", "node", "stop")
	canJoin := job.Procedure == Restore && !job.hasChanged()
	if unknown == nil || !canJoin {
		return stop
	}
	return hint.Steps{joinInstead(unknown)}.String() + "\notherwise, " + stop
}

// peerPort returns the state of the first peer URL of a member.
func (m *Machine) peerPort(ctx context.Context, p Peer) portState {
	return m.knock(ctx, etcd.HostPort(p.PeerURLs[0]))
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
	if p.host() != etcd.HostOf(m.PeerURLs[0]) {
		ports = append(ports,
			port{program: "etcd", address: net.JoinHostPort(p.host(), portOf(m.LocalURL)), mayBeHidden: true},
			port{program: anAPIServer, address: net.JoinHostPort(p.host(), portOf(m.APIAddress)), mayBeHidden: m.APIServer.Manager == distro.Unmanaged})
	}
	ports = atOnce(ports, func(at port) port {
		if at.program == anAPIServer {
			at.state = m.knockAtAPIServer(ctx, at.address)
		} else {
			at.state = m.knock(ctx, at.address)
		}
		if at.state == silent && at.mayBeHidden {
			at.state = closed
		}
		return at
	})
	return slices.MaxFunc(ports, func(a, b port) int { return int(a.state - b.state) })
}
