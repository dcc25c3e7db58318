package examine

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file decides the advice of each problem. A check knows only its own problem, and proposes what ends that. If several
// problems have one fault, such as a row in the table of package advice, they all get the advice for that fault, and are
// shown as one. problem.Table says what each problem can follow from.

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

// withKeysFirst puts the repair of the keys before the advice to start or rejoin the node, which refuses until then. The
// problem gets the severity of the one that it holds up, so the verdict stays the same.
func withKeysFirst(problems []problem.Problem) []problem.Problem {
	problem.Sort(problems)
	at := slices.IndexFunc(problems, func(p problem.Problem) bool { return p.Code == problem.APIServerKeysDiffer })
	heldUp := slices.IndexFunc(problems, func(p problem.Problem) bool {
		next := p.Advice.String()
		return strings.Contains(next, distro.RejoinCommand) || strings.Contains(next, "etcdkit node start")
	})
	if heldUp < 0 || at <= heldUp {
		return problems
	}
	keys := problems[at]
	keys.Severity = problems[heldUp].Severity
	return slices.Insert(slices.Delete(problems, at, at+1), heldUp, keys)
}

type adviser struct {
	*evidence
	problems []problem.Problem // as the checks have found them
	listed   []peerports.Peer
	table    []advice.Advice
}

// adviceFor returns the advice of whoever knows most about a problem.
func (a adviser) adviceFor(p problem.Problem) hint.Alternatives {
	at := slices.IndexFunc(a.problems, func(other problem.Problem) bool {
		return a.follows(p, problem.Cause{Code: other.Code}, []string{other.Member})
	})
	if at >= 0 {
		return a.adviceFor(a.problems[at])
	}
	at = slices.IndexFunc(a.table, func(row advice.Advice) bool {
		if a.isOwnSilence(p) {
			return row.CoversThisNode
		}
		return a.follows(p, problem.Cause{Fault: row.Fault}, a.labelsOf(row.Members))
	})
	if at >= 0 {
		return a.table[at].Alternatives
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

// follows reports whether the row of a problem names a cause that was found on some members, and its condition holds.
func (e *evidence) follows(p problem.Problem, found problem.Cause, members []string) bool {
	return slices.ContainsFunc(p.Code.Causes(), func(c problem.Cause) bool {
		return c.Code == found.Code && c.Fault == found.Fault && e.holds(c.If, p, members)
	})
}

func (e *evidence) holds(condition problem.Condition, p problem.Problem, membersOfCause []string) bool {
	switch condition {
	case problem.SameMember:
		return slices.Contains(membersOfCause, p.Member)
	case problem.SameRunningMember:
		return slices.Contains(membersOfCause, p.Member) && !e.isOwnSilence(p)
	case problem.OnlyVoterDown:
		down := slices.DeleteFunc(e.members.Listed(), func(m cluster.Member) bool { return m.Learner || m.Life().Alive })
		return len(down) == 1 && slices.Contains(membersOfCause, down[0].Label())
	case problem.AtLeastWarning:
		return p.Severity != problem.Info
	case problem.OnlyCritical:
		return p.Severity == problem.Critical
	}
	return true
}

// isOwnSilence reports whether a problem is the one that the diagnosis of this node explains.
func (e *evidence) isOwnSilence(p problem.Problem) bool {
	return e.diagnosis.Why != "" && p.Group == problem.GroupReach && p.Member == e.own
}

// labelsOf returns the names by which the problems know the members with some IDs.
func (a adviser) labelsOf(ids []string) (labels []string) {
	for _, m := range a.members.Members {
		if slices.Contains(ids, output.ID(a.idOf(m))) {
			labels = append(labels, m.Label())
		}
	}
	return labels
}

// idOf also finds the ID of an endpoint if only a peer port has returned the member list.
func (a adviser) idOf(m cluster.Member) uint64 {
	if i := slices.IndexFunc(a.listed, func(p peerports.Peer) bool { return cluster.HasURL(p.ClientURLs, m.Endpoint) }); i >= 0 && !m.Listed {
		return a.listed[i].ID
	}
	return m.ID
}
