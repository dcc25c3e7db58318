package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Names of the metrics about the history. The time of the last compaction exists since etcd 3.5,
// and is 0 until the first one after a start.
const (
	metricRevision    = "etcd_debugging_mvcc_current_revision"
	metricCompactedAt = "etcd_debugging_mvcc_compact_revision"
	metricCompacted   = "etcd_debugging_mvcc_db_compaction_last"
	metricKeys        = "etcd_debugging_mvcc_keys_total"
	metricStart       = "process_start_time_seconds"
)

// firstUncompacted asks the metrics of every member: all have the same history, but a full one may hide its metrics.
func firstUncompacted(f cluster.Facts) (problem.Problem, bool) {
	for _, m := range f.Members {
		if m.Metrics == nil {
			continue
		}
		if p, ok := Uncompacted(m.Metrics.Last, f.Time); ok {
			return p, true
		}
	}
	return problem.Problem{}, false
}

// Uncompacted returns a problem if the metrics of a member show that most of its revisions are
// history, and that nobody compacts it. Kubernetes compacts every 5 minutes; etcd itself does not by default.
func Uncompacted(page cluster.Samples, now time.Time) (problem.Problem, bool) {
	kept := page.Value(metricRevision) - max(0, page.Value(metricCompactedAt))
	since := max(page.Value(metricCompacted), page.Value(metricStart))
	idle := now.Sub(time.Unix(int64(since), 0))
	var when string
	switch {
	case page[metricCompactedAt] == nil, page[metricKeys] == nil, kept <= 2*page.Value(metricKeys):
		return problem.Problem{}, false
	case page.Value(metricCompactedAt) <= 0:
		when = "has never been compacted"
	case page[metricCompacted] != nil && page[metricStart] != nil && idle > cluster.Day:
		when = "has not been compacted for " + output.Count(int(idle/cluster.Day), "day")
	default:
		return problem.Problem{}, false
	}
	evidence := fmt.Sprintf("the history %s (%s, %s), so it fills the database", when, output.Count(int(kept), "revision"), output.Count(int(page.Value(metricKeys)), "live key"))
	return problem.New(problem.Warning, problem.HistoryFills, evidence, distro.Node{}.ToCompact()), true
}

// compaction names the cause of a quota that is nearly used up, if nobody compacts.
func (j *judge) compaction() {
	isFull := func(m cluster.Member) bool { return m.Status != nil && m.Status.QuotaUsed() >= j.limits.QuotaWarning }
	if j.opts.NoSpace || j.facts.Local.Node.CompactsItself() || !slices.ContainsFunc(j.facts.Members, isFull) {
		return
	}
	if p, ok := firstUncompacted(j.facts); ok {
		p.Advice = hint.Text(j.facts.BeforeRestart(j.facts.Local.Node.ToCompact()))
		j.problems = append(j.problems, p)
	}
}
