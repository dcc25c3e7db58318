package thisnode

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/internal/output"
)

// harmfulDelay is the sum of delays from which a slow period is a warning. It is etcd's timeout for a request.
const harmfulDelay = 5 * time.Second

// JoinLogs returns the problems of the logs of one cluster, given the analysis of their speed. One slow member delays
// all others, so their slowness is one problem.
func JoinLogs(all []LogProblem, speed slowlog.Report) []LogProblem {
	isSlow := func(p LogProblem) bool { return p.Code == problem.LogSlow }
	joined := slices.DeleteFunc(slices.Clone(all), isSlow)
	hasOutage := slices.ContainsFunc(joined, func(p LogProblem) bool { return p.Severity != problem.Info })
	period, isExplained := lastSlowPeriod(speed)
	// An outage delays requests by itself, but it cannot slow down a sync.
	if i := slices.IndexFunc(all, isSlow); i >= 0 && (!hasOutage || period.SlowSyncs > 0) {
		slow := all[max(i, slices.IndexFunc(all, func(p LogProblem) bool { return isSlow(p) && hasSlowSyncs(period, p.Member) }))]
		if isExplained {
			slow = slow.explainedBy(period)
		}
		joined = append(joined, slow)
	}
	if slices.ContainsFunc(joined, func(p LogProblem) bool { return p.Lasts && !p.isWeak }) {
		joined = slices.DeleteFunc(joined, func(p LogProblem) bool { return p.isWeak })
	}
	return joined
}

// lastSlowPeriod returns the worst of the periods with a known cause that last to the end of the logs.
func lastSlowPeriod(speed slowlog.Report) (slowlog.Period, bool) {
	last := slices.DeleteFunc(slices.Clone(speed.Explained()), func(p slowlog.Period) bool {
		return p.Cause == slowlog.CauseUnknown || speed.To.Sub(p.To) > handshakeWindow
	})
	if len(last) == 0 {
		return slowlog.Period{}, false
	}
	return slices.MaxFunc(last, func(a, b slowlog.Period) int { return cmp.Compare(a.DelaySeconds, b.DelaySeconds) }), true
}

func hasSlowSyncs(period slowlog.Period, member string) bool {
	return slices.ContainsFunc(period.Members, func(m slowlog.MemberEvidence) bool { return m.Name == member && m.SlowSyncs > 0 })
}

func (p LogProblem) explainedBy(period slowlog.Period) LogProblem {
	severity := problem.Info
	if !period.IsScattered && period.Cause != slowlog.CauseRestart && period.DelaySeconds >= harmfulDelay.Seconds() {
		severity = problem.Warning
	}
	evidence := fmt.Sprintf("etcd is slow; likely cause: %s: %s (%s); the log ends in this state", period.Likely(), output.Printable(period.Evidence), p.Quote)
	member := p.Member
	p.Problem = problem.New(severity, problem.LogSlow, evidence, period.Next)
	p.Member = member
	return p
}
