//go:build bench && linux

package everycommand_test

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

// The goals.
const (
	growthGoal  = 12   // times the CPU time, for ten times the input
	refusalGoal = 2    // the same for a file that must be refused at once
	startGoal   = 1.15 // times the CPU time of etcdutl's start
	// noise is the least CPU time that counts, so that two short runs are equal.
	noise = 20 * time.Millisecond
)

// result is what a build needs for a row.
type result struct {
	row
	shape shape
	costs []cost // for the usual input, and for ten times that
	err   error

	theirs            cost // of upstream, for the largest input
	start, theirStart time.Duration
}

// gap is a measurement as a multiple of its goal. Above 1, the goal is missed.
type gap struct {
	times float64
	goal  string
}

func (g gap) String() string {
	if math.IsInf(g.times, 1) {
		return g.goal
	}
	return fmt.Sprintf("%.2f %s", g.times, g.goal)
}

func (r *result) worstGap() gap {
	ratio := func(a, b time.Duration) float64 { return float64(max(a, noise)) / float64(max(b, noise)) }
	switch {
	case errors.Is(r.err, errTimeLimit):
		return gap{math.Inf(1), "TOO SLOW"}
	case r.err != nil:
		return gap{math.Inf(1), "FAILED"}
	case r.shape == startShape:
		return gap{float64(r.costs[0].cpu) / float64(r.theirs.cpu) / startGoal, "start"}
	}
	usual, large := r.costs[0], r.costs[1]
	growth := ratio(large.cpu+large.etcdCPU, usual.cpu+usual.etcdCPU)
	if r.shape == zerosShape {
		return gap{growth / refusalGoal, "refusal"}
	}
	gaps := []gap{{growth / growthGoal, "growth"}}
	if r.upstream != "" && max(large.cpu-r.start, r.theirs.cpu-r.theirStart) > noise {
		gaps = append(gaps, gap{ratio(large.cpu-r.start, r.theirs.cpu-r.theirStart), "upstream"})
	}
	// A store lists at most 1,000 objects at once, so the later pages do not count.
	requests := func(c cost) int { return max(c.etcdRequests+c.storeRequests-c.laterPages, 1) }
	if r.fewKeys && requests(large) > requests(usual) {
		gaps = append(gaps, gap{float64(requests(large)) / float64(requests(usual)), "requests"})
	}
	return slices.MaxFunc(gaps, func(a, b gap) int { return cmp.Compare(a.times, b.times) })
}

// each returns a figure for each input, or - if all are zero.
func (r *result) each(figure func(cost) int64) string {
	var all []string
	for _, c := range r.costs {
		all = append(all, strconv.FormatInt(figure(c), 10))
	}
	if !slices.ContainsFunc(all, func(s string) bool { return s != "0" }) {
		return "-"
	}
	return strings.Join(all, "/")
}

// print prints a table for each build, with the worst gap first.
func (s *speedRun) print(w io.Writer) {
	fmt.Fprintf(w, "\nA/B is for the usual input, and for ten times that. Times are in ms. A gap above 1 misses its goal.\n%s\n", strings.Join(s.legend, "\n"))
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
	line("GAP", strings.ToUpper(other.name), "SHAPE", "CPU", "WALL", "MiB", "ETCD CPU", "ETCD REQUESTS", "STORE REQUESTS", "UPSTREAM CPU, MiB", "COMMAND")
	for _, r := range slices.SortedStableFunc(slices.Values(b.results), func(x, y *result) int { return cmp.Compare(y.worstGap().times, x.worstGap().times) }) {
		theirs, command := "-", r.title()
		if r.upstream != "" {
			theirs = fmt.Sprintf("%d, %d", r.theirs.cpu.Milliseconds(), r.theirs.peakKiB>>10)
		}
		if r.err != nil {
			command += ": " + r.err.Error()
		}
		line(r.worstGap().String(), other.results[slices.Index(b.results, r)].worstGap().String(), string(r.shape),
			r.each(func(c cost) int64 { return c.cpu.Milliseconds() }),
			r.each(func(c cost) int64 { return c.wall.Milliseconds() }),
			r.each(func(c cost) int64 { return c.peakKiB >> 10 }),
			r.each(func(c cost) int64 { return c.etcdCPU.Milliseconds() }),
			r.each(func(c cost) int64 { return int64(c.etcdRequests) }),
			r.each(func(c cost) int64 { return int64(c.storeRequests) }),
			theirs, command)
	}
}
