package changelog

import (
	"slices"
	"testing"
	"time"
)

// However often an archiver stops, the summary stays small and contains every period without times.
func TestASummaryNeverHidesAnUntimedPeriod(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{time.Second, time.Hour, 72 * time.Hour} {
		m := Mark{Revision: 1, To: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)}
		timing := Timing{}.With(m)
		var stops []Period
		for i := range time.Duration(100) {
			m.To = m.To.Add(every + i%7*time.Second)
			next := Mark{Revision: m.Revision + 1, To: m.To.Add(time.Minute)}
			timing, stops, m = timing.With(m).With(next), append(stops, Period{m.To, next.To}), next
		}
		for _, stop := range stops {
			if !slices.ContainsFunc(timing.Untimed, func(p Period) bool { return !p.From.After(stop.From) && !p.To.Before(stop.To) }) {
				t.Errorf("every %s: %v is missing", every, stop)
			}
		}
		week := &Window{First: 1, From: m.To.Add(-7 * 24 * time.Hour)}
		if len(timing.Untimed) > maxUntimed || !timing.covers(week) {
			t.Errorf("every %s: %v; want at most %d periods that describe the last week", every, timing.Untimed, maxUntimed)
		}
	}
}

func TestAPeriodAfterTheEndOfAWindowIsIgnored(t *testing.T) {
	t.Parallel()
	end := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	timing := Timing{Untimed: []Period{{end.Add(-time.Hour), end}, {end.Add(time.Hour), end.Add(2 * time.Hour)}}}
	if got := timing.untimedIn(&Window{To: end}); !slices.Equal(got, timing.Untimed[:1]) {
		t.Errorf("got %v, want only the first period", got)
	}
}
