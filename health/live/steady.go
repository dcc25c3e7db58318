package live

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

const (
	// steadyTicks is in how many measurements in a row a member must be slow before the verdict says so, and
	// then in how many it must be fast before the verdict is good again.
	steadyTicks = 3
	// recentTime is how long a problem that has ended is still listed.
	recentTime = time.Minute
)

// observation is a problem that may last only for a moment.
type observation struct {
	problem problem.Problem
	ticks   int // measurements in a row that have it; a steady problem may miss fewer than steadyTicks
	missing int // measurements in a row that do not have it
	last    time.Time
}

// isMomentary reports whether one measurement is not enough for a problem: a single one can be slow by chance.
func isMomentary(p problem.Problem) bool {
	isMeasured := p.Group == problem.GroupReads || p.Group == problem.GroupMetrics || p.Code == problem.CPULimit
	return p.Severity == problem.Warning && isMeasured
}

// steady lowers the problems of members that were slow only for a moment to infos, and adds those that ended recently.
// Members that do not answer are critical if no voter does.
func (m *Monitor) steady(r *verdict.Report) {
	known := m.observations
	m.observations = nil
	r.Problems = slices.Clone(r.Problems)
	for i, p := range r.Problems {
		if !isMomentary(p) {
			continue
		}
		s := observation{problem: p, ticks: 1, last: r.Time}
		if at := slices.IndexFunc(known, func(old observation) bool { return isSame(old.problem, p) }); at >= 0 {
			s.ticks += known[at].ticks
			known = slices.Delete(known, at, at+1)
		}
		m.observations = append(m.observations, s)
		if s.ticks < steadyTicks {
			r.Problems[i].Severity = problem.Info
		}
	}
	r.Problems = append(r.Problems, m.recent(known, r.Time)...)
	r.Conclude()
	if r.Verdict == verdict.Unknown && !r.VoterAnswered() {
		markOutage(r.Problems)
	}
}

// markOutage shows the members that do not answer as critical. The verdict stays unknown, as in a single check.
func markOutage(problems []problem.Problem) {
	for i, p := range problems {
		if p.Group == problem.GroupReach && p.Severity == problem.Warning {
			problems[i].Severity = problem.Critical
		}
	}
	problem.Sort(problems)
}

// recent returns the problems that this measurement does not have. A steady one remains a warning until enough
// measurements in a row are without it.
func (m *Monitor) recent(known []observation, now time.Time) (all []problem.Problem) {
	for _, old := range known {
		old.missing++
		if old.ticks < steadyTicks || old.missing >= steadyTicks {
			old.ticks = 0
		}
		if old.ticks == 0 && now.Sub(old.last) > recentTime {
			continue
		}
		m.observations = append(m.observations, old)
		p := old.problem
		p.Evidence = Recently + p.Evidence
		if old.ticks == 0 {
			p.Severity = problem.Info
			p.Ended = true
		}
		all = append(all, p)
	}
	return all
}

// Recently begins the evidence of a problem that this measurement does not have.
const Recently = "recently: "

// isSame reports whether two problems differ at most in their measurements.
func isSame(a, b problem.Problem) bool {
	return a.Member == b.Member && a.Code == b.Code
}
