package health

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// needsAll reports whether a voter is missing, and the quorum needs all the others.
func (f Facts) needsAll() bool {
	v := VotingOf(f.Members)
	askedAll := !slices.ContainsFunc(f.Members, func(m Member) bool { return !m.Asked() })
	return askedAll && v.Serves() && v.Alive < v.Voters && v.CanLose() == 0
}

// BeforeRestart returns a next step that restarts voters, after what must come first to keep the quorum.
func (f Facts) BeforeRestart(next string) string {
	if !f.needsAll() {
		return next
	}
	return "a restart would lose the quorum now, so " + AliveFirst(f) + "\nonly then, " + next
}

// DeferRestart is BeforeRestart for the advice of a problem. A program must not follow steps that have to wait.
func (f Facts) DeferRestart(p Problem) Problem {
	if f.needsAll() {
		p.Advice = hint.Text(f.BeforeRestart(p.Advice.String()))
	}
	return p
}

// deferRestarts applies DeferRestart to the warnings that are repaired by the restart of a voter that works.
func (j *judge) deferRestarts() {
	for i, p := range j.problems {
		isDown := slices.ContainsFunc(j.facts.Members, func(m Member) bool { return m.Label() == p.Member && !m.Life().Alive })
		if p.Severity == Warning && !isDown && (p.Check == KindCerts || p.Check == KindVersion) {
			j.problems[i] = j.facts.DeferRestart(p)
		}
	}
}

// spaceSteps returns steps that free space, or else what must come first, because their command would refuse.
func (j *judge) spaceSteps(steps ...hint.Step) hint.Steps {
	full := j.facts.Alarmed(AlarmNoSpace)
	fullLearner := slices.IndexFunc(j.facts.Members, func(m Member) bool {
		return m.Learner && slices.Contains(full, m.ID) && m.Status != nil && m.Status.QuotaUsed() >= NearlyFull
	})
	isCutOff := func(m Member) bool { return m.Listed && !m.Learner && m.Status != nil && m.Status.LeaderID == 0 }
	switch {
	case j.lost:
		return hint.Prose("restore the quorum first, then check again")
	case len(j.facts.Alarmed(AlarmCorrupt)) > 0:
		return hint.Prose("repair the cause of alarm CORRUPT first, then check again")
	case j.askedAll() && Hidden(j.facts) != "":
		return hint.Prose(ElsewhereNext)
	case slices.ContainsFunc(j.facts.Members, isCutOff), len(full) == 0 && j.facts.needsAll():
		return hint.Prose(AliveFirst(j.facts) + "; then check again")
	case fullLearner >= 0:
		return hint.Steps{{
			Why:     "etcd does not defragment a learner: restart it with a larger --quota-backend-bytes, or remove it; then check again",
			Command: hint.ShellLine("etcdkit", "member", "remove", j.facts.Members[fullLearner].IDHex),
		}}
	case len(full) > 0:
		steps = recoverSteps()
	}
	return steps
}
