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
