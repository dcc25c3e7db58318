package disk

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// measured is a report with the numbers that a verdict depends on.
func measured(p99, iops, rate float64) *Report {
	r := &Report{Pattern: Fio, Fsync: Latency{Count: 10000, P99Seconds: p99, MaxSeconds: p99}, IOPS: iops}
	if rate > 0 {
		r.Bandwidth = &Bandwidth{WriteBytesPerSecond: rate, ReadBytesPerSecond: rate}
	}
	return r
}

func TestJudge(t *testing.T) {
	type answer struct {
		verdict  Verdict
		class    Class
		next     Class
		blockers string
	}
	for name, tc := range map[string]struct {
		report *Report
		want   answer
	}{
		"a fast disk carries the largest class":                      {measured(0.001, 5000, 500e6), answer{OK, XLarge, "", ""}},
		"exactly 10 ms is not below 10 ms":                           {measured(0.010, 5000, 500e6), answer{Slow, None, Minimum, "p99 10.0 ms, must be below 10.0 ms"}},
		"a good p99 cannot make up for too few writes":               {measured(0.001, 49, 500e6), answer{Slow, None, Minimum, "iops 49, must be at least 50"}},
		"fifty writes a second are the least":                        {measured(0.009, 50, 500e6), answer{OK, Minimum, Small, "iops 50, must be at least 150"}},
		"too slow to recover is too slow":                            {measured(0.001, 5000, 9e6), answer{Slow, None, Minimum, "write 9.0 MB/s, must be at least 10 MB/s"}},
		"a class needs its IOPS":                                     {measured(0.009, 449, 500e6), answer{OK, Small, Medium, "iops 449, must be at least 450"}},
		"a class needs its bandwidth":                                {measured(0.001, 5000, 124e6), answer{OK, Medium, Large, "write 124 MB/s, must be at least 125 MB/s"}},
		"a larger class never passes where a smaller one fails":      {measured(0.001, 5000, 24e6), answer{OK, Minimum, Small, "write 24 MB/s, must be at least 25 MB/s"}},
		"without its bandwidth, a disk passes but gets no class":     {measured(0.001, 5000, 0), answer{OK, Unknown, "", ""}},
		"no bandwidth could make up for slow syncs":                  {measured(0.001, 49, 0), answer{Slow, None, Minimum, "iops 49, must be at least 50"}},
		"everything that is missing for the next class is mentioned": {measured(0.002, 100, 11e6), answer{OK, Minimum, Small, "iops 100, must be at least 150; write 11 MB/s, must be at least 25 MB/s"}},
	} {
		t.Run(name, func(t *testing.T) {
			err := tc.report.judge(nil)
			var texts []string
			for _, o := range tc.report.Blockers {
				texts = append(texts, o.String())
			}
			got := answer{tc.report.Verdict, tc.report.Class, tc.report.Next, strings.Join(texts, "; ")}
			if got != tc.want || errors.Is(err, ErrTooSlow) != (tc.want.verdict == Slow) {
				t.Errorf("got %+v, %v; want %+v", got, err, tc.want)
			}
		})
	}
}

func TestARequirementReplacesTheMinimum(t *testing.T) {
	for name, tc := range map[string]struct {
		require string
		want    error
	}{
		"met":                                    {"p99=10ms,iops=500", nil},
		"one of two not met":                     {"p99=10ms,iops=5000", ErrTooSlow},
		"a slow disk may be required to be slow": {"p99=1s", nil},
		"what was not measured cannot be told":   {"read=100MB", ErrCannotMeasure},
	} {
		t.Run(name, func(t *testing.T) {
			required, err := ParseRequirements(tc.require)
			if err != nil {
				t.Fatal(err)
			}
			if err := measured(0.009, 600, 0).judge(required); !errors.Is(err, tc.want) || (tc.want == nil) != (err == nil) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
	if err := measured(0.5, 2, 0).judge(Requirements{{P99, 1}}); err != nil {
		t.Errorf("below etcd's minimum, but as required: got %v", err)
	}
}

func TestParseRequirementsRefuses(t *testing.T) {
	for name, text := range map[string]string{
		"nothing": "", "no limit": "p99", "no such number": "p42=10ms", "a time without unit": "p99=10",
		"no time at all": "p99=0s", "a rate that is none": "write=fast", "negative operations": "iops=-5",
		"not a number": "iops=NaN", "endless": "iops=Inf", "a comma too many": "p99=10ms,",
	} {
		t.Run(name, func(t *testing.T) {
			if got, err := ParseRequirements(text); !errors.Is(err, ErrOptions) {
				t.Errorf("%q gave %v, %v; want a bad option", text, got, err)
			}
		})
	}
}

func TestTheLeastElectionTimeoutSurvivesTheSlowestSync(t *testing.T) {
	for name, tc := range map[string]struct{ slowest, want float64 }{
		"a fast disk allows the least there is":          {0.002, 0.1},
		"two slow syncs in a row must fit":               {0.120, 0.3},
		"a stall of seconds needs more than the default": {1.3, 2.6},
	} {
		t.Run(name, func(t *testing.T) {
			if got := electionTimeout(tc.slowest); math.Abs(got-tc.want) > 1e-9 {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
	r := measured(0.001, 500, 0)
	r.Rounds = []Round{{Fsync: Latency{MaxSeconds: 0.001}}, {Fsync: Latency{MaxSeconds: 0.9}}}
	if err := r.judge(nil); err != nil || math.Abs(r.LeastElectionTimeout-1.8) > 1e-9 {
		t.Errorf("got %v, %v; want the slowest sync of all rounds to count", r.LeastElectionTimeout, err)
	}
}

// TestOneHiccupIsNotAVerdict replays replicatedhq/troubleshoot#1215: a
// burst of slow syncs in one round of several.
func TestOneHiccupIsNotAVerdict(t *testing.T) {
	rounds := []Round{
		{Fsync: Latency{Count: 1000, P99Seconds: 0.002}, IOPS: 1000},
		{Fsync: Latency{Count: 1000, P99Seconds: 0.090}, IOPS: 200},
		{Fsync: Latency{Count: 1000, P99Seconds: 0.003}, IOPS: 900},
	}
	if got := median(rounds); got.Fsync.P99Seconds != 0.003 || got.IOPS != 900 {
		t.Errorf("quoted %+v, want the median round as a whole", got)
	}
	if got := median(rounds[:2]); got.Fsync.P99Seconds != 0.090 {
		t.Errorf("quoted %+v, of two rounds the slower one is quoted", got)
	}
}

// The pauses made a disk with 3,077 IOPS fail a limit of 1,500.
func TestReducedLoadFailsNoLimitThatNeedsFullSpeed(t *testing.T) {
	for name, tc := range map[string]struct {
		p99      float64
		required Requirements
		verdict  Verdict
		err      error
	}{
		"etcd's minimum is met":       {0.002, nil, OK, nil},
		"a limit is met anyway":       {0.002, Requirements{{IOPS, 500}}, OK, nil},
		"IOPS":                        {0.002, Requirements{{IOPS, 1500}}, "", ErrCannotMeasure},
		"a strict latency":            {0.002, Requirements{{P99, 0.001}}, "", ErrCannotMeasure},
		"bandwidth":                   {0.002, Requirements{{WriteRate, 1}}, "", ErrCannotMeasure},
		"slower than pauses explain":  {0.020, nil, Slow, ErrTooSlow},
		"and the IOPS cannot be told": {0.020, Requirements{{IOPS, 1500}, {P99, 0.005}}, Slow, ErrTooSlow},
	} {
		r := measured(tc.p99, 1460, 0)
		r.Gentle = true
		err := r.judge(tc.required)
		if !errors.Is(err, tc.err) || r.Verdict != tc.verdict || r.Class != Unknown {
			t.Errorf("%s: verdict %q, class %q, %v; want %q, no class, %v", name, r.Verdict, r.Class, err, tc.verdict, tc.err)
		}
		if bad := failed(r.Checks); (len(bad) == 1) != (tc.verdict == Slow) || (tc.verdict == "") != strings.Contains(hint.Of(err), "full speed") {
			t.Errorf("%s: failed %v, next step %q", name, bad, hint.Of(err))
		}
	}
}

func TestAPassWithBadEvidenceHasACaveat(t *testing.T) {
	stopped := measured(0.002, 600, 0)
	stopped.Gentle, stopped.stopped, stopped.Fsync.MaxSeconds = true, true, 0.168
	for want, r := range map[string]*Report{
		"":                     measured(0.002, 600, 500e6),
		"below etcd's minimum": measured(0.0122, 600, 500e6),
		"a sync of 168 ms":     stopped,
	} {
		err := r.judge(Requirements{{IOPS, 100}})
		if got := r.Caveat(); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, %v; want %q and no error", got, err, want)
		}
	}
}

func TestFewSyncsCanOnlyProveASlowDisk(t *testing.T) {
	for name, tc := range map[string]struct {
		fastest  float64
		required Requirements
		want     error
	}{
		"each sync is slow":      {0.060, nil, ErrTooSlow},
		"one is near the limit":  {0.012, nil, ErrCannotMeasure},
		"the limit allows these": {0.060, Requirements{{P99, 0.1}}, ErrCannotMeasure},
	} {
		r := measured(0.07, 16, 100e6)
		r.Fsync.Count, r.Fsync.MinSeconds = 80, tc.fastest
		if err := r.judge(tc.required); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
