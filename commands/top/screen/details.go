package screen

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// fact is a line of details.
type fact struct{ name, value string }

// factLines returns facts below each other, with labels of at least this width. Those without a value are omitted.
func factLines(facts []fact, label, width int) (all []line) {
	for _, f := range facts {
		if f.value != "" {
			label = max(label, len(f.name)+gap)
		}
	}
	for _, f := range facts {
		if f.value != "" {
			all = append(all, linesBeside(line{{padded(f.name, label), faint}}, f.value, width)...)
		}
	}
	return all
}

// factWidth is the width of the labels of a member's facts.
const factWidth = 17

// memberFacts returns the values of the member with this index.
func (d Data) memberFacts(i int) []fact {
	m, load := d.Tick.Members[i], d.Tick.Load[i]
	facts := []fact{{"member", strings.TrimSpace(m.Label() + " " + m.IDHex)}, {"state", strings.TrimSpace(d.state(m, load).text + " " + d.silentSince(load))}, {"endpoint", m.Endpoint}, {"error", m.Error}}
	if s := cmp.Or(m.Status, load.LastStatus); s != nil {
		if m.Status == nil {
			facts = append(facts, fact{"values", "from its last answer"})
		}
		facts = append(facts, fact{"version", s.Version}, fact{"revision", fmt.Sprint(s.Revision)},
			fact{"raft index", fmt.Sprintf("%d, applied %d", s.Index, s.Applied)},
			fact{"database", fmt.Sprintf("%s, %s in use, quota %s", output.Bytes(s.SizeBytes), output.Bytes(s.InUseBytes), output.Bytes(s.QuotaBytes))})
	}
	if load.Measured {
		facts = append(facts,
			fact{"fsync p99", courseText(load.Fsync)}, fact{"commit p99", courseText(load.Commit)}, fact{"round trips p99", strings.Join(d.trips(i), ", ")},
			fact{"requests/s", requestsText(load.Requests)}, fact{"watchers", watchesText(load.Watches)})
	}
	if m.Metrics != nil {
		facts = append(facts, fact{"elections", electionsText(m.Metrics)}, fact{"process", processText(m.Metrics)})
	}
	return facts
}

// electionsText returns how often a member has seen a new leader, or "" if it has seen none. etcd also counts the
// leader that the member finds at its start.
func electionsText(m *cluster.Metrics) string {
	if m.LeaderChanges.Total == 0 {
		return ""
	}
	return fmt.Sprintf("%.0f since its start, including transfers", m.LeaderChanges.Total-1)
}

// processText returns what the process of a member uses, or "" if its system does not tell.
func processText(m *cluster.Metrics) string {
	if m.MemoryBytes == 0 {
		return ""
	}
	return fmt.Sprintf("%s of memory, %d of %d open files", output.Bytes(m.MemoryBytes), m.OpenFiles, m.OpenFilesLimit)
}

// operationFacts returns what the member with this index has done since the last update.
func (d Data) operationFacts(i int) (facts []fact) {
	if sharesMetrics(d.Tick.Members[i]) {
		facts = []fact{{"metrics", "shared with the other members in this process"}}
	}
	for _, o := range d.Tick.Load[i].Operations {
		if o.Slow > 0 || (o.Rate > 0 && o.Name != "apply unknown") { // etcd's name for its own entries
			facts = append(facts, fact{operationTitle(o), fmt.Sprintf("%s/s, p99 %s, %d slow", perSecond(o.Rate), secondsOrDash(o.P99), o.Slow)})
		}
	}
	return facts
}

// memberDetail returns everything about the member with this index, and then its problems and events.
func (d Data) memberDetail(i int) detail {
	m := d.Tick.Members[i]
	return func(width int) []line {
		all := factLines(append(d.memberFacts(i), d.operationFacts(i)...), factWidth, width)
		others := func(p problem.Problem) bool { return p.Member != m.Label() }
		for _, f := range problem.Findings(slices.DeleteFunc(slices.Clone(d.Tick.Problems), others)) {
			all = append(append(all, nil), findingLines(f, width)...)
		}
		events := slices.DeleteFunc(slices.Clone(d.Tick.Events), func(e live.Event) bool { return e.Member != m.Label() })
		if len(events) > 0 {
			all = slices.Concat(all, []line{nil, {{"events", strong}}}, d.eventLines(events, width))
		}
		return all
	}
}

// courseText returns the last value of a series and its range, which is the scale of its bars. It is "" without values.
func courseText(series []float64) string {
	values := slices.DeleteFunc(slices.Clone(series), math.IsNaN)
	if len(values) == 0 {
		return ""
	}
	low, high := diskTime(slices.Min(values)), diskTime(slices.Max(values))
	if low == high {
		return low
	}
	return fmt.Sprintf("%s; %s to %s in the last 10 minutes", diskTime(values[len(values)-1]), low, high)
}

// lastValueIndex returns the index of the last value of a series, -1 if there is none. An update without events has no
// value.
func lastValueIndex(series []float64) int {
	at := len(series) - 1
	for at >= 0 && math.IsNaN(series[at]) {
		at--
	}
	return at
}
