package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// deferRestarts applies DeferRestart to the warnings that are repaired by the restart of a voter that works.
func (j *judge) deferRestarts() {
	for i, p := range j.problems {
		isDown := slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool { return m.Label() == p.Member && !m.Life().Alive })
		if p.Severity == problem.Warning && !isDown && (p.Group == problem.GroupCerts || p.Group == problem.GroupVersion) {
			j.problems[i] = j.facts.DeferRestart(p)
		}
	}
}

// spaceSteps returns steps that free space, or else what must come first, because their command would refuse.
func (j *judge) spaceSteps(steps ...hint.Step) hint.Steps {
	full := j.facts.Alarmed(cluster.AlarmNoSpace)
	fullLearner := slices.IndexFunc(j.facts.Members, func(m cluster.Member) bool {
		return m.Learner && slices.Contains(full, m.ID) && m.Status != nil && m.Status.QuotaUsed() >= cluster.NearlyFull
	})
	isCutOff := func(m cluster.Member) bool {
		return m.Listed && !m.Learner && m.Status != nil && m.Status.LeaderID == 0
	}
	switch {
	case j.lost:
		return hint.Prose("restore the quorum first, then check again")
	case len(j.facts.Alarmed(cluster.AlarmCorrupt)) > 0:
		return hint.Prose("repair the cause of alarm CORRUPT first, then check again")
	case j.askedAll() && Hidden(j.facts) != "":
		return hint.Prose(ElsewhereNext)
	case slices.ContainsFunc(j.facts.Members, isCutOff), len(full) == 0 && j.facts.NeedsAll():
		return hint.Prose(cluster.AliveFirst(j.facts) + "; then check again")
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
