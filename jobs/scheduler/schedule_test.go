package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestSchedulesAndTheirLimits(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"hourly": "hourly 3h", "1h": "hourly 3h", "Daily": "daily 26h", "1d": "daily 26h", "6h": "6h 8h", "30m": "30m 2h30m",
		"weekly": "weekly 170h", "3:30": "daily 03:30 26h", "weekly Sunday 03:30": "sun 03:30 170h", "weekly 03:30": "mon 03:30 170h",
		"24:00": "", "hourly 03:30": "", "5m30s": "", "5h": "", "90m": "", "2d": "", "1m": "", "0": "", "-1ns": "", "6": "",
	} {
		s, err := ParseSchedule(text)
		if got := s.String() + " " + s.MaxAge(); (err != nil) != (want == "") || (err == nil && got != want) {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}

func TestEveryIntervalIsEvenUnderCron(t *testing.T) {
	t.Parallel()
	for _, s := range intervals() {
		for _, minute := range []int{0, 17, 59} {
			if got := parseCronTimes(s.cronTimes(minute)).schedule(); got != s {
				t.Errorf("%s is written as %q, which means %q", s, s.cronTimes(minute), got)
			}
		}
	}
}

// Status recognizes a schedule by the form in which systemd shows it.
func TestSystemdKeepsTheFormOfEveryInterval(t *testing.T) {
	t.Parallel()
	analyze := need.Program(t, "systemd-analyze")
	forms := map[string]Schedule{"hourly": Hourly, "daily": Daily, "weekly": Weekly}
	for _, s := range intervals() {
		forms[s.calendar()] = s
	}
	for form, s := range forms {
		out, err := Machine{Root: machine.Local}.run(t.Context(), "", analyze, "calendar", "--base-time=2026-01-05 00:00:00", form)
		next := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).Add(s.Interval()).Format(time.DateTime)
		if err != nil || !strings.Contains(out, "Normalized form: "+s.calendar()+"\n") || !strings.Contains(out, next) {
			t.Errorf("%s: %v\n%s", s, err, out)
		}
	}
}

func TestTheTimesOfACronLine(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 31, 22, 30, 0, 0, time.UTC)
	for times, want := range map[string]string{
		"17 * * * *":    "hourly Jan 31 23:17",
		"30 22 * * *":   "daily Feb 1 22:30",
		"5 3,15 * * *":  "12h Feb 1 03:05",
		"*/20 * * * *":  "20m Jan 31 22:40",
		"@daily":        "daily Feb 1 00:00",
		"0 8-18 * * *":  " Feb 1 08:00",
		"0 */5 * * *":   " Feb 1 00:00",
		"0 3 * * 1-5":   " Feb 2 03:00",
		"30 3 * * 6":    "weekly Feb 7 03:30",
		"0 3 1 * *":     " Jan 1 00:00", // unknown
		"0-9/0 * * * *": " Jan 1 00:00",
		"@reboot":       " Jan 1 00:00",
	} {
		runs := parseCronTimes(times)
		if got := runs.schedule().String() + " " + runs.next(now).Format("Jan 2 15:04"); got != want {
			t.Errorf("%s: got %q, want %q", times, got, want)
		}
	}
}
