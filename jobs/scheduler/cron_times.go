package scheduler

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// OwnCronHint is for times that a Schedule cannot express, and for cron on a host with systemd.
const OwnCronHint = "to use your own cron line, set up the job, disable its schedule with --schedule off, and let cron run:\n  etcdkit job run NAME --quiet"

const (
	minutesPerDay  = 24 * 60
	minutesPerWeek = 7 * minutesPerDay
)

// cronTimes are the values that a cron expression selects, in ascending order. Sunday is day 0.
type cronTimes struct {
	minutes, hours, days []int
}

// cronFields returns the fields of a cron expression, or of the one that a name such as @daily stands for.
func cronFields(expression string) []string {
	names := strings.NewReplacer("@hourly", "0 * * * *", "@daily", "0 0 * * *", "@weekly", "0 0 * * 0", "@monthly", "0 0 1 * *")
	return strings.Fields(names.Replace(strings.ToLower(expression)))
}

// parseCronTimes reads a cron expression whose times are the same in every week. After an error, the result has no runs.
func parseCronTimes(expression string) (cronTimes, error) {
	fields := cronFields(expression)
	if len(fields) != 5 {
		return cronTimes{}, fmt.Errorf("want the 5 fields of cron (minute, hour, day of the month, month, day of the week), got %d", len(fields))
	}
	if fields[2] != "*" || fields[3] != "*" {
		return cronTimes{}, hint.With(errors.New("the day of the month and the month must be *"), OwnCronHint)
	}
	minutes, err := parseCronField(fields[0], 59)
	if err != nil {
		return cronTimes{}, fmt.Errorf("minute: %w", err)
	}
	hours, err := parseCronField(fields[1], 23)
	if err != nil {
		return cronTimes{}, fmt.Errorf("hour: %w", err)
	}
	days, err := parseCronField(numberDays(fields[4]), 7)
	if err != nil {
		return cronTimes{}, fmt.Errorf("day of the week: %w", err)
	}
	for i := range days {
		days[i] %= 7
	}
	return cronTimes{minutes: ascending(minutes), hours: ascending(hours), days: ascending(days)}, nil
}

func ascending(values []int) []int { return slices.Compact(slices.Sorted(slices.Values(values))) }

// numberDays replaces the names of days in a field. A range that ends on Sunday ends with 7.
func numberDays(field string) string {
	field = strings.NewReplacer("sun-sun", "0-0", "0-sun", "0-0", "-sun", "-7").Replace(field)
	return regexp.MustCompile(`\b[a-z]{3}\b`).ReplaceAllStringFunc(field, func(name string) string {
		if day, isWeekday := parseWeekday(name); isWeekday {
			return strconv.Itoa(int(day))
		}
		return name
	})
}

// parseCronField returns the numbers that a field such as 5, */6 or 0-10,30 selects. It accepts only the forms on which
// all crons agree.
func parseCronField(field string, highest int) (selected []int, err error) {
	form := regexp.MustCompile(`^(\d{1,4})(?:-(\d{1,4})(?:/(\d{1,4}))?)?$`)
	number := func(digits string, otherwise int) int {
		if n, err := strconv.Atoi(digits); err == nil {
			return n
		}
		return otherwise
	}
	for item := range strings.SplitSeq(field, ",") {
		numeric := item
		if item == "*" || strings.HasPrefix(item, "*/") {
			numeric = "0-" + strconv.Itoa(highest) + item[1:]
		}
		parts := form.FindStringSubmatch(numeric)
		if parts == nil {
			return nil, fmt.Errorf("want *, a number or a range such as 1-5, or a step such as */2 or 1-5/2, got %q", item)
		}
		first := number(parts[1], 0)
		last, step := number(parts[2], first), number(parts[3], 1)
		switch {
		case max(first, last) > highest:
			return nil, fmt.Errorf("want 0 to %d, got %d", highest, max(first, last))
		case first > last:
			return nil, fmt.Errorf("the range %s ends before it begins", item)
		case step == 0 || step > highest+1: // cron would run */90 every 60 minutes
			return nil, fmt.Errorf("want a step from 1 to %d, got %d", highest+1, step)
		}
		for n := first; n <= last; n += step {
			selected = append(selected, n)
		}
	}
	return selected, nil
}

// dayField returns the days as every cron reads them: without names, and without the 7.
func (c cronTimes) dayField() string { return joinRanges(c.days, 7, "-", strconv.Itoa) }

// calendar returns the value of OnCalendar, in the form in which systemd shows it.
func (c cronTimes) calendar() string {
	twoDigits := func(n int) string { return fmt.Sprintf("%02d", n) }
	calendar := "*-*-* " + joinRanges(c.hours, 24, "..", twoDigits) + ":" + joinRanges(c.minutes, 60, "..", twoDigits) + ":00"
	if len(c.days) == 7 {
		return calendar
	}
	var fromMonday []int // where the week of systemd begins
	for _, day := range c.days {
		fromMonday = append(fromMonday, (day+6)%7)
	}
	name := func(n int) string { return time.Weekday((n + 1) % 7).String()[:3] }
	return joinRanges(ascending(fromMonday), 7, "..", name) + " " + calendar
}

// cronExpressionOf is the reverse of cronTimes.calendar. It returns "" for a calendar of another form.
func cronExpressionOf(calendar string) string {
	parts := regexp.MustCompile(`^(?:(\S+) )?\*-\*-\* (\S+):(\S+):00$`).FindStringSubmatch(calendar)
	if parts == nil {
		return ""
	}
	expression := strings.ReplaceAll(parts[3]+" "+parts[2]+" * * "+cmp.Or(parts[1], "*"), "..", "-")
	return regexp.MustCompile(`\b0(\d)`).ReplaceAllString(expression, "$1")
}

// joinRanges lists ascending values, with a range for three or more in a row. It returns * if there are all of them.
func joinRanges(values []int, all int, to string, spell func(int) string) string {
	if len(values) == all {
		return "*"
	}
	var items []string
	for len(values) > 0 {
		n := 1
		for n < len(values) && values[n] == values[0]+n {
			n++
		}
		if n < 3 {
			items, values = append(items, spell(values[0])), values[1:]
		} else {
			items, values = append(items, spell(values[0])+to+spell(values[n-1])), values[n:]
		}
	}
	return strings.Join(items, ",")
}

// weeklyRuns are the minutes of each week in which a job runs, counted from Sunday, in ascending order.
type weeklyRuns []int

// runsOf returns the runs of a cron expression, or nil if parseCronTimes refuses it.
func runsOf(expression string) (runs weeklyRuns) {
	c, _ := parseCronTimes(expression)
	for _, day := range c.days {
		for _, hour := range c.hours {
			for _, minute := range c.minutes {
				runs = append(runs, day*minutesPerDay+hour*60+minute)
			}
		}
	}
	return runs
}

// gaps returns the shortest and the longest time between two runs, also across the end of the week. They are zero without runs.
func (runs weeklyRuns) gaps() (shortest, longest time.Duration) {
	if len(runs) == 0 {
		return 0, 0
	}
	gaps := []int{runs[0] + minutesPerWeek - runs[len(runs)-1]}
	for i, minute := range runs[1:] {
		gaps = append(gaps, minute-runs[i])
	}
	return time.Duration(slices.Min(gaps)) * time.Minute, time.Duration(slices.Max(gaps)) * time.Minute
}

// schedule returns the time between the runs, or "" if it varies.
func (runs weeklyRuns) schedule() Schedule {
	if shortest, longest := runs.gaps(); shortest == longest {
		return every(longest)
	}
	return ""
}

// cronStatus returns the schedule of a cron line: its interval, or else its expression.
func cronStatus(times string) Status {
	runs := runsOf(times)
	expression, _ := parseExpression(times) // the operator's own times need not be a schedule
	return Status{Schedule: cmp.Or(runs.schedule(), expression), runs: runs}
}

// next returns the first run after now, in the time zone of now. It is zero without runs.
func (runs weeklyRuns) next(now time.Time) time.Time {
	for weeks := range 2 {
		for _, minute := range runs {
			if at := time.Date(now.Year(), now.Month(), now.Day()-int(now.Weekday())+7*weeks, 0, minute, 0, 0, now.Location()); at.After(now) {
				return at
			}
		}
	}
	return time.Time{}
}
