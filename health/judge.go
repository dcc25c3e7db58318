package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Limits are the thresholds of the judgement. A zero field means that of DefaultLimits.
type Limits struct {
	Latency        time.Duration // median of linearizable reads
	Lag            uint64        // entries committed but not applied
	QuotaWarning   float64       // used share of the quota
	QuotaCritical  float64       // used share of the quota
	Fragmentation  float64       // unused share of the database file
	FragmentedSize int64         // minimum unused bytes for a warning
	CertExpiry     time.Duration // remaining validity
	Fsync          time.Duration // p99 of the sample
	Commit         time.Duration // p99 of the sample
	SampleCount    uint64        // minimum number of events in the sample
}

const day = 24 * time.Hour

// NearlyFull is the used share of the quota from which a member needs more space.
const NearlyFull = 0.8

// DefaultLimits returns the thresholds that apply unless an option changes them.
func DefaultLimits() Limits {
	return Limits{
		Latency: 100 * time.Millisecond, Lag: 1000,
		QuotaWarning: NearlyFull, QuotaCritical: 0.95,
		Fragmentation: 0.5, FragmentedSize: 100 << 20,
		CertExpiry: 30 * day,
		Fsync:      10 * time.Millisecond, Commit: 25 * time.Millisecond, SampleCount: 50,
	}
}

// criticalLag is the lag at which etcd itself refuses writes with "too many requests".
const criticalLag = 5000

func (l Limits) orDefaults() Limits {
	d := DefaultLimits()
	l.Latency = cmp.Or(l.Latency, d.Latency)
	l.Lag = cmp.Or(l.Lag, d.Lag)
	l.QuotaWarning = cmp.Or(l.QuotaWarning, d.QuotaWarning)
	l.QuotaCritical = cmp.Or(l.QuotaCritical, d.QuotaCritical)
	l.Fragmentation = cmp.Or(l.Fragmentation, d.Fragmentation)
	l.FragmentedSize = cmp.Or(l.FragmentedSize, d.FragmentedSize)
	l.CertExpiry = cmp.Or(l.CertExpiry, d.CertExpiry)
	l.Fsync = cmp.Or(l.Fsync, d.Fsync)
	l.Commit = cmp.Or(l.Commit, d.Commit)
	l.SampleCount = cmp.Or(l.SampleCount, d.SampleCount)
	return l
}

// judge collects problems and gaps.
type judge struct {
	facts    Facts
	opts     Options
	limits   Limits
	problems []Problem
	ownCerts []string // the caller's own certificates that were already judged
	lost     bool     // quorum is lost, which explains failed reads and missing leaders
}

func (j *judge) find(s Severity, member string, code problem.Code, next, evidence string, args ...any) {
	found := NewProblem(s, code, fmt.Sprintf(evidence, args...), next)
	found.Member = member
	j.problems = append(j.problems, found)
}

// advise is find for a problem with steps.
func (j *judge) advise(s Severity, member string, code problem.Code, steps hint.Steps, evidence string, args ...any) {
	found := NewProblem(s, code, fmt.Sprintf(evidence, args...), "")
	found.Member = member
	j.problems = append(j.problems, found.WithSteps(steps...))
}

func (j *judge) gap(member string, c Kind, reason string) {
	j.facts.Gaps = append(j.facts.Gaps, Gap{Member: member, Check: c, Reason: reason})
}

// Judge returns the report on the facts. The same facts always give the same report.
//
// For members that are down or in another cluster, its advice only names the goal. The table of package recovery has the steps.
func Judge(facts Facts, opts Options) Report {
	j := &judge{facts: facts, opts: opts, limits: opts.Limits.orDefaults(), problems: []Problem{}}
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
		j.facts.Gaps = []Gap{}
	}
	report := Report{Problems: j.problems, Facts: j.facts}
	report.Conclude()
	return report
}

// SortProblems puts the worst problems first.
func SortProblems(problems []Problem) {
	slices.SortStableFunc(problems, func(a, b Problem) int { return rank(a.Severity) - rank(b.Severity) })
}

func rank(s Severity) int { return slices.Index([]Severity{Critical, Warning, Info}, s) }

// require marks the gaps in required evidence.
func (j *judge) require() {
	for i := range j.facts.Gaps {
		g := &j.facts.Gaps[i]
		g.Required = slices.Contains([]Kind{KindReach, KindLeader, KindQuota, KindAlarms}, g.Check) ||
			slices.Contains(j.opts.Require, g.Check) || g.isMemberList() // a recalled list may be outdated
	}
}

// Conclude sorts the problems, and derives the verdict from them and from the missing evidence. Nothing else sets a
// verdict, so call it after each change of the problems.
func (r *Report) Conclude() {
	SortProblems(r.Problems)
	worst := Info
	if len(r.Problems) > 0 {
		worst = r.Problems[0].Severity
	}
	j := judge{facts: r.Facts}
	lacksEvidence := slices.ContainsFunc(r.Gaps, func(g Gap) bool { return g.Required })
	hasOnlyLearners := VotingOf(r.Members).Voters > 0 && !r.VoterAnswered() && j.askedAll() // a learner proves no quorum
	switch {
	case !j.answered() && !slices.ContainsFunc(r.Members, func(m Member) bool { return m.IsLeaderless }):
		r.Verdict = Unknown
	case worst == Critical:
		r.Verdict = Unhealthy
	case lacksEvidence, hasOnlyLearners:
		r.Verdict = Unknown
	case worst == Warning:
		r.Verdict = Degraded
	default:
		r.Verdict = Healthy
	}
}

// lostQuorum reports a cluster that has no quorum.
func (j *judge) lostQuorum() {
	why, next := LostQuorum(j.facts)
	if why == "" {
		return
	}
	j.lost = true
	hasReplaced := func(s recovery.Sighting) bool {
		return s.Status != nil && slices.Contains(s.Status.Replaces, j.facts.Cluster.IDHex)
	}
	if slices.ContainsFunc(j.facts.rivals(), hasReplaced) { // to start the other nodes would not bring them back
		why, next = why+"; a restore has replaced this cluster", splitNext
	}
	j.find(Critical, "", problem.QuorumLost, next, "%s", why)
}

func (j *judge) leader() {
	leaders := map[uint64][]string{}
	for _, m := range j.facts.Members {
		if m.Status == nil {
			continue
		}
		if m.Balancer && m.Reads.served() && (m.hidesCutOff || m.Status.LeaderID == 0) {
			j.find(Warning, m.Label(), problem.NoLeader, behindBalancerNext, "a member behind this load balancer has no leader: its clients get errors or old data")
		}
		switch {
		case m.Status.LeaderID != 0:
			leaders[m.Status.LeaderID] = append(leaders[m.Status.LeaderID], m.Label())
		case !j.lost && !m.Balancer: // the reads of a load balancer have a problem of their own
			j.find(Critical, m.Label(), problem.NoLeader, cutOffNext, "the member has no leader but accepts clients: they get errors or old data")
		}
	}
	if len(leaders) > 1 {
		var views []string
		for id, who := range leaders {
			views = append(views, fmt.Sprintf("%s according to %s", output.ID(id), strings.Join(who, ", ")))
		}
		slices.Sort(views)
		j.find(Critical, "", problem.DifferentLeaders, "check the network between the members (peer URLs); if one was started with --force-new-cluster, stop it or all others",
			"the members follow different leaders: %s", strings.Join(views, "; "))
	}
}

func (j *judge) alarms() {
	seen := map[Alarm]bool{}
	for _, m := range j.facts.Members {
		if m.Status == nil {
			continue
		}
		for _, a := range m.Status.Alarms {
			if !seen[a] {
				seen[a] = true
				j.alarm(a)
			}
		}
	}
}

func (j *judge) alarm(a Alarm) {
	who := output.ID(a.MemberID)
	for _, m := range j.facts.Members {
		if m.ID == a.MemberID {
			who = m.Label()
		}
	}
	switch a.Kind {
	case AlarmNoSpace:
		severity := Critical
		if j.opts.NoSpace {
			severity = Info
		}
		j.advise(severity, who, problem.AlarmNoSpace, j.spaceSteps(recoverSteps()...),
			"alarm NOSPACE is active: the cluster refuses writes")
	case AlarmCorrupt:
		if slices.Contains(CorruptGone(j.facts), a.MemberID) {
			j.find(Critical, who, problem.AlarmCorrupt, GoneNext,
				"alarm CORRUPT is active for a removed member: the cluster refuses writes")
			return
		}
		j.find(Critical, who, problem.AlarmCorrupt, compareNext,
			"alarm CORRUPT is active: this member's data differs from the other members, and the cluster refuses writes")
	default:
		j.find(Critical, who, problem.AlarmUnknown, "list all alarms:\n  etcdkit alarm list", "alarm %s is active", a.Kind)
	}
}

// compareNext is the next step if the data of the members differs.
const compareNext = "find the keys that differ, and the member to replace:\n  etcdkit check consistency"

func (j *judge) hash() {
	h := j.facts.Cluster.Hash
	if h == nil || j.facts.diverged != nil {
		return
	}
	if h.Result == HashesUnknown && j.answered() && !slices.Contains(j.opts.Require, KindHash) {
		j.find(Warning, "", problem.NotCompared, "repair the cause that is listed as not checked, or try again; with --require hash, this makes the verdict UNKNOWN",
			"the members' data could not be compared")
	}
	if h.Result != HashesDiffer {
		return
	}
	if h.Ahead != "" {
		j.find(Critical, "", problem.DataDiffers, compareNext, "the members' data differs: %s", h.Ahead)
		return
	}
	var parts []string
	for _, m := range h.Members {
		if m.Error == "" {
			parts = append(parts, fmt.Sprintf("%s %08x (compacted at %d)", m.Member, m.Hash, m.CompactRevision))
		}
	}
	j.find(Critical, "", problem.DataDiffers, compareNext, "the members' data differs at revision %d: %s",
		h.Revision, strings.Join(parts, ", "))
}

// Optional reports whether evidence of this kind is required only with Options.Require.
func Optional(k Kind) bool {
	return slices.Contains([]Kind{KindReads, KindMetrics, KindCerts, KindHash, KindVersion, KindMembers}, k)
}

// tolerance reports that a cluster with two voters is not redundant.
func (j *judge) tolerance() {
	if v := VotingOf(j.facts.Members); v.Voters != 2 || v.Alive != 2 {
		return
	}
	next := "add a third member:\n  etcdkit member add NAME --peer-urls URL"
	if i := slices.IndexFunc(j.facts.Members, func(m Member) bool { return m.Listed && m.Learner }); i >= 0 {
		m := j.facts.Members[i]
		next = "a third member is being added; give it a vote when it has caught up:" + hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait")
		if r := j.facts.Cluster.replacement(m); r != nil {
			next = r.next()
		}
	}
	j.find(Info, "", problem.TwoVoters, next, "2 voters tolerate 0 failures: a quorum of 2 needs both")
}

// evenVoters reports a voter that adds no tolerance. Two voters have a note of their own, and a replacement passes
// through an even number.
func (j *judge) evenVoters() {
	v := VotingOf(j.facts.Members)
	isEven := v.Voters > 2 && v.Voters%2 == 0
	isChanging := len(j.facts.Cluster.Replacing) > 0 || j.facts.Cluster.Learners > 0
	if !isEven || isChanging {
		return
	}
	if v.Alive == v.Voters { // otherwise a removal could cost the quorum
		j.find(Info, "", problem.EvenVoters, "add or remove a member, so that the number of voters is odd",
			"%d voters tolerate %s, like %d, but each write waits for one more", v.Voters, output.Count(v.CanLose(), "failure"), v.Voters-1)
	}
}

// downgrade reports an enabled downgrade. Until it is cancelled, the cluster accepts members of
// an older version.
func (j *judge) downgrade() {
	for _, m := range j.facts.Members {
		if m.Status != nil && m.Status.DowngradeTarget != "" {
			j.find(Info, "", problem.DowngradeEnabled, "finish the downgrade on every member, or cancel it:\n  etcdkit downgrade cancel",
				"a downgrade to %s is enabled", m.Status.DowngradeTarget)
			return
		}
	}
}
