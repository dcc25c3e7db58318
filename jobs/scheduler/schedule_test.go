package scheduler

import (
	"regexp"
	"slices"
	"strconv"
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
		"0 */6 * * *": "0 */6 * * * 8h", " 17  2 * * MON-Fri": "17 2 * * mon-fri 74h", "*/45 * * * *": "*/45 * * * * 2h45m", "@daily": "0 0 * * * 26h",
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
			if got := runsOf(s.cronExpression(minute)).schedule(); got != s {
				t.Errorf("%s is written as %q, which means %q", s, s.cronExpression(minute), got)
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
		next := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).Add(s.interval()).Format(time.DateTime)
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
		runs := runsOf(times)
		if got := runs.schedule().String() + " " + runs.next(now).Format("Jan 2 15:04"); got != want {
			t.Errorf("%s: got %q, want %q", times, got, want)
		}
	}
}

func TestAWrongCronExpressionNamesItsMistake(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 5,25 * * *":            "hour: want 0 to 23, got 25",
		"60 * * * *":              "minute: want 0 to 59, got 60",
		"0 0 * * 8":               "day of the week: want 0 to 7, got 8",
		"0 22-2 * * *":            "hour: the range 22-2 ends before it begins",
		"*/90 * * * *":            "minute: want a step from 1 to 60, got 90",
		"*/0 * * * *":             "minute: want a step from 1 to 60, got 0",
		"5/15 * * * *":            `got "5/15"`,
		"1* * * * *":              `got "1*"`,
		"0, * * * *":              `got ""`,
		"0 0 * * monday":          `got "monday"`,
		"0 0 * * 1%a":             `got "1%a"`,
		"0 0 1 * *":               "the day of the month and the month must be *",
		"0 0 * jan *":             "the day of the month and the month must be *",
		"* * * * *":               "only 1m apart",
		"*/7 * * * *":             "only 4m apart",
		"1,58 0,23 * * 6,0":       "only 3m apart", // across the end of the week
		"0 0 * *":                 "got 4",
		"0 0 */6 * * *":           "got 6",
		"CRON_TZ=UTC 0 0 * * mon": "got 6",
	} {
		if _, err := ParseSchedule(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// cronExamples are expressions with the times of their cron lines, and their shortest, average and longest gaps.
func cronExamples() map[Schedule]string {
	return map[Schedule]string{
		"0 */6 * * *":              "0 */6 * * * 6h 6h 6h",
		"0 * * * *":                "0 * * * * 1h 1h 1h",
		"*/5 * * * *":              "*/5 * * * * 5m 5m 5m",
		"*/45 * * * *":             "*/45 * * * * 15m 30m 45m",
		"0 0 * * *":                "0 0 * * * 24h 24h 24h",
		"30 04 * * 7":              "30 04 * * 0 168h 168h 168h",
		"17 2 * * 1-5":             "17 2 * * 1-5 24h 33h36m 72h",
		"0 8-18 * * mon-fri":       "0 8-18 * * 1-5 1h 3h3m 62h",
		"5,25 1,2,4-6 * * sat,sun": "5,25 1,2,4-6 * * 0,6 20m 8h24m 138h40m",
		"0 3 * * fri-sun":          "0 3 * * 0,5,6 24h 56h 120h",
		"0 3 * * sun-tue":          "0 3 * * 0-2 24h 56h 120h",
		"0 3 * * sun-sun":          "0 3 * * 0 168h 168h 168h",
		"0 3 * * */2":              "0 3 * * 0,2,4,6 24h 42h 48h",
		"10-50/20 */5 * * 0-7":     "10-50/20 */5 * * * 20m 1h36m 4h20m",
	}
}

func TestTheLineAndTheGapsOfACronExpression(t *testing.T) {
	t.Parallel()
	for s, want := range cronExamples() {
		got := s.cronExpression(17)
		for _, gap := range []time.Duration{s.ShortestGap(), s.AverageGap(), s.LongestGap()} {
			got += " " + hoursAndMinutes(gap)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", s, got, want)
		}
	}
}

func TestACronExpressionMeansTheSameUnderSystemd(t *testing.T) {
	t.Parallel()
	analyze := need.Program(t, "systemd-analyze")
	for s := range cronExamples() {
		runs, at := runsOf(s.cronExpression(0)), time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
		var want []string
		for range len(runs) + 1 { // a whole week
			at = runs.next(at)
			want = append(want, at.Format(time.DateTime))
		}
		out, err := Machine{Root: machine.Local}.run(t.Context(), "", "env", "TZ=UTC", analyze, "calendar",
			"--base-time=2026-01-05 00:00:00", "--iterations="+strconv.Itoa(len(want)), s.calendar())
		got := regexp.MustCompile(`2026-\S+ \S+`).FindAllString(out, -1)
		if err != nil || !slices.Equal(got, want) || !strings.Contains(out, "Normalized form: "+s.calendar()+"\n") {
			t.Errorf("%s as %s: %v, want the runs %v\n%s", s, s.calendar(), err, want, out)
		}
	}
}

func FuzzParseSchedule(f *testing.F) {
	for s := range cronExamples() {
		f.Add(s.String())
	}
	f.Add("sun 04:30")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSchedule(text)
		if err != nil || s == Off {
			return
		}
		if again, _ := ParseSchedule(s.String()); again != s || s.ShortestGap() < minInterval {
			t.Errorf("%q is read as %q and then as %q, with a gap of %s", text, s, again, s.ShortestGap())
		}
		line, calendar := s.cronExpression(17), s.calendar()
		if !regexp.MustCompile(`^[\d*/, -]+$`).MatchString(line) || !cronStatus(line).Has(s) {
			t.Errorf("%q is not recognized in the cron line %q", s, line)
		}
		if got := parseCalendar(calendar); !slices.Equal(got.runs(), s.runs()) {
			t.Errorf("%q is written as %q, which means %q", s, calendar, got)
		}
	})
}
