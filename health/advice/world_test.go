package advice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// A world is some nodes, which have once been one cluster. Package node_test has the same states with real members.
type world struct {
	nodes []node
	// extra is what has become of a further node that was added: "", or a member that has never started.
	extra          extraMember
	hasNewerBackup bool
	host           host
	// hasClosedPorts means that the members keep their connections, but a node that is down cannot open one.
	hasClosedPorts bool
	isFirstStart   bool // the members have never had quorum
}

// A host is what operates the etcd of the nodes. "" is kubeadm.
type host string

const (
	distribution host = "a distribution owns the members"
	unmanaged    host = "nothing manages etcd"
	packaged     host = "a package has started etcd with its defaults"
)

type extraMember string

const (
	addedLearner extraMember = "a learner has never started"
	addedVoter   extraMember = "a voter has never started"
)

type node struct {
	state        peerports.State
	data         dataKind
	isUnprepared bool
	hasWrites    bool // of clients, after it has started empty
}

type dataKind string

const (
	oldData         dataKind = "old data"
	noData          dataKind = "no data"
	removedData     dataKind = "removed"
	startedEmpty    dataKind = "started empty"
	forcedData      dataKind = "force-new-cluster"
	defaultRestore  dataKind = "restored without flags"
	flaggedRestore  dataKind = "restored with flags" // together with all such nodes
	ownRestore      dataKind = "node restore"
	copyOfFirstNode dataKind = "copy of cp1"
)

func (w world) with(kinds ...dataKind) (peers []peerports.Peer) {
	for i, n := range w.nodes {
		if slices.Contains(kinds, n.data) {
			peers = append(peers, factstest.PeerOf(i))
		}
	}
	return peers
}

func (w world) all() (peers []peerports.Peer) {
	for i := range w.nodes {
		peers = append(peers, factstest.PeerOf(i))
	}
	return peers
}

func (w world) extraPeer() peerports.Peer {
	return peerports.Peer{ID: 9, PeerURLs: []string{"https://10.0.0.9:2380"}, Learner: w.extra == addedLearner}
}

// oldMembers returns the list of the old cluster.
func (w world) oldMembers() []peerports.Peer {
	members := slices.DeleteFunc(w.all(), func(p peerports.Peer) bool { return p.IsAmong(w.with(removedData)) })
	if copies := w.with(copyOfFirstNode); copies != nil && members[0].ID == 1 {
		members[0].Name, members[0].ClientURLs = copies[0].Name, copies[0].ClientURLs
	}
	for i := range members {
		if w.isFirstStart {
			members[i].ClientURLs = nil
		}
	}
	if w.extra != "" {
		members = append(members, w.extraPeer())
	}
	return members
}

// dataOf returns what a node has stored.
func (w world) dataOf(i int) peerports.Data {
	self := factstest.PeerOf(i)
	d := peerports.Data{Member: self.ID, Cluster: factstest.OldCluster, Members: []peerports.Peer{self}, Status: &peerports.Status{Revision: 900, RaftIndex: 1000 + uint64(i%2)}}
	switch w.nodes[i].data {
	case noData:
		return peerports.Data{}
	case oldData, removedData:
		d.Members = w.oldMembers()
	case copyOfFirstNode:
		d.Member, d.Members = 1, w.oldMembers()
	case startedEmpty:
		d.Status.Revision, d.Status.IsNew = 20, !w.nodes[i].hasWrites
	case forcedData:
	case defaultRestore:
		d.Members[0].ID, d.Members[0].PeerURLs = etcd.DefaultMemberID, []string{etcd.DefaultPeerURL}
		d.Cluster, d.Member, d.Status = 0xd, etcd.DefaultMemberID, &peerports.Status{Revision: 800, RaftIndex: 5}
	case flaggedRestore:
		d.Cluster, d.Members, d.Status = 0xf, w.with(flaggedRestore), &peerports.Status{Revision: 800, RaftIndex: 5}
	case ownRestore:
		d.Cluster, d.Status = 0x100+self.ID, &peerports.Status{Revision: 10_000_000, RaftIndex: 5, Replaces: []string{output.ID(factstest.OldCluster)}}
	}
	if w.isFirstStart {
		d.Status = &peerports.Status{Revision: 1}
	}
	d.Status.Member = d.Member
	return d
}

// runningIn returns the members of a cluster that run, on their own node or as a copy.
func (w world) runningIn(cluster etcd.Roster) (running []peerports.Peer) {
	for _, m := range cluster.Members {
		for i, n := range w.nodes {
			d := w.dataOf(i)
			if n.state == peerports.Runs && d.Member == m.ID && d.Cluster == cluster.Cluster && slices.EqualFunc(d.Members, cluster.Members, func(a, b peerports.Peer) bool { return a.ID == b.ID && a.Name == b.Name }) {
				running = append(running, m)
				break
			}
		}
	}
	return running
}

func (w world) hasQuorum(cluster etcd.Roster) bool {
	voters := slices.DeleteFunc(slices.Clone(cluster.Members), func(m peerports.Peer) bool { return m.Learner })
	return len(w.runningIn(cluster)) > len(voters)/2
}

func (w world) scanFrom(here int) (s peerports.Scan) {
	for i, n := range w.nodes {
		seen := peerports.Observation{Peer: factstest.PeerOf(i), URL: factstest.PeerOf(i).PeerURLs[0], State: n.state, Err: syscall.ECONNREFUSED}
		if d := w.dataOf(i); n.state == peerports.Runs {
			seen.Roster, seen.Status, seen.Err = d.Roster, d.Status, nil
			seen.Status.HasLeader = w.hasQuorum(d.Roster)
		}
		switch own := w.dataOf(here); {
		case i == here:
			seen.Tie = peerports.Own
		case own.Cluster != 0 && !own.Lists(seen.PeerURLs):
			seen.Tie = peerports.Former
		}
		s = append(s, seen)
	}
	if extra := w.extraPeer(); w.extra != "" {
		extra.Name = extra.Host()
		s = append(s, peerports.Observation{Peer: extra, State: peerports.Stopped, Err: syscall.ECONNREFUSED})
	}
	return s
}

func (w world) node(self peerports.Peer) distro.Node {
	n := factstest.KubeadmNode(self)
	switch w.host {
	case distribution:
		n.Name, n.Etcd, n.LocalURL = "k3s", distro.Service{}, self.ClientURLs[0]
		n.Advice = distro.Advice{
			Stop: "systemctl stop k3s", Start: "systemctl start k3s", OwnsMembers: true,
			Replace: hint.Steps{{Why: "on another server, delete its node", Command: "kubectl delete node NODE"}, {Why: "install the server again"}},
		}
	case unmanaged:
		n.Etcd, n.Advice, n.LocalURL = distro.Service{}, distro.Advice{}, self.ClientURLs[0]
	case packaged:
		n.Etcd.Manager, n.Advice.Join = distro.Systemd, nil
	}
	return n
}

// overviewOn returns what health would find on a node.
func (w world) overviewOn(here int) Overview {
	own, data := w.nodes[here], w.dataOf(here)
	p := Overview{Node: w.node(factstest.PeerOf(here)), Scan: w.scanFrom(here), Applied: map[uint64]uint64{}, HasDefaults: w.host == packaged}
	if own.data != startedEmpty {
		p.Past.Peers = peerports.Others(p.Node, w.all())
	}
	if own.data == ownRestore {
		p.Past.Restored = data.Cluster
	}
	if w.hasNewerBackup {
		p.NewerBackup = &Backup{Time: time.Date(2026, 1, 31, 18, 0, 0, 0, time.UTC), Arguments: []string{"@main/4f2a"}}
	}
	p.Own = w.diagnose(p, here)

	// health asks the member of its node, or else the peers that list it.
	asked := p.Scan.Answered().Where(func(seen peerports.Observation) bool {
		return seen.Tie == peerports.Own || (own.state != peerports.Runs && seen.Lists(p.Node.PeerURLs))
	})
	if asked == nil || !asked[0].Lists(p.Node.PeerURLs) {
		return p
	}
	p.Listed, p.HasQuorum = asked[0].Members, w.hasQuorum(asked[0].Roster)
	for _, m := range w.runningIn(asked[0].Roster) {
		p.Applied[m.ID] = p.Scan.At(m).StatusOrZero().RaftIndex
	}
	if copies := w.with(copyOfFirstNode); copies != nil && asked[0].HasMember(1) && len(p.Listed) > 1 && own.data != copyOfFirstNode {
		p.CopyOn = copies[0].Name
	}
	for i, seen := range p.Scan {
		p.Scan[i].IsChecked = seen.Err == nil && !seen.IsOtherCluster(asked[0])
		if w.hasClosedPorts && seen.Tie != peerports.Own && own.state != peerports.Runs {
			p.Scan[i] = peerports.Observation{Peer: seen.Peer, URL: seen.URL, State: peerports.Off, Err: context.DeadlineExceeded}
		}
	}
	return p
}

// diagnose stands for package thisnode.
func (w world) diagnose(p Overview, here int) (own ThisNode) {
	n := w.nodes[here]
	own.Start = hint.Steps{{Where: hint.On(hint.ThisNode), Why: "start etcd", Command: p.Node.Advice.Start}}
	own.LastResort = hint.Steps{{Why: "restore a backup; the writes since that backup are lost", Command: "etcdkit snapshot list @main"}}
	if n.isUnprepared {
		own.Preparation = hint.Only(hint.Step{Why: "start the kubelet, which does not run", Command: "systemctl start kubelet"}, checkAgain())
	}
	if n.state == peerports.Runs && n.data != copyOfFirstNode && !w.isFirstStart { // a member that waits is silent
		return own
	}
	own.Data, own.IsEmpty, own.IsHeld = w.dataOf(here), n.data == noData, n.state != peerports.Runs
	if p.Node.Operable() { // only then does health read whose data it is
		own.Holding = p.Scan.Holding(p.Node, own.Data)
	}
	own.NeedsData = n.state != peerports.Runs && (own.IsEmpty || !own.Holding.IsOwn() || n.data == removedData)
	if n.state != peerports.Runs && !own.NeedsData {
		own.Restart = own.Start
	}
	return own
}

func (w world) String() string {
	var lines []string
	for i, n := range w.nodes {
		lines = append(lines, fmt.Sprintf("%s: %+v", factstest.PeerOf(i).Name, n))
	}
	return strings.Join(append(lines, string(w.extra), string(w.host)), "\n")
}
