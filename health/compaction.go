package health

import (
	"fmt"
	"slices"
	"time"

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

// history returns the number of revisions since the last compaction, and whether they far outnumber the live keys.
func (s Samples) history() (kept float64, isMost, known bool) {
	kept = s.Value(metricRevision) - max(0, s.Value(metricCompactedAt))
	return kept, kept > 2*s.Value(metricKeys), s[metricCompactedAt] != nil && s[metricKeys] != nil
}

// mayBeFullOfLiveKeys reports whether the pages in use nearly fill the quota, although the member has few old revisions.
// Only a read of all keys could tell for certain.
func (m Member) mayBeFullOfLiveKeys() bool {
	if m.Status == nil || m.Status.QuotaBytes == 0 || m.Metrics == nil {
		return false
	}
	_, isMost, known := m.Metrics.Last.history()
	return known && !isMost && float64(m.Status.InUseBytes) >= NearlyFull*float64(m.Status.QuotaBytes)
}

// Uncompacted returns a problem if the metrics of a member show that most of its revisions are
// history, and that nobody compacts it. Kubernetes compacts every 5 minutes; etcd itself does not by default.
func Uncompacted(page Samples, now time.Time) (Problem, bool) {
	kept, isMost, known := page.history()
	since := max(page.Value(metricCompacted), page.Value(metricStart))
	idle := now.Sub(time.Unix(int64(since), 0))
	var when string
	switch {
	case !known || !isMost:
		return Problem{}, false
	case page.Value(metricCompactedAt) <= 0:
		when = "has never been compacted"
	case page[metricCompacted] != nil && page[metricStart] != nil && idle > day:
		when = "has not been compacted for " + output.Count(int(idle/day), "day")
	default:
		return Problem{}, false
	}
	return Problem{
		Severity: Warning, Check: KindSpace,
		Evidence: fmt.Sprintf("the history %s (%s, %s), so it fills the database", when, output.Count(int(kept), "revision"), output.Count(int(page.Value(metricKeys)), "live key")),
		Next:     "restart the members one at a time with --auto-compaction-retention, such as 1h; otherwise the quota fills again",
	}, true
}

// compaction names the cause of a quota that is nearly used up, if nobody compacts.
func (j *judge) compaction() {
	isFull := func(m Member) bool { return m.Status != nil && m.Status.QuotaUsed() >= j.limits.QuotaWarning }
	if j.opts.NoSpace || !slices.ContainsFunc(j.facts.Members, isFull) {
		return
	}
	for _, m := range j.facts.Members { // all have the same history, but the full one may hide its metrics
		if m.Metrics == nil {
			continue
		}
		if p, ok := Uncompacted(m.Metrics.Last, j.facts.Time); ok {
			p.Next = j.facts.BeforeRestart(p.Next)
			j.problems = append(j.problems, p)
			return
		}
	}
}
