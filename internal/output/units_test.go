package output_test

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

func TestDuration(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0:                                "0 s",
		999 * time.Microsecond:           "999 µs",
		time.Millisecond:                 "1 ms",
		48480 * time.Microsecond:         "48.5 ms",
		999900 * time.Microsecond:        "999.9 ms",
		time.Second:                      "1 s",
		26320 * time.Millisecond:         "26.3 s",
		59900 * time.Millisecond:         "59.9 s",
		time.Minute:                      "1 min",
		61 * time.Second:                 "1 min 1 s",
		125600 * time.Millisecond:        "2 min 6 s",
		time.Hour - time.Second:          "59 min 59 s",
		time.Hour:                        "1 h",
		3*time.Hour + 20*time.Minute + 1: "3 h 20 min",
		48 * time.Hour:                   "48 h",
		292 * time.Hour:                  "12 d 4 h",
	} {
		if got := output.Duration(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

// A duration that is rounded up to the next unit is shown in that unit: 1 min, not 60 s.
func TestARoundedDurationHasTheRightUnit(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		time.Millisecond - 1:                   "1 ms",
		time.Second - 10*time.Microsecond:      "1 s",
		time.Minute - 10*time.Millisecond:      "1 min",
		time.Hour - 100*time.Millisecond:       "1 h",
		2*time.Hour - 10*time.Second:           "2 h",
		2*time.Minute - 100*time.Millisecond:   "2 min",
		time.Second - 100*time.Microsecond:     "999.9 ms",
		time.Minute - 100*time.Millisecond:     "59.9 s",
		time.Millisecond - 600*time.Nanosecond: "999 µs",
		time.Hour - 600*time.Millisecond:       "59 min 59 s",
	} {
		if got := output.Duration(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

func TestParseBytes(t *testing.T) {
	for s, want := range map[string]uint64{
		"50": 50, "014": 14, " 1.5G ": 1.5e9, "1,5G": 1.5e9, "1,25 GB": 1.25e9, "0,500G": 0.5e9, "1,500MB": 1.5e9, "1,048,576": 1 << 20, "1,5,3G": 0,
	} {
		if got, err := output.ParseBytes(s); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v; want %d", s, got, err, want)
		}
	}
}
