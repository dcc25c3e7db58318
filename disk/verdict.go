package disk

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Verdict says whether a disk is fast enough.
type Verdict string

// The verdicts.
const (
	OK   Verdict = "ok"
	Slow Verdict = "slow"
)

// Class is the size of cluster that a disk supports.
type Class string

// The classes, from none to the largest.
const (
	None    Class = "none"    // below etcd's minimum
	Minimum Class = "minimum" // meets only etcd's documented minimum
	Small   Class = "small"
	Medium  Class = "medium"
	Large   Class = "large"
	XLarge  Class = "xlarge"
	// Unknown is the class if the latency of syncs or the bandwidth was not measured at full speed.
	Unknown Class = "unknown"
)

// Source says where a limit comes from.
type Source string

// The sources.
const (
	Documented Source = "documented" // etcd's documentation says so
	Derived    Source = "derived"    // ours: sequential IOPS a tenth of the concurrent IOPS of etcd's example configurations
	Required   Source = "required"   // set by the caller
)

// Judgement is the interpretation of a measurement.
type Judgement struct {
	Verdict Verdict `json:"verdict"`
	Class   Class   `json:"class"`
	// Checks are the limits that decided the verdict.
	Checks []Outcome `json:"checks"`
	// Borderline are limits that the quoted round met and another round did
	// not, with the worst of the rounds. They do not change the verdict.
	Borderline []Outcome `json:"borderline,omitempty"`
	// Next is the class above, and Blockers what this disk lacks for it.
	Next     Class     `json:"nextClass,omitempty"`
	Blockers []Outcome `json:"blockers,omitempty"`
	// LeastElectionTimeout is the smallest election timeout that survives the
	// slowest sync seen, without time for the network.
	LeastElectionTimeout float64 `json:"leastElectionTimeoutSeconds,omitempty"`
}

// Outcome is one limit with its measured value.
type Outcome struct {
	Requirement
	Got    float64 `json:"got"`
	OK     bool    `json:"ok"`
	Source Source  `json:"source"`
}

// String returns the value and its limit: "p99 3.1 ms, must be below 10 ms".
func (o Outcome) String() string {
	if o.Metric == Stalls {
		return fmt.Sprintf("%.0f syncs took more than %s, must be %s", o.Got, FormatSeconds(stallTime.Seconds()), o.wording())
	}
	return fmt.Sprintf("%s %s, must be %s", o.Metric, o.Metric.Format(o.Got), o.Requirement.wording())
}

// syncLimit is etcd's limit for the p99 of its syncs, in seconds.
const syncLimit = 0.010

// documentedMinimum is etcd's minimum: https://etcd.io/docs/v3.6/op-guide/hardware/
// and the FAQ's limit for the sync of the log.
func documentedMinimum() Requirements {
	return Requirements{{P99, syncLimit}, {IOPS, 50}, {WriteRate, 10e6}}
}

// classes returns the classes above the minimum, each with its limits. All
// take the documented latency too.
func classes() []struct {
	Class
	needs Requirements
} {
	return []struct {
		Class
		needs Requirements
	}{
		{Small, Requirements{{IOPS, 150}, {WriteRate, 25e6}}},
		{Medium, Requirements{{IOPS, 450}, {WriteRate, 75e6}}},
		{Large, Requirements{{IOPS, 750}, {WriteRate, 125e6}}},
		{XLarge, Requirements{{IOPS, 1500}, {WriteRate, 250e6}}},
	}
}

// minSyncs is the number of syncs below which a p99 is only the maximum.
const minSyncs = 100

// isSlowInEverySync reports whether even the fastest of a few syncs is so far over the limit that more of them would change nothing.
func (r *Report) isSlowInEverySync(required Requirements) bool {
	const (
		fewestSyncs = 3 // one or two may fall into a single stall
		farOver     = 2
	)
	if len(required) == 0 {
		required = documentedMinimum()
	}
	return r.Fsync.Count >= fewestSyncs && slices.ContainsFunc(required, func(limit Requirement) bool {
		return limit.Metric.isLatency() && r.Fsync.MinSeconds > farOver*limit.Limit
	})
}

// judge fills in the judgement. What decides is required, or etcd's minimum
// when nothing is.
func (r *Report) judge(required Requirements) error {
	stalls := r.checkStalls()
	isDecided := r.isSlowInEverySync(required) || (len(stalls) > 0 && len(required) == 0)
	if r.Pattern.syncs() && r.Fsync.Count < minSyncs && !isDecided {
		return fmt.Errorf("%w: %d syncs are too few to judge the disk; at least %d are needed", ErrCannotMeasure, r.Fsync.Count, minSyncs)
	}
	minimum := append(r.checkLimits(documentedMinimum(), Documented), stalls...)
	r.Checks, r.Class = minimum, Unknown
	if r.Pattern.syncs() {
		r.LeastElectionTimeout = electionTimeout(r.slowest())
	}
	if r.Pattern.syncs() && !r.Gentle {
		r.classify(minimum)
	}
	var undecided error
	if len(required) > 0 {
		r.Checks = r.checkLimits(required, Required)
	}
	if len(r.Checks) < len(required) {
		undecided = fmt.Errorf("%w: %s is required but was not measured", ErrCannotMeasure, r.missing(required))
	}
	r.Borderline = r.borderline()
	if r.Gentle {
		if i := slices.IndexFunc(r.Checks, blamesPauses); i >= 0 {
			c := r.Checks[i]
			undecided = fmt.Errorf("%w with reduced load whether %s is %s", ErrCannotMeasure, c.Metric, c.wording())
		}
		undecided = hint.With(undecided, atFullSpeed)
		r.Checks, r.Borderline = slices.DeleteFunc(r.Checks, blamesPauses), slices.DeleteFunc(r.Borderline, blamesPauses)
	}
	if bad := failed(r.Checks); len(bad) > 0 {
		r.Verdict = Slow
		texts := make([]string, len(bad))
		for i, o := range bad {
			texts[i] = o.String()
		}
		return hint.With(fmt.Errorf("%w: %s", ErrTooSlow, strings.Join(texts, "; ")), "%s", r.slowNext())
	}
	if undecided == nil {
		r.Verdict = OK
	}
	return undecided
}

// Caveat returns why a disk with the verdict OK may still be too slow for etcd, or "".
func (r *Report) Caveat() string {
	missed := failed(r.checkLimits(documentedMinimum(), Documented))
	if r.Gentle {
		missed = slices.DeleteFunc(missed, blamesPauses)
	}
	switch {
	case r.Verdict != OK:
	case r.stopped:
		return "the check stopped early at a sync of " + FormatSeconds(r.slowest()) + ", so the disk may be too slow"
	case r.Stalls > 0:
		return r.describeStalls()
	case r.slowSyncsOfEtcd() > 0:
		return "the running etcd has itself measured a p99 above " + FormatSeconds(r.slowSyncsOfEtcd()) + " since it started"
	case len(missed) > 0:
		return "the disk is below etcd's minimum, and meets only your limits"
	}
	return ""
}

// CaveatNext returns the next step for a disk with the verdict OK on which a running etcd has slow syncs, or "".
func (r *Report) CaveatNext() string {
	if r.Verdict != OK || r.slowSyncsOfEtcd() == 0 {
		return ""
	}
	return "the cause may be a past load, or a limit on etcd's CPU or I/O; check whether its syncs are still slow:" + hint.Command("etcdkit", "health")
}

// slowSyncsOfEtcd returns the lower bound of the p99 that a running etcd has measured, or 0 if that may be within etcd's limit.
func (r *Report) slowSyncsOfEtcd() (seconds float64) {
	for _, n := range r.Neighbours {
		if n.Metrics == nil {
			continue
		}
		if syncs := n.Metrics.WALFsync; syncs != nil && syncs.Count >= minSyncs && syncs.P99FromSeconds >= syncLimit {
			seconds = max(seconds, syncs.P99FromSeconds)
		}
	}
	return seconds
}

// slowNext returns the next step for a slow disk.
func (r *Report) slowNext() string {
	const defaultElection, maxElection = 1, 50 // of etcd, in seconds
	if r.ranUnderIOLimit() {
		return "raise or remove the limit in io.max, or run the check outside that cgroup; then measure again"
	}
	next := "give etcd an SSD of its own or a volume with more IOPS, or move other writers away; then measure again"
	if r.LeastElectionTimeout > defaultElection {
		next += fmt.Sprintf("\nuntil then, give all members at least --election-timeout=%.0f", 1000*min(r.LeastElectionTimeout, maxElection))
	}
	return next + "\nto move its data, see:" + hint.Command("etcdkit", "help", "move.md")
}

// classify finds the class. It goes up step by step, and stops at the first
// that fails, so that a larger class never passes where a smaller one does not.
func (r *Report) classify(minimum []Outcome) {
	if !passed(minimum) {
		r.Class, r.Next, r.Blockers = None, Minimum, failed(minimum)
		return
	}
	if r.Bandwidth == nil { // every class has a limit for it
		return
	}
	r.Class = Minimum
	for _, c := range classes() {
		outcomes := r.checkLimits(c.needs, Derived)
		if !passed(outcomes) {
			r.Next, r.Blockers = c.Class, failed(outcomes)
			return
		}
		r.Class = c.Class
	}
}

// checkLimits compares the measured values with limits. It skips metrics that were not measured.
func (r *Report) checkLimits(limits Requirements, source Source) []Outcome {
	outcomes := []Outcome{}
	for _, want := range limits {
		if got, ok := r.value(want.Metric); ok {
			outcomes = append(outcomes, Outcome{Requirement: want, Got: got, OK: want.metBy(got), Source: source})
		}
	}
	return outcomes
}

// borderline returns the limits that another round than the quoted one missed.
func (r *Report) borderline() []Outcome {
	var all []Outcome
	for _, c := range r.Checks {
		worst := c
		for _, round := range r.Rounds {
			one := Report{Fsync: round.Fsync, IOPS: round.IOPS, Bandwidth: round.Bandwidth}
			got, ok := one.value(c.Metric)
			if ok && !c.metBy(got) && (worst.OK || c.isWorse(got, worst.Got)) {
				worst.Got, worst.OK = got, false
			}
		}
		if c.OK && !worst.OK {
			all = append(all, worst)
		}
	}
	return all
}

func (r *Report) missing(limits Requirements) Metric {
	for _, want := range limits {
		if _, ok := r.value(want.Metric); !ok {
			return want.Metric
		}
	}
	return ""
}

func passed(outcomes []Outcome) bool { return len(failed(outcomes)) == 0 }

func failed(outcomes []Outcome) []Outcome {
	var bad []Outcome
	for _, o := range outcomes {
		if !o.OK {
			bad = append(bad, o)
		}
	}
	return bad
}

// slowest returns the slowest sync of all rounds: an election does not care
// which round was the median.
func (r *Report) slowest() float64 {
	slowest := max(r.Fsync.MaxSeconds, r.longestStall)
	for _, round := range r.Rounds {
		slowest = max(slowest, round.Fsync.MaxSeconds)
	}
	return slowest
}

// electionTimeout derives the least election timeout from the slowest sync: a
// leader that waits for its disk sends no heartbeat, and the next may be as
// slow. etcd wants whole heartbeats, so it is rounded up to 100 ms.
func electionTimeout(slowest float64) float64 {
	const step = 0.1
	return math.Max(1, math.Ceil(2*slowest/step)) * step
}
