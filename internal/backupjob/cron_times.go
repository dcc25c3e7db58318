package backupjob

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const minutesPerDay = 24 * 60

// dailyRuns are the minutes of each day in which a job runs, in ascending order.
type dailyRuns []int

// parseCronTimes reads the times of a line that runs on every day. It returns nil for any other line.
func parseCronTimes(times string) (runs dailyRuns) {
	fields := strings.Fields(strings.NewReplacer("@hourly", "0 * * * *", "@daily", "0 0 * * *").Replace(times))
	if len(fields) != 5 || strings.Join(fields[2:], "") != "***" {
		return nil
	}
	for _, hour := range parseCronField(fields[1], 23) {
		for _, minute := range parseCronField(fields[0], 59) {
			runs = append(runs, hour*60+minute)
		}
	}
	slices.Sort(runs)
	return slices.Compact(runs)
}

// parseCronField returns the numbers that a field such as 5, */6 or 0-10,30 selects, or nil if it has another form.
func parseCronField(field string, highest int) (selected []int) {
	item := regexp.MustCompile(`^(\d{1,2})(?:-(\d{1,2})(?:/([1-9]\d?))?)?$`)
	number := func(digits string, otherwise int) int {
		if n, err := strconv.Atoi(digits); err == nil {
			return n
		}
		return otherwise
	}
	for text := range strings.SplitSeq(strings.ReplaceAll(field, "*", "0-"+strconv.Itoa(highest)), ",") {
		parts := item.FindStringSubmatch(text)
		if parts == nil {
			return nil
		}
		first := number(parts[1], 0)
		for n := first; n <= min(number(parts[2], first), highest); n += number(parts[3], 1) {
			selected = append(selected, n)
		}
	}
	return selected
}

// schedule returns the time between the runs, or zero if it varies.
func (runs dailyRuns) schedule() Schedule {
	if len(runs) == 0 || minutesPerDay%len(runs) != 0 {
		return 0
	}
	interval := minutesPerDay / len(runs)
	for i, minute := range runs {
		if minute != runs[0]+i*interval {
			return 0
		}
	}
	return Schedule(time.Duration(interval) * time.Minute)
}

// next returns the first run after now, in the time zone of now. It is zero without runs.
func (runs dailyRuns) next(now time.Time) time.Time {
	for days := range 2 {
		for _, minute := range runs {
			if at := time.Date(now.Year(), now.Month(), now.Day()+days, 0, minute, 0, 0, now.Location()); at.After(now) {
				return at
			}
		}
	}
	return time.Time{}
}
