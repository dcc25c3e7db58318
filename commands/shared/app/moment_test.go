package app

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// A time can be copied from the output of etcdkit into its next command.
func TestATimeIsAcceptedAsItIsPrinted(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 21, 18, 55, 27, 0, time.UTC)
	for text, want := range map[string]time.Time{
		output.Time(now):            now,
		"2026-12-21 18:55:27 UTC":   now,
		"2026-12-21T19:55:27+01:00": now,
		"5m":                        now.Add(-5 * time.Minute),
		"2026-12-21 19:55:27+01":    now,
		"5 minutes ago":             now.Add(-5 * time.Minute),
		"1 h 5 min":                 now.Add(-65 * time.Minute),
		"1d12h":                     now.Add(-36 * time.Hour),
		"2d":                        now.AddDate(0, 0, -2),
	} {
		if got, err := ParseMoment(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: %s, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"2026-12-21 18:55:27 XYZ", "2026-12-21 18:55:27", "yesterday", "-5m", "1 5m", "5 months ago", "1d-5m", "", "0001-01-01T00:00:00Z"} {
		if got, err := ParseMoment(text, now); err == nil {
			t.Errorf("%q is accepted as %s", text, got)
		}
	}
}

func TestATimeWithoutAZoneIsCompletedInTheHint(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 21, 18, 55, 27, 0, time.FixedZone("CET", 3600))
	const want = "if the time is in UTC, use 2026-12-21T14:30:00Z; if it is the time of this machine, use 2026-12-21T14:30:00+01:00"
	for _, text := range []string{"14:30", "2026-12-21 14:30", "2026-12-21T14:30:00"} {
		if _, err := ParseMoment(text, now); hint.Of(err) != want {
			t.Errorf("%q: %v, hint %q", text, err, hint.Of(err))
		}
	}
}
