package disk

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/output"
)

// printBrief shows a report on one screen. It ends with the verdict and next, which is the next step or "".
func printBrief(w io.Writer, r *disk.Report, next string) {
	fs := r.Filesystem
	fs.Scheduler, fs.MountOptions = "", nil
	output.Lead(w, 2, output.Strong, r.Path, ": "+placeWords(fs))
	printSubstitute(w, r)
	if r.Fsync.Count > 0 {
		output.Text(w, 2, syncWords(r)+", "+roundWords(r)+":")
	}
	if figures := uncheckedFigures(r); len(figures) > 0 {
		output.Text(w, 2, "  "+strings.Join(figures, ", "))
	}
	output.Remark(w, "-o wide shows all measurements")
	if r.Compared != nil {
		printComparison(w, r.Compared)
	}
	fmt.Fprintln(w)
	for _, n := range r.Neighbours {
		printNeighbour(w, n)
	}
	for _, warning := range r.Warnings {
		if inVerdict := (warning.Name == "stopped" && r.Caveat() != "") || warning.Text == r.Caveat(); !inVerdict {
			output.Text(w, 2, "warning: "+warning.Text)
		}
	}
	if r.Verdict == "" { // the error says why
		return
	}
	printLimits(w, r)
	printVerdict(w, r)
	if next != "" {
		output.Advice(w, "next: ", next)
	}
}

// uncheckedFigures returns the main measurements, except those that are shown beside their limits.
func uncheckedFigures(r *disk.Report) (figures []string) {
	add := func(m disk.Metric, value float64) {
		isChecked := r.Verdict != "" && slices.ContainsFunc(r.Checks, func(c disk.Outcome) bool { return c.Metric == m })
		if value > 0 && !isChecked {
			figures = append(figures, string(m)+" "+m.Format(value))
		}
	}
	add(disk.P50, r.Fsync.P50Seconds)
	add(disk.P99, r.Fsync.P99Seconds)
	add(disk.Max, r.Fsync.MaxSeconds)
	add(disk.IOPS, r.IOPS)
	if b := r.Bandwidth; b != nil {
		add(disk.WriteRate, b.WriteBytesPerSecond)
		add(disk.ReadRate, b.ReadBytesPerSecond)
	}
	return figures
}
