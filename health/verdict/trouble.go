package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// urgentExpiry is the remaining life of a certificate below which it is a trouble.
const urgentExpiry = 14 * cluster.Day

// Troubles returns the critical problems, and the warnings that need a person if they last: a voter does not answer, a
// certificate expires within 14 days, the quota or the disk is nearly full, or data was lost. So does a learner that lacks its vote.
func (r Report) Troubles() []problem.Problem {
	return slices.DeleteFunc(slices.Clone(r.Problems), func(p problem.Problem) bool {
		return p.Severity != problem.Critical && (p.Severity != problem.Warning || !r.isUrgent(p)) && !r.lacksVote(p)
	})
}

// lacksVote reports a learner that has caught up, and with whose vote the cluster would tolerate more failures. A command
// that adds a member promotes it as soon as it has caught up, so none is going to if this lasts.
func (r Report) lacksVote(p problem.Problem) bool {
	voting := cluster.VotingOf(r.Members)
	return p.Code == problem.Learner && voting.With(true).CanLose() > voting.CanLose() &&
		slices.ContainsFunc(r.Members, func(m cluster.Member) bool { return m.Label() == p.Member && m.Life().Alive })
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
