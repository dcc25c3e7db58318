package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
)

// healthView shows the members, then the problems with their next steps, and the verdict
// last, where it stays on the screen. The verdict names the context, if there is one.
func healthView(r verdict.Report, contextName string) output.Result {
	view := output.Result{After: func(w io.Writer) { healthWords(w, r, contextName) }}
	view.Routine = r.Verdict == verdict.Healthy && (r.Upgrade == nil || r.Upgrade.Ready)
	if foundNoCluster(r) {
		view.Simple, view.After = view.After, nil
		return view
	}
	view.Table = func() ([]string, [][]string) {
		members := slices.SortedStableFunc(slices.Values(r.Members), func(a, b cluster.Member) int { return strings.Compare(a.Label(), b.Label()) })
		rows := make([][]string, len(members))
		for i, m := range members {
			rows[i] = []string{
				m.Label(), m.Endpoint, worstOf(r, m), version(m), role(r, m),
				size(m), inUse(m), quotaUsed(m), reads(m), slowestRead(m), lag(m), fsync(m), commit(m), roundTrip(r, m),
			}
		}
		return []string{"member", "endpoint", "status", "version", "role", "db size", "in use", "quota used", "reads", "slowest", "lag", "fsync p99", "commit p99", "round trip"}, rows
	}
	view.WideOnly = []string{"endpoint", "lag", "fsync p99", "commit p99", "round trip"}
	view.Widens = true
	view.Optional = []string{"slowest", "in use", "version", "quota used", "reads", "db size"}
	view.Shared = map[string]string{"version": "etcd"}
	return view
}

// healthResult is healthView in all formats. ok says whether the check has passed.
func healthResult(r verdict.Report, contextName string, ok bool) output.Result {
	view := healthView(r, contextName)
	view.Routine = view.Routine && ok
	view.JSON = struct {
		verdict.Report
		OK bool `json:"ok"` // true exactly if the exit code is 0
	}{r, ok}
	return view
}

// foundNoCluster reports whether no member answers or is known. A table would contain only dashes.
func foundNoCluster(r verdict.Report) bool {
	return !slices.ContainsFunc(r.Members, func(m cluster.Member) bool { return m.Reachable || m.ID != 0 })
}

// healthFleet shows the health of several clusters.
func healthFleet(a *app.App) app.Fleet {
	return app.Fleet{
		Shared:    map[string]string{"version": "etcd"},
		Routine:   func(row []string) bool { return row[0] == string(verdict.Healthy) },
		OwnStatus: true,
		Header:    []string{"alive", "tolerates", "leader", "version"},
		Problems: func(result []byte, failure app.Problem) []app.Problem {
			return fleetProblems(result, failure, a.Wide())
		},
		Rows: func(result []byte) ([][]string, error) {
			var r verdict.Report
			if err := json.Unmarshal(result, &r); err != nil {
				return nil, err
			}
			var versions []string
			for _, m := range r.Members {
				if v := version(m); v != "-" && !slices.Contains(versions, v) {
					versions = append(versions, v)
				}
			}
			c, alive, tolerates := r.Cluster, "-", "-"
			if c.Voters > 0 && !r.HasBalancer() { // otherwise nothing is known
				alive, tolerates = fmt.Sprintf("%d of %d", c.Alive, c.Voters), output.Count(c.CanLose, "failure")
			}
			return [][]string{{
				string(r.Verdict), alive, tolerates, cmp.Or(c.Leader, "-"), cmp.Or(strings.Join(versions, ", "), "-"),
			}}, nil
		},
		Check:    app.CheckFleet,
		Optional: []string{"version", "leader"},
	}
}

// fleetProblems returns the problems of a report, and the failure unless it repeats them.
func fleetProblems(result []byte, failure app.Problem, isWide bool) (problems []app.Problem) {
	var r verdict.Report
	_ = json.Unmarshal(result, &r) // a failed run may have no result
	shown, rest := shownProblems(r, isWide)
	for _, group := range groupByNextStep(shown) {
		for _, f := range group {
			for _, e := range f.Lines {
				problems = append(problems, app.Problem{Text: e.String()})
			}
		}
		problems[len(problems)-1].Next = group[0].Next
	}
	if rest != "" {
		problems = append(problems, app.Problem{Text: rest})
	}
	onlyVerdict := failure.Text == fmt.Sprint(r.Err(false)) || failure.Text == fmt.Sprint(r.Err(true))
	if onlyVerdict && len(shown) > 0 && (r.Verdict != verdict.Unknown || foundNoCluster(r)) {
		return problems
	}
	return append(problems, failure)
}

// contextClause returns the words that name a context in a verdict, or "".
func contextClause(name string) string {
	if name == "" {
		return ""
	}
	return "context " + name + ", "
}

// shownProblems returns the problems that a report shows in full, and one line for the others, or "".
func shownProblems(r verdict.Report, isWide bool) (shown []problem.Problem, rest string) {
	if isWide {
		return r.Problems, ""
	}
	shown, omitted := lookback.WithoutDistractions(lookback.ForScreen(r))
	if omitted == 0 {
		return shown, ""
	}
	return shown, "to see " + output.Count(omitted, "note") + " on earlier trouble, add -o wide"
}

func healthWords(w io.Writer, r verdict.Report, contextName string) {
	shown, rest := shownProblems(r, output.IsWide(w))
	writeProblems(w, shown)
	if rest != "" {
		fmt.Fprintln(w)
		output.Text(w, 9, severityLabel(problem.Info)+rest)
	}
	if h := r.Cluster.Hash; h != nil {
		fmt.Fprintf(w, "\nhashes: %s\n", hashWords(*h, r.Members))
	}
	if r.Verdict == verdict.Healthy && !output.IsWide(w) {
		r.Gaps = slices.DeleteFunc(slices.Clone(r.Gaps), isRoutine)
	}
	// If no member answers, the problems already explain why nothing was checked.
	if len(lookback.ForScreen(r)) == 0 || len(r.Members) == 0 || examine.HasAnswer(r.Facts) {
		writeGaps(w, r.Gaps)
	}
	if len(r.Members)+len(r.Problems)+len(r.Gaps) > 0 {
		fmt.Fprintln(w)
	}
	if u := r.Upgrade; u != nil {
		output.Text(w, 0, map[bool]string{true: "READY", false: "NOT READY"}[u.Ready]+" for an upgrade to "+u.To)
	}
	output.Clauses(w, strings.ToUpper(string(r.Verdict))+": "+reasonOf(r)+contextClause(contextName)+healthSummary(r))
}

// isRoutine reports whether every quiet cluster has a gap: its members have written too little to judge their disks.
func isRoutine(g problem.Gap) bool { return g.Group == problem.GroupFsync }

// reasonOf returns the worst problem of an unhealthy cluster that has quorum: the summary would read like good news.
func reasonOf(r verdict.Report) string {
	if r.Verdict != verdict.Unhealthy || isLost(r) || len(r.Problems) == 0 {
		return ""
	}
	return problem.Findings(r.Problems)[0].Lines[0].String() + "; "
}

// healthSummary describes the quorum of the cluster.
func healthSummary(r verdict.Report) string {
	c, asked := r.Cluster, len(r.Members)
	for _, m := range r.Members {
		if !m.Asked() {
			asked--
		}
	}
	lost, _ := verdict.LostQuorum(r.Facts)
	switch {
	case lost != "" && !c.HasList():
		return lost
	case lost != "":
		return fmt.Sprintf("cluster %s, %s", c.IDHex, lost)
	case c.Voters > 0 && !c.HasList(), c.Voters > 0 && c.Answering == 0 && asked == len(r.Members) && !r.HasBalancer(): // nothing is known about quorum
		return fmt.Sprintf("%d of %d voters answer", c.Answering, c.Voters)
	case asked < len(r.Members): // the number of tolerated failures is unknown
		return fmt.Sprintf("cluster %s, %s, quorum is %d; checked only %d of %d members", c.IDHex, output.Count(c.Voters, "voter"), c.Quorum, asked, len(r.Members))
	case verdict.Stalled(r.Facts) != "":
		return fmt.Sprintf("cluster %s, %s", c.IDHex, verdict.Stalled(r.Facts))
	case verdict.Hidden(r.Facts) != "":
		return fmt.Sprintf("cluster %s %s", c.IDHex, verdict.Hidden(r.Facts))
	case c.Voters > 0:
		return fmt.Sprintf("cluster %s, %d of %d voters alive%s, quorum is %d, tolerates %s", c.IDHex, c.Alive, c.Voters, seenAsPeers(r), c.Quorum, output.Count(c.CanLose, "more failure"))
	}
	return "no member could be checked"
}

// seenAsPeers says how many voters count as alive although they could not be asked.
func seenAsPeers(r verdict.Report) string {
	n, via := 0, ""
	for _, m := range r.Members {
		if m.Link != nil && m.Life().Alive && !m.Learner {
			n, via = n+1, m.Link.Via
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d seen only through %s)", n, via)
}

func hashWords(h cluster.Hashes, members []cluster.Member) string {
	if h.Result == cluster.HashesSingle {
		return "single member, nothing to compare"
	}
	var without []string
	for _, m := range members {
		if m.Listed && !slices.ContainsFunc(h.Members, func(o cluster.MemberHash) bool { return o.Member == m.Label() && o.Error == "" }) {
			without = append(without, m.Label())
		}
	}
	words := fmt.Sprintf("%s at revision %d", h.Result, h.Revision)
	if len(without) > 0 {
		words += "; not compared: " + strings.Join(without, ", ")
	}
	return words
}

func worstOf(r verdict.Report, m cluster.Member) string {
	if !m.Asked() {
		return "not checked"
	}
	switch {
	case m.Waiting:
		return "waiting"
	case m.LoopbackOnly && m.Life().Seen:
		return "connected"
	case !m.Reachable:
		return "no answer"
	}
	for _, p := range r.Problems {
		if p.Member == m.Label() && !lookback.IsNote(p) {
			return string(p.Severity)
		}
	}
	switch {
	case m.Status == nil, r.Verdict == verdict.Unknown && r.Cluster.Voters == 0:
		return "unknown"
	case !m.Learner && isLost(r):
		return string(problem.Critical)
	}
	return "ok"
}

func version(m cluster.Member) string {
	if m.Status == nil {
		return "-"
	}
	return m.Status.Version
}

func role(r verdict.Report, m cluster.Member) string {
	switch {
	case m.LoopbackOnly && m.Life().Alive && !m.Learner && r.Cluster.Leader != m.Label():
		return "follower"
	case !m.Reachable && !m.Learner && !m.Life().Alive:
		return "-"
	case m.Balancer:
		return "load balancer"
	case m.Learner:
		return "learner"
	case m.Status != nil && (m.Status.LeaderID == 0 || isLost(r)):
		return "no leader"
	case r.Cluster.Leader == m.Label():
		return "leader"
	case m.Status == nil: // it refused to return it
		return "unknown"
	case !m.Listed && m.Status.LeaderID == m.ID: // as for the endpoints of separate clusters
		return "leader"
	default:
		return "follower"
	}
}

// isLost reports whether the cluster has lost its quorum. A member may still take itself for the leader.
func isLost(r verdict.Report) bool {
	lost, _ := verdict.LostQuorum(r.Facts)
	return lost != ""
}

func size(m cluster.Member) string {
	if m.Status == nil {
		return "-"
	}
	return output.Bytes(m.Status.SizeBytes)
}

func inUse(m cluster.Member) string {
	if m.Status == nil {
		return "-"
	}
	return output.Bytes(m.Status.InUseBytes)
}

func quotaUsed(m cluster.Member) string {
	switch {
	case m.Status == nil || m.Status.QuotaBytes == 0:
		return "-"
	case m.Status.QuotaBytes < 0:
		return "no quota"
	default:
		return fmt.Sprintf("%.1f%%", 100*m.Status.QuotaUsed())
	}
}

func reads(m cluster.Member) string {
	switch {
	case m.Reads == nil:
		return "-"
	case m.Reads.Count == 0:
		return "failed"
	default:
		return output.Seconds(m.Reads.MedianSeconds)
	}
}

func slowestRead(m cluster.Member) string {
	if m.Reads == nil || m.Reads.Count == 0 {
		return "-"
	}
	return output.Seconds(m.Reads.MaxSeconds)
}

func lag(m cluster.Member) string {
	if m.Status == nil {
		return "-"
	}
	return fmt.Sprint(m.Status.Index - min(m.Status.Index, m.Status.Applied))
}

func fsync(m cluster.Member) string {
	if m.Metrics == nil {
		return "-"
	}
	return percentile(m.Metrics.WALFsync)
}

func commit(m cluster.Member) string {
	if m.Metrics == nil {
		return "-"
	}
	return percentile(m.Metrics.BackendCommit)
}

// fewEvents is the number of events from which a 99th percentile means something: the default of
// --min-events.
const fewEvents = 50

// percentile shows the 99th percentile of the sample, with the number of events if they are few. Without any, it shows
// the percentile since the server started.
func percentile(t *cluster.Timing) string {
	switch {
	case t == nil || t.TotalP99Seconds == nil:
		return "-"
	case t.SampleP99Seconds == nil:
		return output.Seconds(*t.TotalP99Seconds) + " (since start)"
	case t.SampleCount < fewEvents:
		return fmt.Sprintf("%s (of %d)", output.Seconds(*t.SampleP99Seconds), t.SampleCount)
	default:
		return output.Seconds(*t.SampleP99Seconds)
	}
}

// roundTrip shows the 99th percentile of the round trips to the slowest peer. It counts from the start of the server, because
// etcd measures them only every 30 seconds.
func roundTrip(r verdict.Report, m cluster.Member) string {
	if m.Metrics == nil {
		return "-"
	}
	var seconds []float64
	for _, trip := range m.Metrics.PeerRoundTrips {
		isMember := slices.ContainsFunc(r.Members, func(peer cluster.Member) bool { return strconv.FormatUint(peer.ID, 16) == trip.To })
		if isMember && trip.TotalP99Seconds != nil { // etcd keeps the metrics of removed members
			seconds = append(seconds, *trip.TotalP99Seconds)
		}
	}
	if len(seconds) == 0 {
		return "-"
	}
	return output.Seconds(slices.Max(seconds))
}

// healthMetrics are the gauges of a report.
func healthMetrics(r verdict.Report) []metricsfile.Gauge {
	verdicts := metricsfile.Gauge{Name: "etcdkit_health_verdict", Help: "1 for the cluster's current verdict, 0 for the others."}
	for _, v := range []verdict.Verdict{verdict.Healthy, verdict.Degraded, verdict.Unhealthy, verdict.Unknown} {
		is := 0.0
		if r.Verdict == v {
			is = 1
		}
		verdicts.Samples = append(verdicts.Samples, metricsfile.Sample{Labels: map[string]string{"verdict": string(v)}, Value: is})
	}
	problems := metricsfile.Gauge{Name: "etcdkit_health_problems", Help: "Number of problems, by severity."}
	for _, s := range []problem.Severity{problem.Critical, problem.Warning, problem.Info} {
		n := 0
		for _, p := range r.Problems {
			if p.Severity == s {
				n++
			}
		}
		problems.Samples = append(problems.Samples, metricsfile.Sample{Labels: map[string]string{"severity": string(s)}, Value: float64(n)})
	}
	gauges := []metricsfile.Gauge{
		verdicts, problems,
		metricsfile.One("etcdkit_health_checked_timestamp_seconds", "Unix time of the check.", float64(r.Time.Unix())),
	}
	if r.Verdict == verdict.Unknown { // 0 would mean that the next failure stops the cluster
		return gauges
	}
	return append(gauges, metricsfile.One("etcdkit_health_can_lose", "Number of further voter failures that the cluster tolerates.", float64(r.Cluster.CanLose)))
}
