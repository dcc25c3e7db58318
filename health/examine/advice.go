package examine

import (
	"slices"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file gives each fault one list of steps. A check knows only its own problem. If several problems have one fault,
// such as a row in the table of package recovery, they all get the steps for that fault, and are shown as one.

// advise sets the steps of each problem whose fault is known.
func advise(e *evidence, problems []health.Problem) []health.Problem {
	var table []recovery.Advice
	picture, applies := e.completePicture(problems)
	if applies {
		table = recovery.Advise(picture)
	}
	for i, p := range problems {
		if at := slices.IndexFunc(table, func(a recovery.Advice) bool { return e.isEndedBy(p, a) }); at >= 0 {
			problems[i].Advice = table[at].Ways
		}
	}
	e.blameBrake(problems)
	if !applies {
		return problems
	}
	for i, effect := range problems {
		if at := slices.IndexFunc(problems, func(cause health.Problem) bool { return e.explains(cause, effect) }); at >= 0 {
			problems[i].Advice = problems[at].Advice
		}
	}
	return problems
}

// explains reports whether a problem only follows from another one.
func (e *evidence) explains(cause, effect health.Problem) bool {
	if effect.Code == problem.QuorumNeedsAll {
		down := slices.DeleteFunc(e.members.Listed(), func(m health.Member) bool { return m.Learner || m.Life().Alive })
		isWhyItIsDown := isAbsence(cause) || cause.Code == problem.PeerPortClosed || cause.Code == problem.ServesNoClients
		return len(down) == 1 && cause.Member == down[0].Label() && isWhyItIsDown
	}
	isCutOff := effect.Check == health.KindReads || effect.Code == problem.NoLeader
	return cause.Code == problem.PeerPortClosed && effect.Member == cause.Member && isCutOff
}

// blameBrake gives the steps of a limit to the problems that follow from it, and puts it before them.
func (e *evidence) blameBrake(problems []health.Problem) {
	at := slices.IndexFunc(problems, func(p health.Problem) bool {
		return p.Code == problem.MemoryHigh || p.Code == problem.CPULimit || p.Code == problem.IOLimit
	})
	if at < 0 {
		return
	}
	slowness := []problem.Code{problem.SlowSyncs, problem.SlowCommits, problem.SlowApplies, problem.SlowReads, problem.RecentStalls, problem.CountedTrouble}
	for i, p := range problems {
		hangs := p.Code == problem.NoAnswer && e.diagnosis.Why == "" // its process runs, and its files show no fault
		if p.Member != e.own || (!hangs && !slices.Contains(slowness, p.Code)) {
			continue
		}
		problems[i].Advice = problems[at].Advice
		if isCritical(p) {
			problems[at].Severity = health.Critical
		}
	}
}

// isOwnSilence reports whether a problem is the one that the diagnosis of this node explains.
func (e *evidence) isOwnSilence(p health.Problem) bool {
	return e.diagnosis.Why != "" && p.Check == health.KindReach && p.Member == e.own
}

// isEndedBy reports whether a problem belongs to the fault that an advice is for.
func (e *evidence) isEndedBy(p health.Problem, advice recovery.Advice) bool {
	isBetweenMembers := slices.Contains([]health.Kind{health.KindReach, health.KindQuorum, health.KindMembers, health.KindLeader, health.KindReads}, p.Check)
	switch {
	case p.Code == problem.PeerPortClosed: // no repair of a member works without the port
		return false
	case p.Code == problem.CopiedData:
		return advice.CoversAll
	case e.isOwnSilence(p):
		return advice.CoversThisNode
	case advice.CoversAll:
		return isBetweenMembers && p.Severity != health.Info
	case p.Code == problem.QuorumLost, p.Code == problem.ServesNoClients:
		return !e.known.HasQuorum
	case p.Code == problem.TwoVoters, p.Code == problem.EvenVoters:
		return e.known.HasQuorum && advice.Members == nil && !advice.CoversThisNode
	}
	return isAbsence(p) && slices.ContainsFunc(e.members.Members, func(m health.Member) bool {
		return m.Label() == p.Member && slices.Contains(advice.Members, output.ID(m.ID))
	})
}

func isAbsence(p health.Problem) bool {
	return p.Code == problem.NoAnswer || p.Code == problem.NeverStarted
}
