// Package lookback adds to a health report what the one second of a check cannot show: what has happened before it,
// how close the etcd of this node is to the limits of its cgroup, and which settings etcd's guides warn of.
//
// Each part reads its evidence in one function, and judges it in a pure one. No finding is critical. They are kept out
// of health.Judge, so that the guards of maintenance cannot be held up by the trouble that they repair.
package lookback

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/problem"
)

// IsNote reports whether a problem is a note of this package, which says nothing about the present state of its member.
func IsNote(p health.Problem) bool {
	isOwn := p.Check == health.KindHistory || p.Check == health.KindResources || p.Check == health.KindSettings
	return isOwn && p.Severity == health.Info
}

func find(s health.Severity, member string, code problem.Code, next, evidence string, args ...any) []health.Problem {
	found := health.NewProblem(s, code, fmt.Sprintf(evidence, args...), next)
	found.Member = member
	return []health.Problem{found}
}

// often is the number of events from which chance is an unlikely explanation.
const often = 4
