package verdict

import (
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// judge collects problems and gaps.
type judge struct {
	facts    cluster.Facts
	opts     cluster.Options
	limits   cluster.Limits
	problems []problem.Problem
	ownCerts []string // the caller's own certificates that were already judged
	lost     bool     // quorum is lost, which explains failed reads and missing leaders
}

func (j *judge) find(s problem.Severity, member string, code problem.Code, next, evidence string, args ...any) {
	found := problem.New(s, code, fmt.Sprintf(evidence, args...), next)
	found.Member = member
	j.problems = append(j.problems, found)
}

// advise is find for a problem with steps.
func (j *judge) advise(s problem.Severity, member string, code problem.Code, steps hint.Steps, evidence string, args ...any) {
	found := problem.New(s, code, fmt.Sprintf(evidence, args...), "")
	found.Member = member
	j.problems = append(j.problems, found.WithSteps(steps...))
}

func (j *judge) gap(member string, c problem.Group, reason string) {
	j.facts.Gaps = append(j.facts.Gaps, problem.Gap{Member: member, Group: c, Reason: reason})
}

// Judge returns the report on the facts. The same facts always give the same report.
//
// For members that are down or in another cluster, its advice only names the goal. The table of package advice has the steps.
func Judge(facts cluster.Facts, opts cluster.Options) Report {
	j := &judge{facts: facts, opts: opts, limits: opts.Limits.OrDefaults(), problems: []problem.Problem{}}
	j.facts.Gaps = slices.Clone(facts.Gaps)
	j.sameCluster()
	j.copiedData()
	j.formerPeers()
	j.ownCluster()
	j.lostQuorum()
	j.hidden()
	j.balancers()
	j.reach()
	j.quorum()
	j.namesApart()
	j.leader()
	j.versions()
	j.alarms()
	for _, m := range facts.Members {
		j.member(m)
	}
	j.roundTrips()
	j.compaction()
	j.revisions()
	j.hash()
	j.tolerance()
	j.evenVoters()
	j.downgrade()
	j.blameCertificates()
	j.deferRestarts()
	j.require()
	if j.facts.Gaps == nil {
		j.facts.Gaps = []problem.Gap{}
	}
	report := Report{Problems: j.problems, Facts: j.facts}
	report.Conclude()
	return report
}

// require marks the gaps in required evidence.
func (j *judge) require() {
	for i := range j.facts.Gaps {
		g := &j.facts.Gaps[i]
		g.Required = slices.Contains([]problem.Group{problem.GroupReach, problem.GroupLeader, problem.GroupQuota, problem.GroupAlarms}, g.Group) ||
			slices.Contains(j.opts.Require, g.Group) || g.IsMemberList() // a recalled list may be outdated
	}
}

// Optional reports whether evidence of this kind is required only with Options.Require.
func Optional(k problem.Group) bool {
	return slices.Contains([]problem.Group{problem.GroupReads, problem.GroupMetrics, problem.GroupCerts, problem.GroupHash, problem.GroupVersion, problem.GroupMembers}, k)
}
