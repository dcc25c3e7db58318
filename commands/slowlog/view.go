package slowlog

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// findings is the result of slowlog.
type findings struct {
	Sources []source `json:"sources"`
	slowlog.Report
	Histograms []slowlog.Histogram `json:"histograms"` // of the member of this node, since its start; empty for files
	Fault      *fault              `json:"fault,omitempty"`
}

// fault is a problem in the logs that is worse than slowness.
type fault struct {
	Code     problem.Code `json:"code"`
	Evidence string       `json:"evidence"`
	Command  string       `json:"command"` // that explains it
}

// source is the log of one member.
type source struct {
	Name       string `json:"name"`
	Understood int64  `json:"understoodLines"` // messages of etcd, also those before --since
	Unknown    int64  `json:"unknownLines"`    // other lines, such as those of other programs
}

func sourceOf(name string, lines etcdlog.Lines) source {
	return source{Name: name, Understood: lines.Understood, Unknown: lines.Unknown}
}

func totalLines(sources []source) (sum etcdlog.Lines) {
	for _, s := range sources {
		sum.Understood += s.Understood
		sum.Unknown += s.Unknown
	}
	return sum
}

func sourceNames(sources []source) string {
	var names []string
	for _, s := range sources {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

// One screen shows this many periods, ranges and clients.
const (
	shownPeriods = 3
	shownRows    = 4
)

func view(f findings) output.Result {
	return output.Result{
		JSON:   f,
		Simple: func(w io.Writer) { writeText(w, f) },
		Table:  func() ([]string, [][]string) { return periodTable(f.Explained()) },
	}
}

func writeText(w io.Writer, f findings) {
	output.Text(w, 0, summary(f))
	if f.Fault != nil {
		output.Advice(w, "", "But "+output.Printable(f.Fault.Evidence)+"; for the cause, run:\n"+hint.Indent+f.Fault.Command)
	}
	output.Remark(w, coverage(f))
	if f.Totals != (slowlog.Counts{}) {
		fmt.Fprintln(w)
		writeTimeline(w, f)
	}
	if len(f.Explained()) > 0 {
		fmt.Fprintln(w)
		writePeriods(w, f)
	}
	if len(f.Histograms) > 0 {
		fmt.Fprintln(w)
		output.Heading(w, histogramsTitle)
		for _, line := range histogramLines(f.Histograms) {
			output.Text(w, 4, "  "+line)
		}
	}
	if len(f.Ranges) > 0 {
		fmt.Fprintln(w)
		writeLoad(w, f)
	}
}

func summary(f findings) string {
	text := summarizePeriods(f)
	if p := f.Scattered; p != nil {
		requests := output.Count(int(p.SlowRequests), "isolated slow request")
		text += " Likely cause of " + requests + ": " + p.Likely() + "."
	}
	return text
}

// summarizePeriods names the causes, the one with the largest delay first.
func summarizePeriods(f findings) string {
	if len(f.Periods) == 0 {
		return "No slow period was found."
	}
	var causes []string
	var named []slowlog.Cause
	for _, p := range worstFirst(f.Periods) {
		if !slices.Contains(named, p.Cause) {
			named = append(named, p.Cause)
			causes = append(causes, p.Likely())
		}
	}
	periods := output.Count(len(f.Periods), "slow period")
	switch {
	case len(causes) > 1:
		return periods + ". Likely causes: " + strings.Join(causes, ", ") + "."
	case f.Periods[0].Cause == slowlog.CauseUnknown:
		return periods + ". The messages do not show the cause."
	}
	return periods + ". Likely cause: " + causes[0] + "."
}

func coverage(f findings) string {
	lines := totalLines(f.Sources)
	return fmt.Sprintf("Read %s of %s (%d not understood), from %s to %s.",
		output.Count(int(lines.Understood+lines.Unknown), "line"), sourceNames(f.Sources), lines.Unknown, output.Time(f.From), output.Time(f.To))
}

// series is one row of the time line.
type series struct {
	Name   string
	Total  int64
	Counts []int64
}

func seriesOf(f findings) []series {
	all := []series{{Name: "slow requests"}, {Name: "slow syncs"}, {Name: "late heartbeats"}, {Name: "elections"}, {Name: "restarts"}}
	for _, step := range f.Timeline {
		for i, count := range []int64{step.SlowRequests, step.SlowSyncs, step.LateHeartbeats, step.Elections, step.Restarts} {
			all[i].Total += count
			all[i].Counts = append(all[i].Counts, count)
		}
	}
	return all
}

func writeTimeline(w io.Writer, f findings) {
	output.Heading(w, fmt.Sprintf("When? In steps of %s from %s", output.Elapsed(time.Duration(f.StepSeconds)*time.Second), output.Time(f.Timeline[0].From)))
	levels := []rune("·▁▂▃▄▅▆▇█")
	var lines []string
	for _, s := range seriesOf(f) {
		highest := max(1, slices.Max(s.Counts))
		var bars []rune
		for _, count := range s.Counts {
			bars = append(bars, levels[(count*int64(len(levels)-1)+highest-1)/highest]) // rounded up, so one event is visible
		}
		lines = append(lines, fmt.Sprintf("  %-15s %8d  %s", s.Name, s.Total, string(bars)))
	}
	output.Lines(w, lines)
}

func worstFirst(periods []slowlog.Period) []slowlog.Period {
	return slices.SortedStableFunc(slices.Values(periods), func(a, b slowlog.Period) int { return cmp.Compare(b.DelaySeconds, a.DelaySeconds) })
}

// selectPeriods returns the worst period of each cause, and further ones up to a number, in the order of time.
func selectPeriods(periods []slowlog.Period, number int) []slowlog.Period {
	var selected, others []slowlog.Period
	for _, p := range worstFirst(periods) {
		if slices.ContainsFunc(selected, func(s slowlog.Period) bool { return s.Cause == p.Cause }) {
			others = append(others, p)
		} else {
			selected = append(selected, p)
		}
	}
	room := max(0, number-len(selected))
	selected = append(selected, others[:min(room, len(others))]...)
	slices.SortStableFunc(selected, func(a, b slowlog.Period) int { return a.From.Compare(b.From) })
	return selected
}

func writePeriods(w io.Writer, f findings) {
	selected := selectPeriods(f.Periods, shownPeriods)
	if len(selected) < len(f.Periods) {
		output.Heading(w, fmt.Sprintf("Why? The worst %d of %d periods; -o table lists all", len(selected), len(f.Periods)))
	} else {
		output.Heading(w, "Why?")
	}
	if f.Scattered != nil {
		selected = append(selected, *f.Scattered)
	}
	var advised []string
	for _, p := range selected {
		output.Text(w, 4, fmt.Sprintf("  %s, for %s: %s", output.Time(p.From), output.Elapsed(p.To.Sub(p.From)), culprit(p)))
		output.Advice(w, "    evidence: ", output.Printable(p.Evidence))
		if p.Shares != nil {
			output.Advice(w, "    time: ", describeShares(p.Shares))
		}
		for _, line := range memberLines(p) {
			output.Text(w, 8, "      "+line)
		}
		if effect := effectOf(p); effect != "" {
			output.Advice(w, "    effect: ", effect)
		}
		if !slices.Contains(advised, p.Next) {
			advised = append(advised, p.Next)
			output.Advice(w, "    next: ", p.Next)
		}
	}
}

// culprit returns the cause, with the range and the client if they are known.
func culprit(p slowlog.Period) string {
	text := p.Cause.Name()
	if p.Range != "" {
		text += " of " + p.Range
	}
	if p.Client != "" {
		text += " by " + p.Client
	}
	text += p.OrAlternative()
	if p.IsScattered {
		text += ", now and then"
	}
	return text
}

func effectOf(p slowlog.Period) string {
	var effects []string
	if p.SlowRequests > 0 {
		effects = append(effects, fmt.Sprintf("%s of up to %s", output.Count(int(p.SlowRequests), "slow request"), output.Seconds(p.LongestSeconds)))
	}
	if p.LateHeartbeats > 0 {
		effects = append(effects, output.Count(int(p.LateHeartbeats), "late heartbeat"))
	}
	if p.Elections > 0 {
		effects = append(effects, output.Count(int(p.Elections), "election"))
	}
	if p.Sampled {
		return "at least " + strings.Join(effects, ", ")
	}
	return strings.Join(effects, ", ")
}

func periodTable(periods []slowlog.Period) (header []string, rows [][]string) {
	for _, p := range periods {
		rows = append(rows, []string{output.Time(p.From), output.Elapsed(p.To.Sub(p.From)), strconv.FormatInt(p.SlowRequests, 10), culprit(p)})
	}
	return []string{"FROM", "FOR", "SLOW REQUESTS", "CAUSE"}, rows
}

func writeLoad(w io.Writer, f findings) {
	output.Heading(w, "Who? Slow requests by total duration")
	header, rows := rangeTable(f.Ranges)
	output.Columns(w, header, rows[:min(shownRows, len(rows))])
	header, rows = clientTable(f.Clients)
	if len(rows) > 0 {
		fmt.Fprintln(w)
		output.Columns(w, header, rows[:min(shownRows, len(rows))])
	}
	for _, note := range loadNotes(f) {
		output.Remark(w, note)
	}
}

func rangeTable(ranges []slowlog.Range) (header []string, rows [][]string) {
	for _, r := range ranges {
		kind := cmp.Or(r.Call, "read")
		if r.Write {
			kind = "write"
		}
		name := cmp.Or(r.Prefix, "(no key in the message)")
		if !strings.Contains(name, r.Resource) { // as for nodes, which are stored as minions
			name += " (" + r.Resource + ")"
		}
		rows = append(rows, append([]string{name, kind}, loadCells(r.Load)...))
	}
	return []string{"RANGE", "KIND", "COUNT", "TIME", "BYTES"}, rows
}

func clientTable(clients []slowlog.Client) (header []string, rows [][]string) {
	for _, c := range clients {
		kind := "unknown"
		if c.APIServer {
			kind = "API server"
		}
		rows = append(rows, append([]string{c.Address, kind}, loadCells(c.Load)...))
	}
	return []string{"CLIENT", "KIND", "COUNT", "TIME", "BYTES"}, rows
}

func loadCells(l slowlog.Load) []string {
	return []string{strconv.FormatInt(l.Count, 10), output.Seconds(l.Seconds), output.Bytes(l.Bytes)}
}

// loadNotes keeps the reader from blaming the first row of a table.
func loadNotes(f findings) (notes []string) {
	hasCause := func(causes ...slowlog.Cause) bool {
		return slices.ContainsFunc(f.Explained(), func(p slowlog.Period) bool { return slices.Contains(causes, p.Cause) })
	}
	switch {
	case hasCause(slowlog.CauseLargeReads, slowlog.CauseManyWrites):
		notes = append(notes, "The tables include requests that were only held up by something else.")
	case len(f.Periods) > 0:
		notes = append(notes, "Nothing shows that these requests caused a slow period: they may only have waited.")
	}
	if len(f.Clients) == 0 {
		notes = append(notes, "No client is known: etcd names it only for requests of more than 300 ms.")
	}
	if slices.ContainsFunc(f.Explained(), func(p slowlog.Period) bool { return p.Client == "127.0.0.1" || p.Client == "::1" }) {
		notes = append(notes, "Requests through etcd's HTTP gateway also have a local address, wherever they come from.")
	}
	if f.Sampled {
		notes = append(notes, "etcd drops most messages beyond 100 of a kind per second, so the counts are lower bounds.")
	}
	if f.Partial {
		notes = append(notes, "There were too many ranges or clients to count all, so the sums are lower bounds.")
	}
	return notes
}
