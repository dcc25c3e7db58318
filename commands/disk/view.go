package disk

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/output"
)

// printDisk shows a report in words.
func printDisk(w io.Writer, r *disk.Report) {
	output.Heading(w, r.Path)
	printSubstitute(w, r)
	output.Lead(w, 0, output.Neutral, "", placeWords(r.Filesystem))
	if r.Host != "" {
		fmt.Fprintf(w, "measured on %s by etcdkit %s\n", r.Host, r.Tool)
	}
	fmt.Fprintln(w)
	if r.Fsync.Count > 0 {
		printSyncs(w, r)
	}
	if b := r.Bandwidth; b != nil {
		fmt.Fprintf(w, "bandwidth in blocks of %s: write %s/s", output.Bytes(int64(b.BlockBytes)), humanize.Bytes(uint64(b.WriteBytesPerSecond)))
		if b.ReadBytesPerSecond > 0 {
			fmt.Fprintf(w, ", read %s/s", humanize.Bytes(uint64(b.ReadBytesPerSecond)))
		}
		fmt.Fprint(w, "\n\n")
	}
	for _, n := range r.Neighbours {
		printNeighbour(w, n)
	}
	for _, warning := range r.Warnings {
		output.Text(w, 2, "warning: "+warning.Text)
	}
	if r.Verdict != "" { // otherwise the error says why
		printVerdict(w, r)
		printLimits(w, r)
	}
	if r.Compared != nil {
		printComparison(w, r.Compared)
	}
}

// printSubstitute names the directory that was measured in place of the requested one.
func printSubstitute(w io.Writer, r *disk.Report) {
	if r.MeasuredIn != "" {
		output.Text(w, 2, "the directory does not exist yet or is not writable; its filesystem was measured in "+r.MeasuredIn)
	}
}

// printComparison shows an earlier run beside this one.
func printComparison(w io.Writer, c *disk.Comparison) {
	fmt.Fprintf(w, "\ncompared with %s, %s:\n", c.Path, c.MeasuredAt.Format("2006-01-02 15:04:05 MST"))
	for _, change := range c.Changes {
		m, note := change.Metric, ""
		if change.Noise {
			note = " (within the variation between rounds)"
		}
		fmt.Fprintf(w, "  %-6s %9s  was %9s  %+5.0f %%%s\n", m, m.Format(change.New), m.Format(change.Old), change.ChangePercent, note)
	}
	for _, d := range c.Differs {
		output.Text(w, 4, fmt.Sprintf("  settings differ: %s", d))
	}
}

// printNeighbour shows what a running etcd has measured itself.
func printNeighbour(w io.Writer, n disk.Neighbour) {
	line, m := "running etcd: "+n.String(), n.Metrics
	if m == nil {
		output.Text(w, 2, line)
		return
	}
	output.Text(w, 2, line+"; its own measurements since it started:")
	fmt.Fprintf(w, "  WAL fsync        %s\n", m.WALFsync)
	if m.BackendCommit != nil {
		fmt.Fprintf(w, "  backend commit   %s\n", m.BackendCommit)
	}
	fmt.Fprint(w, "\n")
}

// placeWords describes the filesystem and the device of the folder.
func placeWords(fs disk.Filesystem) string {
	words := []string{fs.Type}
	if fs.Device != "" {
		words = append(words, "on "+fs.Device)
	}
	for _, l := range fs.Underneath {
		words = append(words, "stored on "+l.String())
	}
	if fs.Model != "" {
		words = append(words, "("+fs.Model+")")
	}
	if kind := fs.Kind(); kind != "" {
		words = append(words, kind)
	}
	if fs.Scheduler != "" {
		words = append(words, "scheduler "+fs.Scheduler)
	}
	if len(fs.MountOptions) > 0 {
		words = append(words, "mounted "+strings.Join(fs.MountOptions, " "))
	}
	if fs.TotalBytes > 0 {
		words = append(words, output.Bytes(fs.FreeBytes)+" free")
	}
	return strings.Join(words, ", ")
}

func printSyncs(w io.Writer, r *disk.Report) {
	output.Lead(w, 0, output.Strong, syncWords(r), ", "+roundWords(r)+":")
	fmt.Fprintln(w)
	f := r.Fsync
	for _, column := range []struct {
		name    string
		seconds float64
	}{
		{"min", f.MinSeconds},
		{"mean", f.MeanSeconds},
		{"p50", f.P50Seconds},
		{"p90", f.P90Seconds},
		{"p95", f.P95Seconds},
		{"p99", f.P99Seconds},
		{"p99.9", f.P999Seconds},
		{"max", f.MaxSeconds},
	} {
		fmt.Fprintf(w, "  %-6s %9s%s\n", column.name, disk.FormatSeconds(column.seconds), spreadWords(column.name, r.Rounds))
	}
	note := ""
	if r.Gentle {
		note = " (reduced load, pauses excluded)"
	}
	fmt.Fprintf(w, "  %-6s %9s   %s/s%s\n", "iops", disk.IOPS.Format(r.IOPS), humanize.Bytes(uint64(r.BytesPerSecond)), note)
	if c := r.Commit; c != nil && c.Count > 0 {
		fmt.Fprintf(w, "  backend commits: p50 %s, p99 %s, max %s\n",
			disk.FormatSeconds(c.P50Seconds), disk.FormatSeconds(c.P99Seconds), disk.FormatSeconds(c.MaxSeconds))
	}
	fmt.Fprintln(w)
	printHistogram(w, r)
}

// syncWords describes the operation that was measured.
func syncWords(r *disk.Report) string {
	switch {
	case r.Pattern == disk.Etcd:
		return fmt.Sprintf("%s of the WAL of a temporary etcd, %s, puts of %d bytes", r.Method, output.Count(r.Jobs, "client"), r.Block)
	case r.Pattern == disk.WAL:
		return fmt.Sprintf("%s after each batch of %s of %d bytes in etcd's WAL", r.Method, output.Count(r.Jobs, "entry"), r.Block)
	case r.Jobs > 1:
		return fmt.Sprintf("%s after each write of %d bytes, %d concurrent writers", r.Method, r.Block, r.Jobs)
	}
	return fmt.Sprintf("%s after each write of %d bytes", r.Method, r.Block)
}

func roundWords(r *disk.Report) string {
	if len(r.Rounds) == 1 {
		return fmt.Sprintf("1 round, %s", output.Count(int(r.Fsync.Count), "sync"))
	}
	return fmt.Sprintf("median of %d rounds, %d syncs", len(r.Rounds), r.Fsync.Count)
}

// spreadWords returns the range of the p99 over all rounds, and "" for other
// numbers.
func spreadWords(name string, rounds []disk.Round) string {
	if name != "p99" || len(rounds) < 2 {
		return ""
	}
	low, high := math.Inf(1), 0.0
	for _, r := range rounds {
		low, high = min(low, r.Fsync.P99Seconds), max(high, r.Fsync.P99Seconds)
	}
	return fmt.Sprintf("   (%s to %s over all rounds)", disk.FormatSeconds(low), disk.FormatSeconds(high))
}

// printHistogram draws the syncs of all rounds.
func printHistogram(w io.Writer, r *disk.Report) {
	rows := disk.Coarse(r.Histogram)
	var total, largest int64
	for _, row := range rows {
		total += row.Count
		largest = max(largest, row.Count)
	}
	const width = 50
	for _, row := range rows {
		fmt.Fprintf(w, "  to %7s  %6.2f %%  ", disk.FormatSeconds(row.ToSeconds), 100*float64(row.Count)/float64(total))
		bar := strings.Repeat("█", int(math.Ceil(float64(row.Count)/float64(largest)*width)))
		tone := output.Neutral
		if row.FromSeconds >= 0.010 { // etcd's limit for the p99
			tone = output.Bad
		}
		output.Paint(w, tone, bar)
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w)
}

func printVerdict(w io.Writer, r *disk.Report) {
	tone := output.ToneOf(string(r.Verdict))
	if r.Caveat() != "" {
		tone = output.Warning
	}
	output.Lead(w, 2, tone, "verdict: "+string(r.Verdict), strings.TrimPrefix(verdictWords(r), string(r.Verdict)))
}

// printLimits shows the limits that have decided the verdict and the class.
func printLimits(w io.Writer, r *disk.Report) {
	for _, c := range r.Checks {
		state := map[bool]string{true: "  ok      ", false: "  not met "}[c.OK]
		output.Lead(w, len(state), output.ToneOf(state), state, fmt.Sprintf("%s (%s)", c, sourceWords(c.Source)))
	}
	for _, c := range r.Borderline {
		output.Text(w, 4, fmt.Sprintf("  borderline: in the worst round, %s; measure again with more --rounds", c))
	}
	if r.Fsync.Count == 0 {
		return
	}
	if r.Class != disk.Unknown {
		output.Lead(w, 2, output.Strong, "class: ", classWords(r.Class))
	}
	for _, c := range r.Blockers {
		if !slices.Contains(r.Checks, c) { // printed above
			output.Text(w, 4, fmt.Sprintf("  for %s: %s (%s)", r.Next, c, sourceWords(c.Source)))
		}
	}
	if !output.IsBrief(w) || (r.Verdict == disk.OK && r.LeastElectionTimeout > 1) { // the next step of a slow disk names it
		output.Text(w, 2, fmt.Sprintf("election timeout: this disk needs %s, plus the network; etcd's default is 1 s", disk.FormatSeconds(r.LeastElectionTimeout)))
	}
}

func sourceWords(s disk.Source) string {
	return map[disk.Source]string{disk.Documented: "etcd's limit", disk.Derived: "an estimate", disk.Required: "your limit"}[s]
}

// verdictWords returns the verdict and the doubts about it.
func verdictWords(r *disk.Report) string {
	words := string(r.Verdict)
	if r.Verdict != disk.OK {
		return words
	}
	if caveat := r.Caveat(); caveat != "" {
		return words + ", but " + caveat
	}
	if len(r.Borderline) > 0 {
		words += ", borderline"
	}
	var doubts []string
	for _, warning := range r.Warnings {
		if !slices.Contains(doubts, warning.Name) {
			doubts = append(doubts, warning.Name)
		}
	}
	if len(doubts) > 0 {
		words += ", with warnings (" + strings.Join(doubts, ", ") + ")"
	}
	return words
}

func classWords(c disk.Class) string {
	switch c {
	case disk.None:
		return "none, below etcd's minimum"
	case disk.Minimum:
		return "minimum, suitable for testing only"
	}
	return string(c)
}

// diskTable shows every round.
func diskTable(r *disk.Report) (header []string, rows [][]string) {
	if r.Fsync.Count == 0 {
		header = []string{"ROUND", "WRITE/S", "READ/S"}
		for i, round := range r.Rounds {
			rows = append(rows, []string{
				fmt.Sprint(i + 1),
				humanize.Bytes(uint64(round.Bandwidth.WriteBytesPerSecond)),
				humanize.Bytes(uint64(round.Bandwidth.ReadBytesPerSecond)),
			})
		}
		return header, rows
	}
	header = []string{"ROUND", "P50", "P90", "P99", "P99.9", "MAX", "IOPS"}
	row := func(name string, f disk.Latency, iops float64) []string {
		return []string{
			name, disk.FormatSeconds(f.P50Seconds), disk.FormatSeconds(f.P90Seconds), disk.FormatSeconds(f.P99Seconds),
			disk.FormatSeconds(f.P999Seconds), disk.FormatSeconds(f.MaxSeconds), disk.IOPS.Format(iops),
		}
	}
	for i, round := range r.Rounds {
		rows = append(rows, row(fmt.Sprint(i+1), round.Fsync, round.IOPS))
	}
	return header, append(rows, row("median", r.Fsync, r.IOPS))
}
