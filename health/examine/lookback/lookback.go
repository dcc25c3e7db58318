// Package lookback adds to a health report what a short check cannot show: what has happened before it,
// how close the etcd of this node is to the limits of its cgroup, and which settings etcd's guides warn of.
//
// Each part reads its evidence in one function, and judges it in a pure one. No finding is critical. They are kept out
// of verdict.Judge, so that the safety checks of maintenance cannot be held up by the trouble that they repair.
package lookback

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health/problem"
)

// IsNote reports whether a problem is a note of this package, which says nothing about the present state of its member.
func IsNote(p problem.Problem) bool {
	isOwn := p.Group == problem.GroupHistory || p.Group == problem.GroupResources || p.Group == problem.GroupSettings
	return isOwn && p.Severity == problem.Info
}

func find(s problem.Severity, member string, code problem.Code, next, evidence string, args ...any) []problem.Problem {
	found := problem.New(s, code, fmt.Sprintf(evidence, args...), next)
	found.Member = member
	return []problem.Problem{found}
}

// often is the number of events from which chance is an unlikely explanation.
const often = 4
