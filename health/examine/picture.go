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

func isRunning(m health.Member) bool { return m.Reachable || m.Waiting || m.Life().Seen }

// silentMembers returns the IDs of the listed members of which the check has found no sign of life.
func (e *evidence) silentMembers() (ids []uint64) {
	for _, m := range e.members.Listed() {
		if !isRunning(m) {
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
	e.picture = recovery.Picture{Node: e.Node}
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

// completePicture adds what the checks have found. It reports false if the table of package recovery does not apply.
func (e *evidence) completePicture(problems []health.Problem) (recovery.Picture, bool) {
	p := e.picture
	p.Own, p.HasQuorum, p.NewerBackup = e.node.ForPicture(p.Own, e.diagnosis), e.known.HasQuorum, e.newerBackup()
	p.Applied = map[uint64]uint64{}
	for _, m := range e.members.Listed() {
		if isRunning(m) {
			p.Applied[m.ID] = cmp.Or(m.Status, &health.Status{}).Applied
		}
	}
	switch {
	case e.known.Member.Waiting && len(p.Applied) == 0 && len(p.Survey) > 0: // only its peer port has the member list
		p.Listed = p.Survey[0].Members
	case p.HasQuorum, e.hasProblem(problem.QuorumLost):
		p.Listed = e.listed()
	}
	if isListed := (recovery.Peer{PeerURLs: e.Node.PeerURLs}).IsAmong(p.Listed); !isListed { // it has moved, or was removed
		p.Listed = nil
	}
	if i := slices.IndexFunc(problems, func(p health.Problem) bool { return p.Code == problem.CopiedData && p.Member != e.own }); i >= 0 {
		p.CopyOn = problems[i].Member
	}
	// A packaged etcd also starts with etcd's defaults before it has any settings, so they do not show a restore.
	hasStartedUnconfigured := e.hasProblem(problem.OwnCluster) && e.Node.Etcd.Manager != distro.Kubelet
	missesCluster := e.hasProblem(problem.AnotherCluster, problem.WaitsBesideOtherCluster) && !p.IsSplit() // as when its peer port is closed
	lacksSurvey := p.Survey == nil && (e.silentMembers() != nil || !p.HasQuorum || p.CopyOn != "")
	return p, e.known.Node.Operable() && e.seesAllMembers() && !lacksSurvey && !hasStartedUnconfigured && !missesCluster
}

// newerBackup returns the latest backup if it is ahead of every member that answers, and otherwise nil.
func (e *evidence) newerBackup() *recovery.Backup {
	isUpToDate := func(m health.Member) bool { return m.Status != nil && m.Status.Revision >= e.backup.latest.Revision }
	if !e.backup.isMemberBehind || slices.ContainsFunc(e.members.Members, isUpToDate) {
		return nil
	}
	return e.knownWithBackups().AsSource(e.backup.latest)
}
