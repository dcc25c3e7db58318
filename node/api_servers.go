package node

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// pingAPIServer is ping for the port of an API server, which a load balancer may have. That accepts connections
// also when nothing runs behind it. A listener that says nothing counts, because a starting API server is one.
func (m *Machine) pingAPIServer(ctx context.Context, address string) portState {
	if state := m.ping(ctx, address); state != listening {
		return state
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	if _, answers := apiserver.Probe(ctx, address, ""); answers || ctx.Err() != nil {
		return listening
	}
	return closed
}

// apiServersIn returns the addresses of the API servers that used some keys at their last revision. Each one keeps a
// key with its --advertise-address there. Source: pkg/controlplane/reconcilers/lease.go in Kubernetes.
func apiServersIn(ctx context.Context, keys keyspace.Source, prefix string) (hosts []string, err error) {
	leases := keyspace.Range{Prefix: prefix + "/masterleases/", KeysOnly: true}
	_, err = keys.Each(ctx, leases, func(r *keyspace.Record) error {
		if ip := net.ParseIP(strings.TrimPrefix(string(r.Key), leases.Prefix)); ip != nil {
			hosts = append(hosts, ip.String())
		}
		return nil
	})
	return hosts, err
}

// apiServersWithoutEtcd returns the machines that have an API server, but no member, according to the data of this
// node and to a source of its own cluster. kubespray and an external etcd have such machines.
func (m *Machine) apiServersWithoutEtcd(ctx context.Context, p *Plan, source Source) (hosts []string) {
	m.files().ReadNewest(ctx, func(db *mvccdb.DB) bool {
		hosts, _ = apiServersIn(ctx, &keyspace.File{DB: db}, m.keyPrefix("")) // damaged data tells less
		return true
	})
	if source.Contents != nil && !p.isCopy {
		hosts = append(hosts, source.Contents.apiServers...)
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool {
		isPeer := slices.ContainsFunc(p.Job.Peers, func(peer Peer) bool { return peer.Host() == host })
		return isPeer || m.isOwnAPIServer(ctx, host)
	})
}

// isOwnAPIServer reports whether the API server of this node, which the restore stops itself, advertises a host.
func (m *Machine) isOwnAPIServer(ctx context.Context, host string) bool {
	if m.APIServer.Manager == distro.Unmanaged {
		return false
	}
	listener := net.ParseIP(m.APIFlags["bind-address"])
	if listener == nil {
		listener = net.IPv4zero
	}
	return host == m.APIFlags["advertise-address"] || m.leadsTo(ctx, host, listener)
}

// refuseAPIServers returns an error if an API server answers on one of the hosts. It would serve the old state from its cache.
func (m *Machine) refuseAPIServers(ctx context.Context, p *Plan, hosts []string) error {
	states := atOnce(hosts, func(host string) portState {
		return m.pingAPIServer(ctx, net.JoinHostPort(host, portOf(m.APIAddress)))
	})
	var running []string
	for i, host := range hosts {
		switch states[i] {
		case listening:
			running = append(running, host)
		case silent:
			if !m.isFormerPeer(ctx, host) {
				p.warn("no answer from %s, where an API server of this cluster may still run", host)
			}
		case closed:
		}
	}
	names := strings.Join(running, ", ")
	switch {
	case ctx.Err() != nil || running == nil:
		return context.Cause(ctx)
	case m.Force:
		p.warn("an API server answers on %s; if it uses this etcd, restart it after the restore", names)
		return nil
	}
	next := "on " + names
	if len(p.Job.Lost) > 0 {
		next = "that machine is up: if a firewall blocks the ports of its etcd, open them instead of a restore\notherwise, " + next
	}
	return hint.With(refuse("an API server answers on %s, and would go on with the old state", names),
		"%s, stop it:%s\nif that address now belongs to another cluster, add --force", next, hint.Command("etcdkit", "node", "stop"))
}

// isFormerPeer reports whether a host without a member has had one. Its API server has lost its etcd with the removal,
// and so could not delete its key.
func (m *Machine) isFormerPeer(ctx context.Context, host string) bool {
	return slices.ContainsFunc(m.files().KnownPeers(ctx, nil).Past.Peers, func(peer Peer) bool { return peer.Host() == host })
}

// startAPIServers returns the step that follows a restore on the machines with only an API server, if there are any.
func (m *Machine) startAPIServers(ctx context.Context, p *Plan) hint.Steps {
	hosts := slices.DeleteFunc(slices.Clone(p.apiServers), func(host string) bool { return m.isFormerPeer(ctx, host) })
	if len(hosts) == 0 {
		return nil
	}
	return hint.Steps{{Where: hint.OnNodes(hosts...), Why: "start the API server", Command: startCommand}}
}
