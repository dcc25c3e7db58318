package maintain

import "github.com/etcdkit/etcdkit/health/cluster"

// GuardStop returns the effect on quorum if a member stops, and ErrRefused if the other voters have no quorum
// without it. The member still counts as a voter, because only a quorum can remove it.
func GuardStop(facts cluster.Facts, id uint64) (Change, error) {
	c := Change{Before: cluster.VotingOf(facts.Members)}
	c.After = c.Before
	m, err := listedMember(facts, id)
	if err != nil {
		return c, err
	}
	if !m.Learner {
		c.After = c.Before.Without(m.Life()).With(false)
	}
	return c, c.guard(facts, "stop "+m.Named(), cluster.AliveFirst(facts))
}
