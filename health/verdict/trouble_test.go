package verdict

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

func TestWhichProblemsAreTroubles(t *testing.T) {
	t.Parallel()
	voter, away := cluster.Member{Name: "m1", Listed: true, Reachable: true}, cluster.Member{Name: "m2", Listed: true}
	learner, stranger, balancer := cluster.Member{Name: "m2", Listed: true, Learner: true}, cluster.Member{Name: "m2"}, cluster.Member{Balancer: true, Reachable: true}
	warning := func(code problem.Code) problem.Problem {
		p := problem.New(problem.Warning, code, "", "")
		p.Member = "m2"
		return p
	}
	expiring := warning(problem.CertificateFileExpires)
	expiring.ExpiresIn = 15 * cluster.Day
	for name, tc := range map[string]struct {
		problem problem.Problem
		members []cluster.Member
		want    bool
	}{
		"a voter is away":                  {warning(problem.NoAnswer), []cluster.Member{voter, away}, true},
		"a voter serves no clients":        {warning(problem.ServesNoClients), []cluster.Member{voter, away}, true},
		"a learner is away":                {warning(problem.NoAnswer), []cluster.Member{voter, learner}, false},
		"an endpoint is of no member":      {warning(problem.NoAnswer), []cluster.Member{voter, stranger}, false},
		"a load balancer hides all voters": {warning(problem.NoAnswer), []cluster.Member{balancer, away}, false},
		"only one voter behind it is away": {warning(problem.NoAnswer), []cluster.Member{balancer, voter, away}, true},
		"a certificate has 15 days":        {expiring, nil, false},
		"the quota is nearly full":         {warning(problem.QuotaNearlyFull), nil, true},
		"the disk is nearly full":          {warning(problem.DiskNearlyFull), nil, true},
		"a backup shows lost data":         {warning(problem.DataLost), nil, true},
		"the syncs are slow":               {warning(problem.SlowSyncs), nil, false},
		"any critical problem":             {problem.New(problem.Critical, problem.AlarmCorrupt, "", ""), nil, true},
	} {
		report := Report{Problems: []problem.Problem{tc.problem}, Members: tc.members}
		if got := len(report.Troubles()) > 0; got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestALearnerIsATroubleIfItsVoteAddsTolerance(t *testing.T) {
	t.Parallel()
	served := &cluster.Reads{Count: 1}
	for voters, want := range map[int]bool{1: false, 2: true, 3: false, 4: true} {
		for _, applied := range []uint64{8, 9} {
			learner := cluster.Member{Name: "new", Listed: true, Reachable: true, Learner: true, Status: &cluster.Status{Learner: true, LeaderID: 1}}
			learner.Replication = &cluster.Replication{Committed: 9, Applied: applied}
			members := []cluster.Member{learner}
			for range voters {
				members = append(members, cluster.Member{Listed: true, Reachable: true, Status: &cluster.Status{LeaderID: 1}, Reads: served})
			}
			found := problem.New(problem.Info, problem.Learner, "", "")
			found.Member = "new"
			report := Report{Problems: []problem.Problem{found}, Members: members}
			if got := len(report.Troubles()) > 0; got != (want && applied == 9) {
				t.Errorf("%d voters, and a learner at entry %d of 9: got %t", voters, applied, got)
			}
		}
	}
}
