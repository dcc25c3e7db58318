package examine

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file decides the advice of each problem. A check knows only its own problem, and proposes what ends that. If several
// problems have one fault, such as a row in the table of package advice, they all get the advice for that fault, and are
// shown as one.

// advise returns the problems with their final advice.
func advise(e *evidence, problems []problem.Problem) []problem.Problem {
	overview := e.completeOverview(problems)
	a := adviser{e, problems, overview.Listed, advice.Advise(overview)}
	advised := slices.Clone(problems)
	for i, p := range problems {
		advised[i].Advice = a.adviceFor(p)
	}
	return advised
}

type adviser struct {
	*evidence
	problems []problem.Problem // as the checks have found them
	listed   []peerports.Peer
	table    []advice.Advice
}

// adviceFor returns the advice of whoever knows most about a problem.
func (a adviser) adviceFor(p problem.Problem) hint.Ways {
	if i := slices.IndexFunc(a.problems, func(cause problem.Problem) bool { return a.explains(cause, p) }); i >= 0 {
		return a.adviceFor(a.problems[i])
	}
	if i := slices.IndexFunc(a.table, func(row advice.Advice) bool { return a.isEndedBy(p, row) }); i >= 0 {
		return a.table[i].Ways
	}
	if a.isOwnSilence(p) {
		return a.diagnosis.Advice
	}
	isOfMembers := func(found problem.Problem) bool {
		return found.Code == p.Code && found.Member == p.Member && found.Evidence == p.Evidence
	}
	if slices.ContainsFunc(a.members.Problems, isOfMembers) {
		return a.withLocalCause(p).Advice
	}
	return p.Advice
}

// explains reports whether a problem only follows from another one.
func (e *evidence) explains(cause, effect problem.Problem) bool {
	switch {
	case effect.Code == problem.QuorumNeedsAll:
		down := slices.DeleteFunc(e.members.Listed(), func(m cluster.Member) bool { return m.Learner || m.Life().Alive })
		isWhyItIsDown := isAbsence(cause) || cause.Code == problem.PeerPortClosed || cause.Code == problem.ServesNoClients
		return len(down) == 1 && cause.Member == down[0].Label() && isWhyItIsDown
	case cause.Code == problem.YetToJoin:
		return effect.Code == problem.TwoVoters || effect.Code == problem.EvenVoters
	case cause.Code == problem.PeerPortClosed:
		isCutOff := effect.Member == cause.Member && (effect.Check == problem.KindReads || effect.Code == problem.NoLeader)
		return isCutOff || effect.Code == problem.NeverStarted // a new member begins with a request to the peer ports
	case cause.Code == problem.MemoryHigh, cause.Code == problem.CPULimit, cause.Code == problem.IOLimit:
		slowness := []problem.Code{problem.SlowSyncs, problem.SlowCommits, problem.SlowApplies, problem.SlowReads, problem.RecentStalls, problem.CountedTrouble}
		hangs := effect.Code == problem.NoAnswer && e.diagnosis.Why == "" // its process runs, and its files show no fault
		return effect.Member == e.own && (hangs || slices.Contains(slowness, effect.Code))
	}
	return false
}

// isOwnSilence reports whether a problem is the one that the diagnosis of this node explains.
func (e *evidence) isOwnSilence(p problem.Problem) bool {
	return e.diagnosis.Why != "" && p.Check == problem.KindReach && p.Member == e.own
}

// isEndedBy reports whether a problem belongs to the fault that an advice is for.
func (a adviser) isEndedBy(p problem.Problem, row advice.Advice) bool {
	isBetweenMembers := slices.Contains([]problem.Kind{problem.KindReach, problem.KindQuorum, problem.KindMembers, problem.KindLeader, problem.KindReads}, p.Check)
	switch {
	case p.Code == problem.PeerPortClosed: // no repair of a member works without the port
		return false
	case p.Code == problem.CopiedData, p.Code == problem.YetToJoin:
		return row.CoversAll
	case a.isOwnSilence(p):
		return row.CoversThisNode
	case row.CoversAll:
		return isBetweenMembers && p.Severity != problem.Info
	case p.Code == problem.QuorumLost, p.Code == problem.ServesNoClients:
		return !a.known.HasQuorum
	case p.Code == problem.TwoVoters, p.Code == problem.EvenVoters:
		return a.known.HasQuorum && row.Members == nil && !row.CoversThisNode
	}
	return isAbsence(p) && slices.ContainsFunc(a.members.Members, func(m cluster.Member) bool {
		return m.Label() == p.Member && slices.Contains(row.Members, output.ID(a.idOf(m)))
	})
}

// idOf also finds the ID of an endpoint if only a peer port has returned the member list.
func (a adviser) idOf(m cluster.Member) uint64 {
	if i := slices.IndexFunc(a.listed, func(p peerports.Peer) bool { return cluster.HasURL(p.ClientURLs, m.Endpoint) }); i >= 0 && !m.Listed {
		return a.listed[i].ID
	}
	return m.ID
}

func isAbsence(p problem.Problem) bool {
	return p.Code == problem.NoAnswer || p.Code == problem.NeverStarted
}
