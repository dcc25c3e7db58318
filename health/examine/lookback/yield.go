package lookback

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// ForScreen returns the problems of a report. In an outage, whose steps have to fit on a screen, it omits all notes of
// this package, and those on slowness, which an outage causes by itself.
func ForScreen(r verdict.Report) []problem.Problem {
	isDown := func(m cluster.Member) bool { return m.Asked() && !m.Life().Alive }
	if r.Verdict == verdict.Unhealthy || r.Verdict == verdict.Unknown || slices.ContainsFunc(r.Members, isDown) {
		return slices.DeleteFunc(slices.Clone(r.Problems), func(p problem.Problem) bool {
			return IsNote(p) || (p.Severity == problem.Info && p.Group == problem.GroupMetrics)
		})
	}
	return r.Problems
}

// WithoutDistractions returns the problems without those notes on the past that would distract from a warning, and the
// number of these notes. A note stays if it can explain a warning.
func WithoutDistractions(problems []problem.Problem) (kept []problem.Problem, omitted int) {
	serious := slices.DeleteFunc(slices.Clone(problems), func(p problem.Problem) bool { return p.Severity == problem.Info })
	kept = slices.DeleteFunc(slices.Clone(problems), func(note problem.Problem) bool {
		return len(serious) > 0 && isPast(note) && !slices.ContainsFunc(serious, func(p problem.Problem) bool { return canExplain(note, p) })
	})
	return kept, len(problems) - len(kept)
}

// isPast reports whether a problem is a note on trouble that is over.
func isPast(p problem.Problem) bool {
	return p.Severity == problem.Info && slices.Contains([]problem.Code{
		problem.RecentElections, problem.RecentStalls, problem.RecentRestarts, problem.CountedTrouble,
		problem.CPULimitSinceStart, problem.MemoryHighSinceStart,
	}, p.Code)
}

// canExplain reports whether p says that the member of a note, or the whole cluster, is slow or unstable.
func canExplain(note, p problem.Problem) bool {
	return (p.Member == note.Member || p.Member == "") && slices.Contains([]problem.Group{
		problem.GroupLeader, problem.GroupReads, problem.GroupLag, problem.GroupMetrics, problem.GroupResources, problem.GroupHistory,
	}, p.Group)
}
