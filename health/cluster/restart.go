package cluster

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// NeedsAll reports whether a voter is missing, and the quorum needs all the others.
func (f Facts) NeedsAll() bool {
	v := VotingOf(f.Members)
	askedAll := !slices.ContainsFunc(f.Members, func(m Member) bool { return !m.Asked() })
	return askedAll && v.Serves() && v.Alive < v.Voters && v.CanLose() == 0
}

// BeforeRestart returns a next step that restarts voters, after what must come first to keep the quorum.
func (f Facts) BeforeRestart(next string) string {
	if !f.NeedsAll() {
		return next
	}
	return "a restart would lose the quorum now, so " + AliveFirst(f) + "\nonly then, " + next
}

// DeferRestart is BeforeRestart for the advice of a problem. A program must not follow steps that have to wait.
func (f Facts) DeferRestart(p problem.Problem) problem.Problem {
	if f.NeedsAll() {
		p.Advice = hint.Text(f.BeforeRestart(p.Advice.String()))
	}
	return p
}
