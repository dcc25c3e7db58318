//go:build bench && linux

package everycommand_test

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// each returns a figure for each input, or - if all are zero.
func (r *result) each(figure func(*trial) int64) string {
	var all []string
	for _, t := range r.trials {
		all = append(all, strconv.FormatInt(figure(t), 10))
	}
	if !slices.ContainsFunc(all, func(s string) bool { return s != "0" }) {
		return "-"
	}
	return strings.Join(all, "/")
}

// print prints a table for each build, with the worst gap first.
func (s *speedRun) print(w io.Writer) {
	fmt.Fprintf(w, "\nA/B is for the usual input, and for ten times that. Times are in ms. FAR is at a round trip of %s. A gap above 1 misses its goal.\n%s\n",
		roundTrip, strings.Join(s.legend, "\n"))
	for i, b := range s.builds {
		fmt.Fprintf(w, "\n%s: %s\n", b.name, b.path)
		b.print(w, s.builds[len(s.builds)-1-i])
	}
}

// print prints the results. If other is another build, its gap is beside each row.
func (b *build) print(w io.Writer, other *build) {
	table := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	defer table.Flush()
	line := func(gap, otherGap string, cells ...string) {
		if other != b {
			gap += "\t" + otherGap
		}
		fmt.Fprintf(table, "%s\t%s\n", gap, strings.Join(cells, "\t"))
	}
	line("GAP", strings.ToUpper(other.name), "SHAPE", "CPU", "WALL", "FAR", "MiB", "ETCD CPU", "ETCD REQUESTS", "SENT KiB", "RANGE KiB", "ALLOCATED MiB",
		"STORE REQUESTS", "UPSTREAM CPU, WALL, FAR, MiB", "COMMAND")
	for _, r := range slices.SortedStableFunc(slices.Values(b.results), func(x, y *result) int { return cmp.Compare(y.gaps()[0].times, x.gaps()[0].times) }) {
		rangeKiB, theirs := "-", "-"
		if r.rangeBytes > 0 {
			rangeKiB = strconv.FormatInt(r.rangeBytes>>10, 10)
		}
		if t := r.theirs; t != nil {
			theirs = fmt.Sprintf("%d, %d, %d, %d", t.near.cpu.Milliseconds(), t.near.wall.Milliseconds(), t.far.wall.Milliseconds(), t.near.peakKiB>>10)
		}
		line(r.gaps()[0].String(), other.results[slices.Index(b.results, r)].gaps()[0].String(), string(r.shape),
			r.each(func(t *trial) int64 { return t.near.cpu.Milliseconds() }),
			r.each(func(t *trial) int64 { return t.near.wall.Milliseconds() }),
			r.each(func(t *trial) int64 { return t.far.wall.Milliseconds() }),
			r.each(func(t *trial) int64 { return t.near.peakKiB >> 10 }),
			r.each(func(t *trial) int64 { return t.near.etcdCPU.Milliseconds() }),
			r.each(func(t *trial) int64 { return t.near.etcdRequests }),
			r.each(func(t *trial) int64 { return t.near.etcdSent >> 10 }), rangeKiB,
			r.each(func(t *trial) int64 { return t.near.etcdAllocated >> 20 }),
			r.each(func(t *trial) int64 { return t.near.storeRequests }),
			theirs, r.title()+r.remarks())
	}
}

// remarks returns the error of a row, and the goals that it misses beside the worst one.
func (r *result) remarks() (text string) {
	if err := r.err(); err != nil {
		text = ": " + err.Error()
	}
	for _, g := range r.gaps()[1:] {
		if g.times > 1 {
			text += " (" + g.String() + ")"
		}
	}
	return text
}
