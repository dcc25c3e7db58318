package examine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// This file turns the evidence into the picture of package recovery.

// surveyPatience is how long a survey waits for a connection. TCP repeats a lost first packet after one second.
const surveyPatience = 2 * time.Second

// splitCodes are the problems of several clusters.
func splitCodes() []problem.Code {
	return []problem.Code{problem.AnotherCluster, problem.OwnCluster, problem.WaitsBesideOtherCluster}
}

func (e *evidence) hasProblem(codes ...problem.Code) bool {
	return slices.ContainsFunc(e.members.Problems, func(p health.Problem) bool { return slices.Contains(codes, p.Code) })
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
	return e.known.State == diagnosis.Silent || (own.Listed && !health.SharesURL(own.PeerURLs, e.Node.PeerURLs))
}

// seesAllMembers reports whether the check has asked each member, and no other command is changing them.
func (e *evidence) seesAllMembers() bool {
	wasSkipped := func(m health.Member) bool { return !m.Asked() }
	return !e.members.HasBalancer() && !slices.ContainsFunc(e.members.Members, wasSkipped) && len(e.members.Cluster.Replacing) == 0
}

// takePicture surveys the nodes if something is wrong with them. A cluster whose members all serve gets no request.
func (e *evidence) takePicture(ctx context.Context, doors health.Doors, opts health.Options) {
	e.picture = recovery.Picture{}
	isInTrouble := e.silentMembers() != nil || e.hasProblem(append(splitCodes(), problem.QuorumLost, problem.CopiedData)...)
	needsSurvey := e.doubtsOwnData() || (isInTrouble && !e.IsDeciding && e.seesAllMembers())
	if !needsSurvey || !e.known.Node.Operable() || doors.Knock == nil || doors.AskPeer == nil {
		return
	}
	if doors.Local.Past != nil {
		e.picture.Past = doors.Local.Past()
	}
	known := recovery.Known{Node: e.Node, Past: e.picture.Past}.With(recovery.Own, recovery.Peer{Name: e.Node.MemberName, PeerURLs: e.Node.PeerURLs})
	e.picture.Survey = e.ports(doors, opts).Survey(ctx, known.With(recovery.Current, recovery.Others(e.Node, e.listed())...).WithPast())
	if e.doubtsOwnData() {
		e.picture.Own = e.readOwnData(ctx, doors, opts)
	}
}

func (e *evidence) ports(doors health.Doors, opts health.Options) recovery.Ports {
	ports := recovery.Ports{
		AskPeer: doors.AskPeer, Knock: doors.Knock, LogsIn: doors.LogsIn, Timeout: cmp.Or(opts.Timeout, health.DefaultTimeout), Patience: surveyPatience,
		Dial: func(ctx context.Context, endpoint string) (recovery.Client, error) { return doors.Dial(ctx, endpoint) },
	}
	if e.IsLive {
		ports.Timeout = live.Patience(opts.Timeout)
	}
	return ports
}

func (e *evidence) readOwnData(ctx context.Context, doors health.Doors, opts health.Options) recovery.ThisNode {
	own := e.files().Stored(ctx)
	own.Holding = e.picture.Survey.Holding(e.Node, own.Data)
	if !own.Holding.IsOnlyRemoved() || (doors.LogsIn && !own.Holding.Unknowing[0].Tie.IsKnown()) {
		return own
	}
	if client, err := doors.Dial(ctx, own.Holding.Unknowing[0].Endpoint()); err == nil { // without a client, it is unknown
		defer client.Close()
		own.Data.MissingWrite = e.files().MissingWrite(ctx, client, cmp.Or(opts.Timeout, health.DefaultTimeout))
		own.Holding = e.picture.Survey.Holding(e.Node, own.Data)
	}
	return own
}

func (e *evidence) listed() (listed []recovery.Peer) {
	for _, m := range e.members.Listed() {
		listed = append(listed, recovery.Peer{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner})
	}
	return listed
}

// completePicture adds what the checks have found. A host that has taken no survey uses what the check has seen.
func (e *evidence) completePicture(problems []health.Problem) recovery.Picture {
	p := e.picture
	p.Node, p.Own, p.HasQuorum, p.NewerBackup = e.known.Node, e.node.ForPicture(p.Own, e.diagnosis), e.known.HasQuorum, e.newerBackup()
	if own := e.known.Member; own.Listed && len(p.Node.PeerURLs) == 0 {
		p.Node.PeerURLs = own.PeerURLs
	}
	missesCluster := e.hasProblem(problem.AnotherCluster, problem.WaitsBesideOtherCluster) && !p.IsSplit() // as when its peer port is closed
	if p.Survey == nil || missesCluster {
		p.Survey, p.Past = e.members.Survey(p.Node.PeerURLs), e.members.Past()
	}
	p.Listed, p.Applied = e.membersToRepair(p), map[uint64]uint64{}
	for _, m := range e.members.Listed() {
		if m.Runs() {
			p.Applied[m.ID] = cmp.Or(m.Status, &health.Status{}).Applied
		}
	}
	if i := slices.IndexFunc(problems, func(p health.Problem) bool { return p.Code == problem.CopiedData && p.Member != e.own }); i >= 0 {
		p.CopyOn = problems[i].Member
	}
	p.HasDefaults = e.hasProblem(problem.OwnCluster) && p.Node.Etcd.Manager != distro.Kubelet // a static pod gets them only from a restore
	return p
}

// membersToRepair returns the member list if the check knows which of its members run, and whether they have quorum.
func (e *evidence) membersToRepair(p recovery.Picture) (listed []recovery.Peer) {
	switch answered := p.Survey.Answered(); {
	case !e.seesAllMembers():
	case e.listed() == nil && slices.ContainsFunc(e.members.Members, lacksQuorum) && answered != nil: // only a peer port has the list
		listed = answered[0].Members
	case p.HasQuorum, e.hasProblem(problem.QuorumLost):
		listed = e.listed()
	}
	if p.Node.Operable() && !(recovery.Peer{PeerURLs: p.Node.PeerURLs}).IsAmong(listed) { // it has moved, or was removed
		return nil
	}
	return listed
}

func lacksQuorum(m health.Member) bool { return m.Waiting || m.IsLeaderless }

// newerBackup returns the latest backup if it is ahead of every member that answers, and otherwise nil.
func (e *evidence) newerBackup() *recovery.Backup {
	isUpToDate := func(m health.Member) bool { return m.Status != nil && m.Status.Revision >= e.backup.latest.Revision }
	if !e.backup.isMemberBehind || slices.ContainsFunc(e.members.Members, isUpToDate) {
		return nil
	}
	return e.knownWithBackups().AsSource(e.backup.latest)
}
