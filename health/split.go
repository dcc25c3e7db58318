package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/internal/continuation"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// member returns the member that has answered, or the zero value if its cluster has several, and lists it at another address.
func (s sighting) member() etcd.RosterMember {
	if len(s.Members) == 1 {
		return s.Members[0]
	}
	for _, m := range s.Members {
		if HasURL(m.PeerURLs, s.url) || HasURL(m.ClientURLs, s.url) {
			return m
		}
	}
	return etcd.RosterMember{}
}

// node returns the name by which advice knows the node that has answered. Members on one machine differ only in their ports.
func (s sighting) node() string {
	if isLocalURL(s.url) {
		return cmp.Or(s.member().Name, s.url)
	}
	if s.member().Name == "default" { // etcd's own default, which a restore leaves until the member has published its name
		return cmp.Or(etcd.HostOf(s.url), s.url)
	}
	return cmp.Or(s.member().Node(s.Members), etcd.HostOf(s.url), s.url)
}

// mayBeCopy reports whether the node may run with a copy of another member's data. Such an etcd answers with the ID of
// that member, and soon publishes its own name for it, which is then listed twice.
func (s sighting) mayBeCopy() bool {
	return s.isOtherMember || isNameListedTwice(s.member(), s.Members)
}

// examineSplit asks both sides of a split what their peer ports do not tell. Without a split, it sends no request.
func (f *Facts) examineSplit(ctx context.Context, doors Doors, probes []*probe, opts Options) {
	var others []*sighting
	for i, s := range f.former {
		if s.isRival() && (s.isKnown || !doors.LogsIn) { // an unknown host must not get the password
			others = append(others, &f.former[i].sighting)
		}
	}
	for _, p := range probes {
		if p.second != nil {
			others = append(others, p.second)
		}
	}
	if len(others) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, opts.timeout())
	defer cancel()
	var wg sync.WaitGroup
	for _, s := range others {
		wg.Go(func() { s.askClientPort(ctx, doors) })
	}
	if i := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable && !p.Learner }); i >= 0 {
		f.replaces = replacedBy(ctx, probes[i].client, probes[i].who.cluster)
	}
	wg.Wait()
}

// askClientPort adds the status of the member, and the clusters that its own has replaced.
func (s *sighting) askClientPort(ctx context.Context, doors Doors) {
	urls := s.member().ClientURLs
	at := slices.IndexFunc(urls, func(u string) bool { return isLocalURL(u) == isLocalURL(s.url) })
	if at < 0 {
		return
	}
	if err := doors.Knock(ctx, urls[at]); err != nil { // a client would keep trying
		failure, ok := errors.AsType[*net.OpError](err)
		isConnected := !ok || failure.Op != "dial"
		s.isWaiting = isConnected && isTimeout(err)
		return
	}
	client, err := doors.Dial(ctx, urls[at])
	if err != nil {
		return
	}
	defer client.Close()
	if resp, err := client.Status(ctx, urls[at]); err == nil && resp.Header.GetClusterId() == s.Cluster {
		s.status, s.replaces = statusOf(resp), replacedBy(ctx, client, s.Cluster)
		s.isOtherMember = resp.Header.GetMemberId() != s.member().ID
	}
}

// replacedBy returns the IDs of the clusters that a restore has replaced with this one.
func replacedBy(ctx context.Context, client Client, cluster uint64) (ids []string) {
	claims, _ := continuation.Read(ctx, client, cluster) // without them, the advice offers both ways
	for _, claim := range claims {
		ids = append(ids, claim.ClusterID)
	}
	return ids
}

// A side is one of the two clusters of a split.
type side struct {
	cluster   uint64
	isOwn     bool
	listed    []etcd.RosterMember
	running   []etcd.RosterMember // sorted by name
	serving   []etcd.RosterMember // the running voters that can send a snapshot
	hasQuorum bool
	// mayBeCopies are the running members that may have the data of another member. The quorum may rest on such a copy,
	// and then no node can join.
	mayBeCopies []voter
	replaces    []string
	revision    int64 // 0 if unknown
	raftIndex   uint64
	// unlistedURL is where its only member serves peers, if its member list has the default URL instead. No node can join then.
	unlistedURL string
}

// hasDefaultURL reports whether a member list is that of a restore or a start without any flags.
func hasDefaultURL(listed []etcd.RosterMember) bool {
	return len(listed) == 1 && slices.Equal(listed[0].PeerURLs, []string{defaultPeerURL})
}

// isSame reports whether two answers come from one cluster. All that have begun with etcd's defaults have the same IDs.
func (s sighting) isSame(other sighting) bool {
	shareMember := !hasDefaultURL(s.Members) && slices.ContainsFunc(other.Members, func(m etcd.RosterMember) bool { return s.lists(m.PeerURLs) })
	return s.Cluster == other.Cluster && (s.url == other.url || shareMember)
}

func (s side) hasReplaced(other side) bool {
	return slices.Contains(s.replaces, output.ID(other.cluster))
}

func (m Member) inRoster() etcd.RosterMember {
	return etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner}
}

func (f Facts) roster() (listed []etcd.RosterMember) {
	for _, m := range f.Listed() {
		listed = append(listed, m.inRoster())
	}
	return listed
}

// ownSide returns the cluster that was checked.
func (j *judge) ownSide() side {
	own := side{cluster: j.facts.Cluster.ID, isOwn: true, listed: j.facts.roster(), replaces: j.facts.replaces}
	for _, m := range j.facts.Listed() {
		member := m.inRoster()
		isOtherEtcd := m.second != nil || len(m.OtherAnswers) > 0
		if m.Reachable || (m.servesPeers() && !isOtherEtcd) {
			own.running = append(own.running, member)
		}
		if m.Status != nil && !m.Learner {
			own.serving, own.revision = append(own.serving, member), max(own.revision, m.Status.Revision)
			own.raftIndex = max(own.raftIndex, m.Status.Index)
		}
	}
	if hasDefaultURL(own.listed) {
		own.unlistedURL = strings.Join(j.facts.local.PeerURLs, ",")
	}
	lost, _ := LostQuorum(j.facts)
	own.hasQuorum = lost == "" && !j.mayLackQuorum()
	slices.SortFunc(own.running, byName)
	return own
}

// sideOf returns another cluster, from the answers of all its members.
//
// The cluster has quorum if the status of a member names a leader. Members that demand a password return no status. Such a
// cluster counts as having quorum if most of its voters run and all running members serve clients. After a start, etcd
// serves clients only once it has found a quorum.
func (f Facts) sideOf(seen sighting) side {
	other := side{cluster: seen.Cluster, listed: seen.Members}
	if hasDefaultURL(seen.Members) && !isLocalURL(seen.url) {
		other.unlistedURL = seen.url
	}
	isWaiting := false
	for _, s := range f.rivals() {
		member := s.member()
		member.Name = s.node()
		isCounted := slices.ContainsFunc(other.running, func(m etcd.RosterMember) bool { return SharesURL(m.PeerURLs, member.PeerURLs) })
		if !s.isSame(seen) || isCounted {
			continue
		}
		other.running = append(other.running, member)
		other.replaces = append(other.replaces, s.replaces...)
		isWaiting = isWaiting || s.isWaiting
		if suspect := (voter{node: oneLine(member.Name)}); s.mayBeCopy() && !slices.Contains(other.mayBeCopies, suspect) {
			other.mayBeCopies = append(other.mayBeCopies, suspect)
		}
		if s.status != nil && !member.Learner {
			other.serving, other.revision = append(other.serving, member), max(other.revision, s.status.Revision)
			other.raftIndex = max(other.raftIndex, s.status.Index)
			other.hasQuorum = other.hasQuorum || s.status.LeaderID != 0
		}
	}
	slices.SortFunc(other.running, byName)
	voting := Voting{Voters: len(votersAmong(other.listed)), Alive: len(votersAmong(other.running))}
	if other.serving == nil && voting.Serves() && !isWaiting {
		other.serving, other.hasQuorum = votersAmong(other.running), true
	}
	return other
}

// otherSides returns each rival cluster once, beginning with the one that was seen.
func (f Facts) otherSides(seen sighting) (sides []side) {
	var counted []sighting
	for _, s := range append([]sighting{seen}, f.rivals()...) {
		if !slices.ContainsFunc(counted, s.isSame) {
			counted, sides = append(counted, s), append(sides, f.sideOf(s))
		}
	}
	return sides
}

// rivals returns the answers of other clusters that have to do with this one.
func (f Facts) rivals() (all []sighting) {
	for _, s := range f.former {
		if s.isRival() {
			all = append(all, s.sighting)
		}
	}
	for _, m := range f.Members {
		if m.second != nil {
			all = append(all, *m.second)
		}
	}
	return all
}

func byName(a, b etcd.RosterMember) int { return cmp.Compare(a.Name, b.Name) }

func votersAmong(members []etcd.RosterMember) []etcd.RosterMember {
	return slices.DeleteFunc(slices.Clone(members), func(m etcd.RosterMember) bool { return m.Learner })
}

// revisionsBeside returns the revisions of both clusters as the end of a sentence, or "" if they are unknown.
func (j *judge) revisionsBeside(s sighting) string {
	own := j.ownSide().revision
	if own == 0 || s.status == nil {
		return ""
	}
	return fmt.Sprintf("; its revision is %d, and this node's is %d", s.status.Revision, own)
}
