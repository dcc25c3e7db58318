package ask

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// keepOneSide closes and removes the probes of all clusters but one, if they are the sides of a split. It keeps that of
// this node, as a check without endpoints would, and else the one that lists the others.
func keepOneSide(f *cluster.Facts, probes []*probe, opts cluster.Options) []*probe {
	answered := slices.DeleteFunc(slices.Clone(probes), func(p *probe) bool { return p.who.cluster == 0 })
	lists := func(id uint64, p *probe) bool {
		return slices.ContainsFunc(answered, func(of *probe) bool {
			return of.who.cluster == id && of.list != nil && owners(of.list.Members, p.Endpoint) > 0
		})
	}
	listsClusterOf := func(one, other *probe) bool {
		return slices.ContainsFunc(answered, func(p *probe) bool { return p.who.cluster == other.who.cluster && lists(one.who.cluster, p) })
	}
	at := slices.IndexFunc(answered, func(one *probe) bool {
		return !slices.ContainsFunc(answered, func(other *probe) bool { return other.who.cluster != one.who.cluster && !listsClusterOf(one, other) })
	})
	if at < 0 {
		return probes
	}
	if own := slices.IndexFunc(answered, func(p *probe) bool { return f.Local.Node.IsLocal(p.Endpoint) }); own >= 0 {
		at = own
	}
	kept := answered[at].who.cluster
	return slices.DeleteFunc(probes, func(p *probe) bool {
		if p.who.cluster == 0 || p.who.cluster == kept {
			return false
		}
		if opts.Only || !lists(kept, p) { // a member is asked again, and has a problem of its own
			f.OtherClusters = append(f.OtherClusters, (&otherMemberError{p.Endpoint, p.who.member, p.who.cluster}).answer())
		}
		closeAll([]*probe{p})
		return true
	})
}

// addFormerPeers adds the peers that this node has known, and that its cluster does not list.
func addFormerPeers(ctx context.Context, f *cluster.Facts, access Access, list *clientv3.MemberListResponse, opts cluster.Options) {
	if opts.Only || list == nil || !access.asksPeers() {
		return
	}
	own, node := peerports.Observation{Roster: etcd.RosterOf(list)}, access.Local.Node
	node.PeerURLs = access.Local.PeerURLs
	if isRestoredHere := own.ListsDefaultURL() && own.Members[0].Name == node.MemberName; !isRestoredHere && !own.Lists(node.PeerURLs) {
		return
	}
	if access.Local.Past != nil {
		f.Past = access.Local.Past()
	}
	f.FormerPeers = access.ports(opts.RequestTimeout()).AskAround(ctx, peerports.Known{Node: node, Past: f.Past, Skip: own.Members}.WithPast())
}

// addOtherClusters adds who runs at the addresses of the members that do not answer as themselves. In a split, it also
// asks the client ports of both sides.
func addOtherClusters(ctx context.Context, f *cluster.Facts, access Access, probes []*probe, list *clientv3.MemberListResponse, opts cluster.Options) {
	first := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable })
	if !access.asksPeers() || first < 0 {
		return
	}
	ports, own := access.ports(opts.RequestTimeout()), peerports.Observation{Peer: probes[first].InRoster(), Roster: etcd.RosterOf(list)}
	isOnThisHost := isLocalURL("//" + cluster.WithoutScheme(probes[first].Endpoint)) // otherwise, loopback is not the host of a member
	each(probes, func(p *probe) {
		servesOther := slices.ContainsFunc(p.OtherAnswers, func(o cluster.OtherAnswer) bool { return o.ClusterIDHex != output.ID(own.Cluster) })
		mayRun := len(p.ClientURLs) == 0 || p.ServesPeers() || servesOther
		if !p.Listed || p.Reachable || !p.Asked() || !mayRun {
			return
		}
		member := p.InRoster()
		member.PeerURLs = slices.DeleteFunc(slices.Clone(p.PeerURLs), func(u string) bool { return isLocalURL(u) && !isOnThisHost })
		if found := ports.OtherClusterAt(ctx, own, member); found != nil {
			one := peerports.Scan{*found}
			ports.Inquire(ctx, one)
			p.SecondCluster, p.Waiting = &one[0], false
		}
	})
	isSplit := slices.ContainsFunc(probes, func(p *probe) bool { return p.SecondCluster != nil })
	for i, seen := range f.FormerPeers {
		if cluster.IsRival(seen, own) {
			ports.Inquire(ctx, f.FormerPeers[i:i+1])
			isSplit = true
		}
	}
	if i := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable && !p.Learner }); isSplit && i >= 0 {
		ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
		defer cancel()
		f.Replaces = peerports.ReplacedBy(ctx, probes[i].client, own.Cluster)
		f.IsNew = len(own.Members) == 1 && peerports.HasOnlyNewKeys(ctx, probes[i].client)
	}
}
