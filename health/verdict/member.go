package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// criticalLag is the lag at which etcd itself refuses writes with "too many requests".
const criticalLag = 5000

// member judges the facts about one member.
func (j *judge) member(m cluster.Member) {
	j.peerURLs(m)
	j.peerCerts(m)
	if !m.Reachable {
		j.certs(m)
		return
	}
	if m.Status == nil {
		j.gap(m.Label(), problem.GroupAlarms, "the member refused to return its status: "+m.Error)
	} else {
		j.lag(m)
		j.space(m)
	}
	j.reads(m)
	j.certs(m)
	j.metrics(m)
	j.openFiles(m)
	j.membership(m)
}

func (j *judge) reads(m cluster.Member) {
	switch {
	case m.Reads == nil, j.lost && m.Listed:
	case m.Reads.Elsewhere && j.opts.Only:
		j.find(problem.Warning, m.Label(), problem.LoadBalancer, balancerNext, "another member has answered the read, so the endpoint is probably a load balancer")
	case m.Reads.Error != "" && m.Balancer:
		j.find(problem.Critical, m.Label(), problem.ReadFailed, behindBalancerNext, "a linearizable read failed: %s", m.Reads.Error)
	case m.Reads.Error != "" && !j.lost && m.Status != nil && m.Status.LeaderID == 0: // reported with its cause
	case m.Reads.Error != "" && m.Status != nil && m.Status.Unapplied() >= j.limits.Lag: // the read waits for those entries
		j.find(problem.Critical, m.Label(), problem.ReadFailed, j.backlogNext(), "a linearizable read failed: %s", m.Reads.Error)
	case m.Reads.Error != "":
		j.find(problem.Critical, m.Label(), problem.ReadFailed, cutOffNext, "a linearizable read failed: %s", m.Reads.Error)
	case m.Reads.MedianSeconds > j.limits.Latency.Seconds():
		j.find(problem.Warning, m.Label(), problem.SlowReads, j.slowNext(),
			"linearizable reads take %s (median of %d), above the limit of %s",
			output.Seconds(m.Reads.MedianSeconds), m.Reads.Count, output.Duration(j.limits.Latency))
	}
}

// The next steps for members that are slow, or cut off from the others.
const (
	cutOffNext = "check the network between this member and the others (peer URLs), and its etcd log"
	slowNext   = "find out whether a disk or the network is slow (FSYNC P99, and ROUND TRIPS P99 in panel 2):\n  etcdkit top"
	diskNext   = "the disk is slow or the CPU is busy: on the host of each slow member, check the load, and the disk of the data directory:\n  etcdkit disk check --gentle"
	busyNext   = `look for expensive requests in its etcd log ("apply request took too long"), and stop their client`
)

// slowNext returns the next step for a slow member.
func (j *judge) slowNext() string {
	if j.opts.Shown == "top" {
		return "if its FSYNC P99 is high, check its disk, otherwise the network: panel 2 shows the round trips"
	}
	if j.hasSlowDisk() { // the problems then share one paragraph
		return diskNext
	}
	return slowNext
}

// backlogNext returns the next step for a member that has received entries, but is slow to apply them.
func (j *judge) backlogNext() string { return busyNext + "\notherwise, " + j.slowNext() }

// lag judges how many committed entries the member has not applied, and how far it is behind
// the other members.
func (j *judge) lag(m cluster.Member) {
	var highest uint64
	for _, o := range j.facts.Members {
		if o.Status != nil && o.Reachable && o.Listed == m.Listed {
			highest = max(highest, o.Status.Index)
		}
	}
	s := m.Status
	behind := s.Unapplied()
	far := highest - min(highest, s.Applied)
	switch {
	case behind >= criticalLag:
		j.find(problem.Critical, m.Label(), problem.UnappliedEntries, j.backlogNext(), "%d committed entries are not applied: etcd refuses writes at %d or more",
			behind, criticalLag)
	case behind >= j.limits.Lag:
		j.find(problem.Warning, m.Label(), problem.UnappliedEntries, j.backlogNext(), "%d committed entries are not applied", behind)
	case far >= criticalLag:
		j.find(problem.Warning, m.Label(), problem.MemberBehind, j.slowNext(), "%d entries behind the other members", far)
	}
}

func (j *judge) space(m cluster.Member) {
	s := m.Status
	next := j.spaceSteps(hint.Step{Why: roomWhy, Command: planRecovery})
	switch used := s.QuotaUsed(); {
	case s.QuotaBytes == 0:
		j.gap(m.Label(), problem.GroupQuota, "etcd "+s.Version+
			" reports its quota only in its metrics; make them readable, or pass --quota-backend-bytes")
	case used >= j.limits.QuotaCritical && !j.opts.NoSpace:
		j.advise(problem.Critical, m.Label(), problem.QuotaNearlyFull, next,
			"%.0f%% of the quota is used (%s of %s)", 100*used, output.Bytes(s.SizeBytes), output.Bytes(s.QuotaBytes))
	case used >= j.limits.QuotaWarning && !j.opts.NoSpace:
		j.advise(problem.Warning, m.Label(), problem.QuotaNearlyFull, next,
			"%.0f%% of the quota is used (%s of %s)", 100*used, output.Bytes(s.SizeBytes), output.Bytes(s.QuotaBytes))
	}
	free := s.SizeBytes - s.InUseBytes
	if s.Fragmented() >= j.limits.Fragmentation && free >= j.limits.FragmentedSize {
		j.advise(problem.Warning, m.Label(), problem.FreePages, j.spaceSteps(hint.Step{Why: "free the unused space; show the plan first", Command: "etcdkit defrag-all --dry-run"}),
			"%.0f%% of the database file is unused (%s)", 100*s.Fragmented(), output.Bytes(free))
	}
}

const (
	// slowApply is the time from which etcd counts an apply as slow: the default of its flag
	// --warning-apply-duration.
	slowApply = 100 * time.Millisecond
	// slowShare is the share of the sample that slow applies take at least if a member is slow. A
	// few of them are normal, for example while a client reads many keys.
	slowShare = 0.5
)

func (j *judge) metrics(m cluster.Member) {
	if m.Metrics == nil {
		return
	}
	j.timing(m, problem.SlowSyncs, "WAL fsync", m.Metrics.WALFsync, j.limits.Fsync)
	j.fewSyncs(m)
	j.timing(m, problem.SlowCommits, "backend commit", m.Metrics.BackendCommit, j.limits.Commit)
	if n := m.Metrics.LeaderChanges.Sample; n > 0 {
		j.find(problem.Warning, m.Label(), problem.LeaderChanges, j.slowNext(),
			"the leader changed %s within %s", output.Times(int(n)), output.Seconds(m.Metrics.SampleSeconds))
	}
	// A voter that is not alive has its own problem, which explains the failed proposals of the others.
	isDown := func(other cluster.Member) bool { return other.Listed && !other.Learner && !other.Life().Alive }
	if n := m.Metrics.FailedProposals.Sample; n > 0 && !slices.ContainsFunc(j.facts.Members, isDown) {
		j.find(problem.Warning, m.Label(), problem.FailedProposals, j.slowNext(),
			"%s failed within %s", output.Count(int(n), "proposal"), output.Seconds(m.Metrics.SampleSeconds))
	}
	if n := m.Metrics.SlowApplies.Sample; n > 0 && n*slowApply.Seconds() >= slowShare*m.Metrics.SampleSeconds {
		next := busyNext
		if !j.hasSlowDisk() { // otherwise the report has that step already
			next += "\notherwise, " + diskNext
		}
		j.find(problem.Info, m.Label(), problem.SlowApplies, next, "%.0f requests took longer than %s each to apply, within %s", n, output.Duration(slowApply), output.Seconds(m.Metrics.SampleSeconds))
	}
}

func (j *judge) timing(m cluster.Member, code problem.Code, what string, t *cluster.Timing, limit time.Duration) {
	switch {
	case t == nil:
		j.gap(m.Label(), problem.GroupMetrics, "the metrics contain no value for "+what)
	case j.exceeds(t, limit):
		j.find(problem.Warning, m.Label(), code, diskNext, "%s p99 is %s for %d events in the sample, above the limit of %s (since the start: %s for %d events)",
			what, output.Seconds(*t.SampleP99Seconds), t.SampleCount, output.Duration(limit), output.Seconds(*t.TotalP99Seconds), t.TotalCount)
	}
}

// exceeds reports whether the sample has enough events for a percentile, and that is above a limit. t can be nil.
func (j *judge) exceeds(t *cluster.Timing, limit time.Duration) bool {
	return t != nil && t.SampleCount >= j.limits.SampleCount && *t.SampleP99Seconds > limit.Seconds()
}

// fewSyncs judges the disk of a member whose sample has too few syncs for a percentile. Of the syncs since the start it uses
// the median, because the 99th percentile would keep one bad hour for weeks.
func (j *judge) fewSyncs(m cluster.Member) {
	if !m.Metrics.HasFewSyncs(j.limits) {
		return
	}
	total, typical := m.Metrics.WALFsync.TotalCount, cluster.Median(m.Metrics.Last.Histogram(cluster.MetricFsync, ""))
	sampleWarns := j.hasSlowSyncs(m) && j.opts.SlowSyncs != problem.Info // it shows the present speed
	switch {
	case !sampleWarns && total >= j.limits.SampleCount && typical > j.limits.Fsync.Seconds():
		j.find(problem.Warning, m.Label(), problem.SlowSyncs, diskNext, "WAL fsyncs take about %s, above the limit of %s (the median of %d since the start, because the sample has too few)",
			output.Seconds(typical), output.Duration(j.limits.Fsync), total)
	case j.hasSlowSyncs(m):
		j.reportSlowSyncs(m)
	case total < j.limits.SampleCount:
		// top shows each measurement, and the report of an outage has to fit on a screen.
		if v := cluster.VotingOf(j.facts.Members); j.opts.Shown != "top" && (v.Alive == v.Voters || !j.askedAll()) {
			j.gap(m.Label(), problem.GroupFsync, fmt.Sprintf("fewer than %d syncs since the start", j.limits.SampleCount))
		}
	}
}

// membership compares the member's own status with the member list (etcd-io/etcd#18347).
func (j *judge) membership(m cluster.Member) {
	switch {
	case m.Balancer:
	case len(j.facts.Members) > 0 && !m.Listed && j.facts.Cluster.Voters > 0:
		j.find(problem.Critical, m.Label(), problem.NotListed, "check --endpoints: "+cluster.OneLine(m.Endpoint)+" belongs to another cluster or to a removed member",
			"%s answers as member %s, which is not in the member list", m.Endpoint, m.IDHex)
	case m.Status != nil && m.Listed && m.Status.Learner != m.Learner:
		j.find(problem.Warning, m.Label(), problem.RoleDiffers, "restart the member, then check again",
			"the member list has learner=%v, but the member reports learner=%v", m.Learner, m.Status.Learner)
	case m.Listed && m.Learner && m.Status != nil && !m.Life().Alive:
		j.find(problem.Warning, m.Label(), problem.MemberBehind, "check its etcd log and the network between it and the leader (peer URLs)", "the learner is not alive: %s", m.Life().Evidence)
	case m.Listed && m.Learner && j.facts.Cluster.ReplacementBy(m) != nil:
		r := j.facts.Cluster.ReplacementBy(m)
		j.find(problem.Info, m.Label(), problem.Learner, r.Next(), "the member is a learner that replaces %s", r.OldName)
	case m.Listed && m.Learner:
		j.find(problem.Info, m.Label(), problem.Learner, "give it a vote when it has caught up:"+hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait"), "the member is a learner and has no vote")
	}
}
