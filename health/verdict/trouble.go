package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// urgentExpiry is the remaining life of a certificate below which it is a trouble.
const urgentExpiry = 14 * cluster.Day

// Troubles returns the critical problems, and the warnings that need a person if they last: a voter does not answer, a
// certificate expires within 14 days, the quota or the disk is nearly full, or data was lost.
func (r Report) Troubles() []problem.Problem {
	return slices.DeleteFunc(slices.Clone(r.Problems), func(p problem.Problem) bool {
		return p.Severity != problem.Critical && (p.Severity != problem.Warning || !r.isUrgent(p))
	})
}

func (r Report) isUrgent(p problem.Problem) bool {
	switch p.Code {
	case problem.NoAnswer, problem.NeverStarted, problem.ServesNoClients:
		listed := r.Listed()
		seesOnlyBalancer := r.HasBalancer() && !slices.ContainsFunc(listed, func(m cluster.Member) bool { return m.Reachable })
		return !seesOnlyBalancer && slices.ContainsFunc(listed, func(m cluster.Member) bool { return m.Label() == p.Member && !m.Learner })
	case problem.CertificateExpires, problem.CertificateFileExpires:
		return p.ExpiresIn <= urgentExpiry
	default:
		return p.Code == problem.QuotaNearlyFull || p.Code == problem.DiskNearlyFull || p.Code == problem.DataLost
	}
}
