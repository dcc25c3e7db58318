package screen

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	minSpark = 4
	maxSpark = 24
	// longestName is the width of a member's name in a row.
	longestName = 24
	// Durations above which health warns, and a bar is high.
	fsyncLimit, commitLimit = 0.010, 0.025
)

// memberPane returns the table of the members in a frame, which says how to read their values.
func (d Data) memberPane(v viewState, s Screen, titles line, members []item) pane {
	p := pane{title: titled("Members", "")}
	p.rows = append([]line{titles}, v.listed(members, p.inner(s))...)
	if v.members > 0 {
		p.title = titled("Members", "sorted by "+memberColumns()[v.members-1].title)
	}
	legend := line{{"bars: 10 minutes; half height is the limit: fsync 10 ms, commit 25 ms", faint}}
	switch {
	case !d.hasStatus():
	case !d.hasQuorum():
		p.left = line{{"without quorum, the rates count requests that fail", warning}}
	case slices.ContainsFunc(d.Tick.Members, sharesMetrics):
		p.left = (line{{"the members share one process and its metrics", faint}})
		if p.left.width()+legend.width()+2*borderColumns <= s.Columns {
			p.left, p.right = legend, p.left
		}
	default:
		p.left = legend
	}
	return p
}

// sharesMetrics reports whether a member runs in one process with others, as in a playground: it has a round trip to itself.
func sharesMetrics(m cluster.Member) bool {
	return m.Metrics != nil && slices.ContainsFunc(m.Metrics.PeerRoundTrips, func(t cluster.Trip) bool { return t.To == peerID(m) })
}

// memberRows returns the table of members. The bars use the room that the columns leave. A filter that matches no member is meant for the problems.
func (d Data) memberRows(v viewState, s Screen) (titles line, members []item) {
	free := s.Columns - d.memberTable(s, minSpark).narrowed(s.Columns).width()
	all := d.memberTable(s, min(maxSpark, minSpark+max(0, free)/2)).sorted(v.members)
	if found := all.matching(v.filter); len(found.rows) > 0 {
		return found.draw(s.Columns)
	}
	return all.draw(s.Columns)
}

func memberColumns() []column {
	return []column{
		words("MEMBER", 0),
		{title: "STATE", least: len("no answer")},
		{title: "LAG", right: true, rank: 1, least: len("5000")},
		{title: "FSYNC P99", rank: 2},
		{title: "COMMIT P99", rank: 3},
		numberColumn("READS/S", 6), numberColumn("WRITES/S", 5), numberColumn("ROUND TRIP", 7),
		{title: "DB SIZE", right: true, rank: 4, least: len("1000 MiB")},
		{title: "IN USE", right: true, rank: 8, least: len("1000 MiB")},
		{title: "MEMORY", right: true, rank: 10, least: len("1000 MiB")},
		{title: "VERSION", rank: 9},
	}
}

func (d Data) memberTable(s Screen, bars int) table {
	t := table{columns: memberColumns()}
	for _, i := range d.byName() {
		m, load := d.Tick.Members[i], d.Tick.Load[i]
		none := textCell("-")
		lag, size, inUse, version := none, none, none, none
		if st := m.Status; st != nil {
			behind := st.Index - min(st.Index, st.Applied)
			lag, version = numberCell(fmt.Sprint(behind), float64(behind)), textCell(st.Version)
			size, inUse = bytesCell(st.SizeBytes), bytesCell(st.InUseBytes)
		}
		reads, writes, longest := none, none, none
		if load.Measured {
			r := load.Requests
			reads, writes = numberCell(perSecond(r.Range), r.Range), numberCell(perSecond(r.Writes()), r.Writes())
			if trips := d.peerTrips(i); len(trips) > 0 {
				longest = cell{line: line{{output.Seconds(trips[0].p99), trips[0].look}}, value: trips[0].p99}
			}
		}
		state := cell{line: line{d.state(m, load)}}
		if since := d.silentSince(load); since != "" {
			state.rest = line{{" " + since, bad}}
		}
		t.rows = append(t.rows, d.memberRow(i, memberKey+m.IDHex+m.Endpoint, []cell{
			textCell(d.shortened(m.Label())),
			state,
			lag,
			timingCell(load.Fsync, load.Measured, bars, fsyncLimit, s), timingCell(load.Commit, load.Measured, bars, commitLimit, s),
			reads, writes, longest, size, inUse, memoryCell(m), version,
		}))
	}
	return t
}

func memoryCell(m cluster.Member) cell {
	if m.Metrics == nil || m.Metrics.MemoryBytes == 0 {
		return textCell("-")
	}
	return bytesCell(m.Metrics.MemoryBytes)
}

// memberRow returns a row about the member with this index.
func (d Data) memberRow(i int, key string, cells []cell) row {
	return row{cells: cells, key: key, detail: d.memberDetail(i), member: d.Tick.Members[i].Label()}
}

// shortened returns a text in which long names of members lack their domain, their middle, or their common beginning. Details have the whole names.
func (d Data) shortened(words string) string {
	var names []string
	for _, m := range d.Tick.Members {
		if len(m.Name) > longestName {
			names = append(names, m.Name)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return len(b) - len(a) }) // one name can begin with another
	const mostLabels = 4                                                           // of a domain name
	for labels := 1; labels <= mostLabels; labels++ {
		if r := shortNames(names, func(name string) string { return firstLabels(name, labels) }); r != nil {
			return r.Replace(words)
		}
	}
	if r := shortNames(names, func(name string) string { return "…" + name[commonWords(names):] }); r != nil {
		return r.Replace(words)
	}
	return words
}

// shortNames returns what replaces each name by its short form, or nil if these forms would not tell the members apart.
func shortNames(names []string, shorten func(name string) string) *strings.Replacer {
	var pairs []string
	seen := map[string]bool{}
	for _, name := range names {
		short := output.Abridge(shorten(name), longestName)
		if short == "" || seen[short] {
			return nil
		}
		pairs, seen[short] = append(pairs, name, short), true
	}
	return strings.NewReplacer(pairs...)
}

// firstLabels returns the first n labels of a domain name.
func firstLabels(name string, n int) string {
	labels := strings.Split(name, ".")
	return strings.Join(labels[:min(n, len(labels))], ".")
}

// commonWords returns the length of the whole words with which all names begin.
func commonWords(names []string) int {
	common := names[0]
	for _, name := range names {
		for !strings.HasPrefix(name, common) {
			common = common[:len(common)-1]
		}
	}
	return strings.LastIndexAny(common, "-._") + 1
}

// byName returns the indexes of the members in the order of their names.
func (d Data) byName() []int {
	all := make([]int, len(d.Tick.Members))
	for i := range all {
		all[i] = i
	}
	slices.SortStableFunc(all, func(a, b int) int {
		return strings.Compare(d.Tick.Members[a].Label(), d.Tick.Members[b].Label())
	})
	return all
}

// state returns what the member is, in the colour of its worst problem.
func (d Data) state(m cluster.Member, load live.Load) piece {
	cutOff := m.Status != nil && m.Status.LeaderID == 0
	if lost, _ := verdict.LostQuorum(d.Tick.Facts); (lost != "" || cutOff) && m.Reachable && !m.Learner {
		return piece{"no leader", bad} // it may still take itself for the leader
	}
	if m.LoginFailed {
		return piece{"refused", bad}
	}
	word := strings.Replace(load.State, "defragmenting", "defrag", 1) // fits the column
	if output.ToneOf(load.State) == output.Bad {                      // as in health
		return piece{word, bad}
	}
	l := good
	for _, p := range d.Tick.Problems { // the most severe first
		if p.Member == m.Label() && p.Severity != problem.Info {
			l = lookOfSeverity(p.Severity)
			break
		}
	}
	return piece{word, l}
}

func lookOfSeverity(s problem.Severity) look {
	return map[problem.Severity]look{problem.Critical: bad, problem.Warning: warning}[s]
}

// timingCell shows the newest value of a series and its trend. A value from before the last update is dimmed.
func timingCell(series []float64, measured bool, bars int, limit float64, s Screen) cell {
	now, l, value := "-", plain, 0.0
	if measured { // without a value, nothing was written
		now, l = "idle", faint
	}
	if at := lastValueIndex(series); at >= 0 {
		now, l, value = diskTime(series[at]), plain, series[at]
		switch {
		case at < len(series)-1:
			l = faint
		case value > limit:
			l = warning
		}
	}
	trend := line{{strings.TrimLeft(spark(series, bars, limit, s.bars()), " "), faint}} // the first bars stay beside their number
	return cell{line: append(line{{fmt.Sprintf("%-8s ", now), l}}, trend.pad(bars, false)...), value: value}
}

// diskTime formats a p99 of fsync or commit. etcd does not distinguish times below 1 ms.
func diskTime(seconds float64) string {
	if seconds < 0.001 {
		return "<1 ms"
	}
	return secondsOrDash(&seconds)
}

// silentSince says when a member stopped answering, "" if it answers.
func (d Data) silentSince(load live.Load) string {
	if load.SilentSince == nil {
		return ""
	}
	at := load.SilentSince.Local().Format(time.TimeOnly)
	if load.LastStatus == nil { // it was already silent when top started
		return "since top first asked at " + at
	}
	if age := d.Tick.Time.Sub(*load.SilentSince).Round(time.Second); age > 0 {
		at += " (" + output.Duration(age) + ")"
	}
	return "since " + at
}
