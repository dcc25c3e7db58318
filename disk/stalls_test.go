package disk

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestTwoStallsOfARunMakeADiskSlow(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		slowest  []time.Duration // of each round
		required Requirements
		want     Verdict
		caveat   string
	}{
		"just below":    {slowest: []time.Duration{990 * time.Millisecond, 990 * time.Millisecond}, want: OK},
		"one":           {slowest: []time.Duration{3 * time.Second, time.Millisecond}, want: OK, caveat: "1 sync took more than 1 s"},
		"in two rounds": {slowest: []time.Duration{3 * time.Second, 1010 * time.Millisecond}, want: Slow},
		"own limits":    {slowest: []time.Duration{3 * time.Second, 3 * time.Second}, required: Requirements{{P99, 0.01}}, want: OK, caveat: "2 syncs took"},
	} {
		r := measured(0.001, 5000, 500e6)
		for _, took := range tc.slowest {
			syncs := newHistogram()
			if err := errors.Join(syncs.RecordValues(int64(time.Millisecond), 599), syncs.RecordValue(int64(took))); err != nil {
				t.Fatal(err)
			}
			r.countStalls(syncs)
		}
		err := r.judge(tc.required)
		if r.Verdict != tc.want || errors.Is(err, ErrTooSlow) != (tc.want == Slow) || !strings.HasPrefix(r.Caveat(), tc.caveat) || (tc.caveat == "") != (r.Caveat() == "") {
			t.Errorf("%s: verdict %q, caveat %q, error %v", name, r.Verdict, r.Caveat(), err)
		}
		if tc.want == Slow && (r.Class != None || r.LeastElectionTimeout < 6) {
			t.Errorf("%s: class %s, election timeout %v", name, r.Class, r.LeastElectionTimeout)
		}
	}
}
