package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file reports other clusters on the nodes of this one. Package recovery asks the nodes, and compares their answers.

const splitNext = `see "There are two clusters" in:` + "\n" + hint.Indent + "etcdkit help recovery"

// asksPeers reports whether a check uses the peer URLs.
func (d Doors) asksPeers() bool { return d.AskPeer != nil && d.Handshake != nil && d.Knock != nil }

// ports give a peer that accepts the connection until the timeout to answer. A machine that is off, or behind a
// firewall, delays the check only by knockTimeout.
func (d Doors) ports(timeout time.Duration) recovery.Ports {
	dial := func(ctx context.Context, endpoint string) (recovery.Client, error) { return d.Dial(ctx, endpoint) }
	return recovery.Ports{AskPeer: d.AskPeer, Knock: d.Knock, Dial: dial, LogsIn: d.LogsIn, Timeout: timeout, Patience: knockTimeout}
}

// addFormerPeers adds the peers that this node has known, and that its cluster does not list.
func (f *Facts) addFormerPeers(ctx context.Context, doors Doors, list *clientv3.MemberListResponse, opts Options) {
	if opts.Only || list == nil || !doors.asksPeers() {
		return
	}
	own, node := recovery.Sighting{Roster: etcd.RosterOf(list)}, doors.Local.Node
	node.PeerURLs = doors.Local.PeerURLs
	if isRestoredHere := own.ListsDefaultURL() && own.Members[0].Name == node.MemberName; !isRestoredHere && !own.Lists(node.PeerURLs) {
		return
	}
	if doors.Local.Past != nil {
		f.past = doors.Local.Past()
	}
	f.former = doors.ports(opts.timeout()).AskAround(ctx, recovery.Known{Node: node, Past: f.past, Skip: own.Members}.WithPast())
}

// addOtherClusters adds who runs at the addresses of the members that do not answer as themselves. In a split, it also
// asks the client ports of both sides.
func (f *Facts) addOtherClusters(ctx context.Context, doors Doors, probes []*probe, list *clientv3.MemberListResponse, opts Options) {
	first := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable })
	if !doors.asksPeers() || first < 0 {
		return
	}
	ports, own := doors.ports(opts.timeout()), recovery.Sighting{Peer: probes[first].inRoster(), Roster: etcd.RosterOf(list)}
	isOnThisHost := isLocalURL("//" + WithoutScheme(probes[first].Endpoint)) // otherwise, loopback is not the host of a member
	each(probes, func(p *probe) {
		servesOther := slices.ContainsFunc(p.OtherAnswers, func(o OtherAnswer) bool { return o.ClusterIDHex != output.ID(own.Cluster) })
		mayRun := len(p.ClientURLs) == 0 || p.servesPeers() || servesOther
		if !p.Listed || p.Reachable || !p.Asked() || !mayRun {
			return
		}
		member := p.inRoster()
		member.PeerURLs = slices.DeleteFunc(slices.Clone(p.PeerURLs), func(u string) bool { return isLocalURL(u) && !isOnThisHost })
		if found := ports.OtherClusterAt(ctx, own, member); found != nil {
			one := recovery.Survey{*found}
			ports.Inquire(ctx, one)
			p.second, p.Waiting = &one[0], false
		}
	})
	isSplit := slices.ContainsFunc(probes, func(p *probe) bool { return p.second != nil })
	for i, seen := range f.former {
		if isRival(seen, own) {
			ports.Inquire(ctx, f.former[i:i+1])
			isSplit = true
		}
	}
	if i := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable && !p.Learner }); isSplit && i >= 0 {
		ctx, cancel := context.WithTimeout(ctx, opts.timeout())
		defer cancel()
		f.replaces = recovery.ReplacedBy(ctx, probes[i].client, own.Cluster)
	}
}

// isRival reports whether a former peer runs another cluster that has to do with this node.
func isRival(seen, own recovery.Sighting) bool {
	return seen.Err == nil && len(seen.Members) > 0 && seen.IsOtherCluster(own) && (!seen.IsUnrelated || seen.IsTwinOf(own))
}

func (m Member) inRoster() etcd.RosterMember {
	return etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner}
}

func (f Facts) roster() etcd.Roster {
	r := etcd.Roster{Cluster: f.Cluster.ID}
	for _, m := range f.Listed() {
		r.Members = append(r.Members, m.inRoster())
	}
	return r
}

// ownAnswer returns the member list as the answer of the first member.
func (f Facts) ownAnswer() recovery.Sighting {
	own := recovery.Sighting{Roster: f.roster()}
	if len(own.Members) > 0 {
		own.Peer = own.Members[0]
	}
	return own
}

// isTwin reports whether a former peer has, like the only member of this cluster, first started with etcd's defaults. One
// that lists this node has been joined by it.
func (f Facts) isTwin(seen recovery.Sighting) bool {
	return seen.IsTwinOf(f.ownAnswer()) && !f.hasLeftBehind(seen)
}

// hasLeftBehind reports whether this node is alone, but another cluster lists it.
func (f Facts) hasLeftBehind(seen recovery.Sighting) bool {
	return len(f.Listed()) == 1 && len(seen.Members) > 1 && seen.Lists(f.local.PeerURLs)
}

// rivals returns the answers of other clusters that have to do with this one.
func (f Facts) rivals() (all recovery.Survey) {
	for _, seen := range f.former {
		if isRival(seen, f.ownAnswer()) {
			all = append(all, seen)
		}
	}
	for _, m := range f.Members {
		if m.second != nil {
			all = append(all, *m.second)
		}
	}
	return all
}

// formerPeers reports the other clusters that run on former peers of this node.
func (j *judge) formerPeers() {
	own := j.facts.ownAnswer()
	for i, seen := range j.facts.former {
		url, cluster := oneLine(seen.URL), describe(seen, own.Cluster)+j.revisionsBeside(seen)
		isSameRival := func(earlier recovery.Sighting) bool { return isRival(earlier, own) && !earlier.IsOtherCluster(seen) }
		switch {
		case j.facts.isTwin(seen): // see ownCluster
		case isRival(seen, own) && slices.ContainsFunc(j.facts.former[:i], isSameRival): // it has been reported
		case isRival(seen, own) && j.facts.hasLeftBehind(seen):
			j.find(Critical, "", problem.AnotherCluster, splitNext, "this etcd is alone, but ANOTHER CLUSTER at %s still lists this node: %s", url, cluster)
		case isRival(seen, own):
			j.find(Critical, "", problem.AnotherCluster, splitNext, "ANOTHER CLUSTER answers at %s, a former peer of this node: %s", url, cluster)
		case !seen.IsAmong(j.facts.past.Peers): // any host can connect to the peer port
		case seen.State == recovery.Hangs: // a retired machine stays off forever, so that is no gap
			j.gap("", KindQuorum, "whether another cluster runs at "+url+": this former peer did not answer in time")
		case seen.IsUnrelated && len(seen.Members) > 0 && seen.IsOtherCluster(own):
			j.find(Info, "", problem.UnrelatedCluster, "nothing, if that address was given to another machine", "an unrelated cluster answers at %s, the address of a former peer: %s", url, cluster)
		}
	}
}

// secondCluster reports another cluster at the address of a member.
func (j *judge) secondCluster(m Member) {
	j.find(Critical, m.Label(), problem.AnotherCluster, splitNext,
		"ANOTHER CLUSTER answers at %s, the address of this member: %s", m.second.URL, describe(*m.second, j.facts.Cluster.ID))
}

// describe names a cluster for somebody who knows the one with the given ID.
func describe(seen recovery.Sighting, known uint64) string {
	var names []string
	for _, m := range seen.Members {
		names = append(names, oneLine(cmp.Or(m.Name, output.ID(m.ID))))
	}
	slices.Sort(names)
	id := "the ID " + output.ID(seen.Cluster)
	if seen.Cluster == known {
		id = "the same ID"
	}
	return "it has " + id + ", and consists of " + strings.Join(names, ", ")
}

// revisionsBeside returns the revisions of both clusters as the end of a sentence, or "" if they are unknown.
func (j *judge) revisionsBeside(seen recovery.Sighting) string {
	var own int64
	for _, m := range j.facts.Listed() {
		own = max(own, cmp.Or(m.Status, &Status{}).Revision)
	}
	if own == 0 || seen.Status == nil {
		return ""
	}
	return fmt.Sprintf("; its revision is %d, and this node's is %d", seen.Status.Revision, own)
}

// whyAlone returns the evidence that the member of this node was configured for a cluster only after its first start, or "".
//
// The default ID and an --initial-cluster with further members are not enough: a cluster that has grown from such a
// member, and was then shrunk to it on purpose, has both.
func (f Facts) whyAlone(m Member) string {
	isOnlyMember := m.Listed && len(f.Listed()) == 1
	if !isOnlyMember {
		return ""
	}
	var twins []string
	for _, peer := range f.former {
		if f.isTwin(peer) {
			twins = append(twins, peer.URL)
		}
	}
	if len(twins) > 0 {
		return "it first started with etcd's defaults, so it ignores --initial-cluster; another etcd with the same IDs answers at " + oneLine(strings.Join(twins, ", "))
	}
	peers := f.local.Node.ConfiguredPeers()
	isMeantForCluster := len(peers) > 0 && !strings.Contains(f.local.Node.InitialCluster, etcd.DefaultPeerURL)
	if isMeantForCluster && f.local.serves(m) && m.hasDefaultPeerURL() {
		return "it first started with the default peer URL " + etcd.DefaultPeerURL + ", so it ignores --initial-cluster, which names " +
			oneLine(strings.Join(etcd.Shown(peers), ", "))
	}
	return ""
}

func (m Member) hasDefaultPeerURL() bool {
	return slices.Equal(m.PeerURLs, []string{etcd.DefaultPeerURL})
}

// ownCluster reports a member that has begun a cluster of its own by accident.
func (j *judge) ownCluster() {
	rivals := j.facts.rivals()
	if slices.ContainsFunc(rivals, func(s recovery.Sighting) bool { return !j.facts.isTwin(s) }) { // the steps that end the split include the peer URL
		return
	}
	severity := Warning
	if wasRestored := j.facts.local.Node.Etcd.Manager == distro.Kubelet; wasRestored && len(rivals) > 0 { // only a package starts etcd before it has any settings
		severity = Critical
	}
	for _, m := range j.facts.Members {
		if why := j.facts.whyAlone(m); why != "" {
			j.find(severity, m.Label(), problem.OwnCluster, splitNext, "this etcd is a cluster of its own: %s", why)
		}
	}
}
