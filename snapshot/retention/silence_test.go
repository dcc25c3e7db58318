package retention

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestALongTimeWithoutBackupsIsSuspicious(t *testing.T) {
	now := time.Date(2026, 3, 15, 12, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		ages    string // oldest first
		refused bool
	}{
		"none":                                  {"", false},
		"nightly":                               {"72h 48h 24h", false},
		"nightly, after a long weekend":         {"144h 120h 96h", false},
		"nightly, none for half a month":        {"408h 384h 360h", true},
		"seconds apart, a year ago":             {"8760h0m4s 8760h0m2s 8760h", true},
		"hourly, none during a night":           {"14h 13h 12h", false},
		"hourly, none for three days":           {"74h 73h 72h", true},
		"one alone, a month old":                {"730h", false},
		"one alone, a year old":                 {"8760h", true},
		"two, monthly":                          {"1460h 730h", false},
		"a time in the future is ignored":       {"8760h2s 8760h1s 8760h -48h", true},
		"the usual interval is not the longest": {"9000h 3h 2h 1h", false},
		"three members a week, one by one":      {"504h10s 504h5s 504h 336h10s 336h5s 336h 168h10s 168h5s 168h", false},
		"ten usual intervals":                   {"2880h 2640h 2400h", false},
		"more than ten":                         {"2880h1s 2640h1s 2400h1s", true},
		"twice the regular gap":                 {"672h15s 504h15s 336h15s 336h10s 336h5s 336h", false},
		"more than twice":                       {"672h16s 504h16s 336h16s 336h11s 336h6s 336h1s", true},
		"the same, none for a month":            {"1100h10s 1100h5s 1100h 932h10s 932h5s 932h 764h10s 764h5s 764h", true},
	} {
		t.Run(name, func(t *testing.T) {
			var times []time.Time
			for word := range strings.FieldsSeq(tc.ages) {
				age, err := time.ParseDuration(word)
				if err != nil {
					t.Fatal(err)
				}
				times = append(times, now.Add(-age))
			}
			if err := checkSilence("", times, now, shortSilence); errors.Is(err, repository.ErrUnsureTime) != tc.refused {
				t.Errorf("got %v, want it refused: %t", err, tc.refused)
			}
		})
	}
}

// The error names the cluster and the usual interval, if they are known.
func TestWhatTheDoubtAboutTheTimeSays(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 0, 0, 0, time.UTC)
	old := now.Add(-365 * 24 * time.Hour)
	for want, err := range map[string]error{
		"the newest backup was 365 d old":                                             checkSilence("", []time.Time{old}, now, 0),
		"the newest backup of cluster c was 365 d old, and the usual interval is 1 h": checkSilence("c", []time.Time{old.Add(-2 * time.Hour), old.Add(-time.Hour), old}, now, 0),
	} {
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The limits of a silence: ten usual intervals, but at least what is tolerated, and
// a hundred days where no interval is known.
func TestHowLongASilenceMayBe(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		every   time.Duration
		count   int
		longest time.Duration
	}{
		"nightly":     {24 * time.Hour, 8, 240 * time.Hour},
		"hourly":      {time.Hour, 8, 48 * time.Hour},
		"three times": {24 * time.Hour, 3, 240 * time.Hour},
		"twice":       {24 * time.Hour, 2, 2400 * time.Hour},
		"once":        {0, 1, 2400 * time.Hour},
	} {
		for silence, refused := range map[time.Duration]bool{tc.longest: false, tc.longest + time.Second: true} {
			var times []time.Time
			for i := range tc.count {
				times = append(times, now.Add(-silence-time.Duration(tc.count-1-i)*tc.every))
			}
			if err := checkSilence("", times, now, shortSilence); (err != nil) != refused {
				t.Errorf("%s, silent for %s: got %v", name, silence, err)
			}
		}
	}
}
