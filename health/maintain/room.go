package maintain

import (
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// maxLearners is the default of etcd's --max-learners.
const maxLearners = 1

// roomForLearner returns ErrRefused if etcd would refuse another learner. It has to run before
// the old member is removed.
func roomForLearner(members []cluster.Member) error {
	var learners []cluster.Member
	for _, m := range members {
		if m.Listed && m.Learner {
			learners = append(learners, m)
		}
	}
	if len(learners) < maxLearners {
		return nil
	}
	return hint.With(fmt.Errorf("%w: the new member is added as a learner, but etcd allows only %d at a time, and the cluster already has %s", ErrRefused, maxLearners, verdict.Names(learners)),
		"promote it first:%s\nor remove it:%s\n--force continues, for servers that run with a higher --max-learners",
		hint.Command("etcdkit", "member", "promote", learners[0].IDHex, "--wait"), hint.Command("etcdkit", "member", "remove", learners[0].IDHex))
}

// hasRoom reports whether etcd would accept another member, learner or not.
func hasRoom(facts cluster.Facts) bool {
	voting := cluster.VotingOf(facts.Members)
	var versions []string
	for _, m := range facts.Members {
		if m.Status != nil {
			versions = append(versions, m.Status.Version)
		}
	}
	return etcd.HasRoom(voting.Alive, voting.Voters, versions...)
}

// roomForMember returns ErrRefused unless the cluster hasRoom.
func roomForMember(facts cluster.Facts) error {
	if hasRoom(facts) {
		return nil
	}
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.Listed && !m.Learner && !m.Life().Alive })
	down := facts.Members[i]
	if cluster.MayLive(facts, down) {
		return hint.With(fmt.Errorf("%w: etcd accepts no new member while a voter is down, and this host cannot see %s: %s", ErrRefused, down.Named(), down.Life().Evidence),
			"run this command on a host that can reach the advertised URLs of the members; if the member runs, --force continues")
	}
	return hint.With(fmt.Errorf("%w: etcd accepts no new member while %s is down: %s (%s)", ErrRefused, down.Named(), down.Life().Evidence, cluster.VotingOf(facts.Members)),
		"start it, or remove it first:%s\n--force continues, for servers that run with --strict-reconfig-check=false",
		hint.Command("etcdkit", "member", "remove", down.IDHex))
}
