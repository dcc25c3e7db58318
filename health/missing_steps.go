package health

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
)

// missing reports a member of the member list that does not answer.
func (j *judge) missing(m Member) {
	const elsewhere = "\nif only this host cannot reach the advertised URL, use another host or other --endpoints"
	replace := "\nif the member cannot be recovered, replace it" + j.replaceNext(m)
	mayBeHidden := m.FromList && ReadsServed(j.facts)
	seemsDown := (m.refused() || m.cause == causeUnreachable) && !MayLive(j.facts, m)
	next := j.unlessLost(j.startNext(m), replace)
	switch {
	case mayBeHidden && !seemsDown:
		next = m.advice() + elsewhere
	case mayBeHidden && !m.refused():
		next = j.unlessLost(m.advice()+elsewhere, replace)
	}
	j.find(Warning, m.Label(), problem.NoAnswer, next, "%s", noAnswer(m))
}

// lostQuorum reports a cluster that has no quorum.
func (j *judge) lostQuorum() {
	why, next := LostQuorum(j.facts)
	if why == "" {
		return
	}
	j.lost = true
	if split := j.split(); len(split.Sides) > 1 && (split.IsAfterRestore() || j.facts.local.Node.Operable()) { // to start the other nodes would not bring them back
		if slices.ContainsFunc(split.Sides, func(s recovery.Side) bool { return s.HasReplaced(split.Sides[0]) }) {
			why += "; a restore has replaced this cluster"
		}
		j.offer("", problem.QuorumLost, split.Ways(), "%s", why)
		return
	}
	j.find(Critical, "", problem.QuorumLost, next, "%s", why)
}
