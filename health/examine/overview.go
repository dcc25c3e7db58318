package examine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// This file turns the evidence into the overview of package advice.

// scanPatience is how long a scan waits for a connection. TCP repeats a lost first packet after one second.
const scanPatience = 2 * time.Second

// splitCodes are the problems of several clusters.
func splitCodes() []problem.Code {
	return []problem.Code{problem.AnotherCluster, problem.OwnCluster, problem.WaitsBesideOtherCluster}
}

func (e *evidence) hasProblem(codes ...problem.Code) bool {
	return slices.ContainsFunc(e.members.Problems, func(p problem.Problem) bool { return slices.Contains(codes, p.Code) })
}

// silentMembers returns the IDs of the listed members of which the check has found no sign of life.
func (e *evidence) silentMembers() (ids []uint64) {
	for _, m := range e.members.Listed() {
		if !m.Runs() {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// doubtsOwnData reports whether the member of this node is silent, or answers as one on another node.
func (e *evidence) doubtsOwnData() bool {
	own := e.known.Member
	return e.known.State == thisnode.Silent || (own.Listed && !cluster.SharesURL(own.PeerURLs, e.Node.PeerURLs))
}

// seesAllMembers reports whether the check has asked each member, and no other command is changing them.
func (e *evidence) seesAllMembers() bool {
	wasSkipped := func(m cluster.Member) bool { return !m.Asked() }
	return !e.members.HasBalancer() && !slices.ContainsFunc(e.members.Members, wasSkipped) && len(e.members.Cluster.Replacing) == 0
}

// takeOverview scans the nodes if something is wrong with them. A cluster whose members all serve gets no request.
func (e *evidence) takeOverview(ctx context.Context, access ask.Access, opts cluster.Options) {
	e.overview = advice.Overview{}
	isInTrouble := e.silentMembers() != nil || e.hasProblem(append(splitCodes(), problem.QuorumLost, problem.CopiedData)...)
	needsScan := e.doubtsOwnData() || (isInTrouble && !e.IsDeciding && e.seesAllMembers())
	if !needsScan || !e.known.Node.Operable() || access.Ping == nil || access.AskPeer == nil {
		return
	}
	if access.Local.Past != nil {
		e.overview.Past = access.Local.Past()
	}
	known := peerports.Known{Node: e.Node, Past: e.overview.Past}.With(peerports.Own, peerports.Peer{Name: e.Node.MemberName, PeerURLs: e.Node.PeerURLs})
	e.overview.Scan = e.ports(access, opts).Scan(ctx, known.With(peerports.Current, peerports.Others(e.Node, e.listed())...).WithPast())
	if e.doubtsOwnData() {
		e.overview.Own = e.readOwnData(ctx, access, opts)
	}
}

func (e *evidence) ports(access ask.Access, opts cluster.Options) peerports.Ports {
	ports := peerports.Ports{
		AskPeer: access.AskPeer, Ping: access.Ping, LogsIn: access.LogsIn, Timeout: cmp.Or(opts.Timeout, cluster.DefaultTimeout), Patience: scanPatience,
		Dial: func(ctx context.Context, endpoint string) (peerports.Client, error) {
			return access.Dial(ctx, endpoint)
		},
	}
	if e.IsLive {
		ports.Timeout = live.Patience(opts.Timeout)
	}
	return ports
}

func (e *evidence) readOwnData(ctx context.Context, access ask.Access, opts cluster.Options) advice.ThisNode {
	own := e.files().Stored(ctx)
	own.Holding = e.overview.Scan.Holding(e.Node, own.Data)
	if !own.Holding.IsOnlyRemoved() || (access.LogsIn && !own.Holding.Unknowing[0].Tie.IsKnown()) {
		return own
	}
	if client, err := access.Dial(ctx, own.Holding.Unknowing[0].Endpoint()); err == nil { // without a client, it is unknown
		defer client.Close()
		own.Data.MissingWrite = e.files().MissingWrite(ctx, client, cmp.Or(opts.Timeout, cluster.DefaultTimeout))
		own.Holding = e.overview.Scan.Holding(e.Node, own.Data)
	}
	return own
}

func (e *evidence) listed() (listed []peerports.Peer) {
	for _, m := range e.members.Listed() {
		listed = append(listed, peerports.Peer{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner})
	}
	return listed
}

// completeOverview adds what the checks have found. A host that has taken no scan uses what the check has seen.
func (e *evidence) completeOverview(problems []problem.Problem) advice.Overview {
	p := e.overview
	p.Node, p.Own, p.HasQuorum, p.NewerBackup = e.known.Node, e.node.ForOverview(p.Own, e.diagnosis), e.known.HasQuorum, e.newerBackup()
	if own := e.known.Member; own.Listed && len(p.Node.PeerURLs) == 0 {
		p.Node.PeerURLs = own.PeerURLs
	}
	missesCluster := e.hasProblem(problem.AnotherCluster, problem.WaitsBesideOtherCluster) && !p.IsSplit() // as when its peer port is closed
	if p.Scan == nil || missesCluster {
		p.Scan, p.Past = e.members.Scan(p.Node.PeerURLs), e.members.Past
	}
	p.Listed, p.Applied = e.membersToRepair(p), map[uint64]uint64{}
	for _, m := range e.members.Listed() {
		if m.Runs() {
			p.Applied[m.ID] = cmp.Or(m.Status, &cluster.Status{}).Applied
		}
	}
	if i := slices.IndexFunc(problems, func(p problem.Problem) bool { return p.Code == problem.CopiedData && p.Member != e.own }); i >= 0 {
		p.CopyOn = problems[i].Member
	}
	p.HasDefaults = e.hasProblem(problem.OwnCluster) && p.Node.Etcd.Manager != distro.Kubelet // a static pod gets them only from a restore
	return p
}

// membersToRepair returns the member list if the check knows which of its members run, and whether they have quorum.
func (e *evidence) membersToRepair(p advice.Overview) (listed []peerports.Peer) {
	switch answered := p.Scan.Answered(); {
	case !e.seesAllMembers():
	case e.listed() == nil && slices.ContainsFunc(e.members.Members, lacksQuorum) && answered != nil: // only a peer port has the list
		listed = answered[0].Members
	case p.HasQuorum, e.hasProblem(problem.QuorumLost):
		listed = e.listed()
	}
	if p.Node.Operable() && !(peerports.Peer{PeerURLs: p.Node.PeerURLs}).IsAmong(listed) { // it has moved, or was removed
		return nil
	}
	return listed
}

func lacksQuorum(m cluster.Member) bool { return m.Waiting || m.IsLeaderless }

// newerBackup returns the latest backup if it is ahead of every member that answers, and otherwise nil.
func (e *evidence) newerBackup() *advice.Backup {
	isUpToDate := func(m cluster.Member) bool { return m.Status != nil && m.Status.Revision >= e.backup.latest.Revision }
	if !e.backup.isMemberBehind || slices.ContainsFunc(e.members.Members, isUpToDate) {
		return nil
	}
	return e.knownWithBackups().AsSource(e.backup.latest)
}
