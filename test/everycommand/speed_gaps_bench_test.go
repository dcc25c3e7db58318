//go:build bench && linux

package everycommand_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// The goals.
const (
	growthGoal     = 12      // times the CPU time, for ten times the input
	refusalGoal    = 2       // the same for a file that must be refused at once
	startGoal      = 1.15    // times the CPU time of upstream's start
	bytesGoal      = 1.3     // times the bytes of the range
	allocationGoal = 2       // times the bytes that etcd allocates for upstream's command
	retryGoal      = 3       // times the duration of the retries, which includes the pause before the last one
	spareTrips     = 5       // round trips that a command may add
	sideBySide     = 8       // requests that share a round trip
	pageBytes      = 1 << 20 // of a range, which may take a round trip
)

// The goals of a read in pages.
const (
	pagesTimeGoal    = 1.25      // times upstream's time, near and far
	pagesGoal        = 25        // requests for 100,000 small keys
	limitedPagesGoal = 5         // requests for a read with a limit
	pagesMemoryGoal  = 128 << 10 // KiB
	alikeBytesGoal   = 1.1       // times the bytes of the range
	mixedBytesGoal   = 2.5       // the same for large values after small ones
)

// Smaller figures count as these, so that two cheap runs are equal.
const (
	noise           = 20 * time.Millisecond
	sentNoise       = 1 << 20
	allocationNoise = 8 << 20
)

// result is what a build needs for a row.
type result struct {
	row
	shape      shape
	trials     []*trial // on the usual input, and on ten times that
	rangeBytes int64    // of row.reads, in the largest input

	theirs            *trial // upstream on the largest input, or nil
	start, theirStart time.Duration
}

// err returns the first failure. Upstream may pass the time limit in a far run, which then counts as its time.
func (r *result) err() error {
	for _, t := range r.trials {
		if t.nearErr != nil {
			return t.nearErr
		}
		if t.farErr != nil {
			return fmt.Errorf("far: %w", t.farErr)
		}
	}
	if r.theirs == nil || errors.Is(r.theirs.farErr, errTimeLimit) {
		return nil
	}
	if err := cmp.Or(r.theirs.nearErr, r.theirs.farErr); err != nil {
		return fmt.Errorf("upstream: %w", err)
	}
	return nil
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

func ratio[N ~int64](a, b, least N) float64 { return float64(max(a, least)) / float64(max(b, least)) }

// gaps returns at least one gap, the worst first.
func (r *result) gaps() (all []gap) {
	switch err := r.err(); {
	case errors.Is(err, errTimeLimit):
		all = []gap{{math.Inf(1), "TOO SLOW"}}
	case err != nil:
		all = []gap{{math.Inf(1), "FAILED"}}
	}
	if r.shape == startShape {
		return append(all, gap{float64(r.trials[0].near.cpu) / float64(r.theirs.near.cpu) / startGoal, "start"})
	}
	usual, large := r.trials[0].near, r.trials[1].near
	growth := ratio(large.cpu+large.etcdCPU, usual.cpu+usual.etcdCPU, noise)
	switch {
	case r.shape == zerosShape:
		return append(all, gap{growth / refusalGoal, "refusal"})
	case r.givesUp > 0:
		return append(all, gap{float64(large.wall) / float64(r.givesUp) / retryGoal, "retries"})
	}
	all = slices.Concat(all, []gap{{growth / growthGoal, "growth"}}, r.workGaps(), r.pageGaps(), r.upstreamGaps())
	slices.SortStableFunc(all, func(a, b gap) int { return cmp.Compare(b.times, a.times) })
	return all
}

// workGaps compares the requests and the bytes with what the question needs.
func (r *result) workGaps() (all []gap) {
	usual, large := r.trials[0], r.trials[1]
	// A store lists at most 1,000 objects at once, so the later pages do not count.
	requests := func(t *trial) int64 { return t.near.requests() - t.near.laterPages }
	if r.fewKeys && requests(large) > requests(usual) {
		all = append(all, gap{ratio(requests(large), requests(usual), 1), "requests"})
	}
	if isKnown := r.fewKeys || r.rangeBytes > 0; isKnown && large.near.etcdSent > sentNoise {
		all = append(all, gap{ratio(large.near.etcdSent, r.rangeBytes, sentNoise) / r.bytesGoal(), "bytes"})
	}
	if added := large.near.requests() - usual.near.requests(); added > 0 && large.far.wall > 0 {
		inTurn := min(large.roundTrips()-usual.roundTrips(), added) // a stream also waits, for its window
		pages := large.near.laterPages + r.rangeBytes/pageBytes
		all = append(all, gap{float64(inTurn) / float64(spareTrips+pages+added/sideBySide), "in turn"})
	}
	return all
}

// isInPages reports whether a row reads a whole range from an etcd without streams.
func (r *result) isInPages() bool { return r.shape != r.shape.base() && r.rangeBytes > 0 && !r.fewKeys }

func (r *result) bytesGoal() float64 {
	switch {
	case !r.isInPages():
		return bytesGoal
	case r.shape.base() == smallLargeShape, r.shape.base() == tinyLargeShape:
		return mixedBytesGoal
	}
	return alikeBytesGoal
}

// pageGaps compares a read in pages with its other goals. Those for time and requests are for small keys.
func (r *result) pageGaps() (all []gap) {
	ours := r.trials[1]
	hasSmallKeys := r.shape == tenantsShape+onOldEtcd || r.shape == longNamesShape+onOldEtcd
	switch {
	case hasSmallKeys && r.fewKeys:
		return []gap{{float64(ours.near.etcdRequests) / limitedPagesGoal, "pages"}}
	case hasSmallKeys:
		slowest := max(ratio(ours.near.wall, r.theirs.near.wall, noise), ratio(ours.far.wall, r.theirs.far.wall, noise))
		all = []gap{{float64(ours.near.etcdRequests) / pagesGoal, "pages"}, {slowest / pagesTimeGoal, "time"}}
	}
	if r.isInPages() {
		all = append(all, gap{float64(ours.near.peakKiB) / pagesMemoryGoal, "memory"})
	}
	return all
}

// roundTrips returns for how many round trips the far run has waited.
func (t *trial) roundTrips() int64 {
	return int64(max(t.far.wall-t.near.wall, 0).Round(roundTrip) / roundTrip)
}

func (r *result) upstreamGaps() (all []gap) {
	if r.theirs == nil {
		return nil
	}
	ours, theirs := r.trials[1], r.theirs
	if a, b := ours.near.cpu-r.start, theirs.near.cpu-r.theirStart; max(a, b) > noise {
		all = append(all, gap{ratio(a, b, noise), "upstream"})
	}
	if a, b := ours.near.etcdAllocated, theirs.near.etcdAllocated; a > allocationNoise && theirs.near.requests() > 0 {
		all = append(all, gap{ratio(a, b, allocationNoise) / allocationGoal, "allocation"})
	}
	if theirs.far.wall > 0 && !r.isInPages() {
		all = append(all, gap{float64(ours.far.wall) / float64(theirs.far.wall+spareTrips*roundTrip), "far"})
	}
	return all
}
