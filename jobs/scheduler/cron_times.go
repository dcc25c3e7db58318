package scheduler

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	minutesPerDay  = 24 * 60
	minutesPerWeek = 7 * minutesPerDay
)

// weeklyRuns are the minutes of each week in which a job runs, counted from Sunday, in ascending order.
type weeklyRuns []int

// parseCronTimes reads the times of a line that are the same in every week. It returns nil for any other line.
func parseCronTimes(times string) (runs weeklyRuns) {
	fields := strings.Fields(strings.NewReplacer("@hourly", "0 * * * *", "@daily", "0 0 * * *", "@weekly", "0 0 * * 0").Replace(times))
	if len(fields) != 5 || fields[2] != "*" || fields[3] != "*" {
		return nil
	}
	hours, minutes := parseCronField(fields[1], 23), parseCronField(fields[0], 59)
	for _, day := range parseCronField(fields[4], 7) {
		for _, hour := range hours {
			for _, minute := range minutes {
				runs = append(runs, day%7*minutesPerDay+hour*60+minute)
			}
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

// schedule returns the time between the runs, or "" if it varies.
func (runs weeklyRuns) schedule() Schedule {
	if len(runs) == 0 || minutesPerWeek%len(runs) != 0 {
		return ""
	}
	interval := minutesPerWeek / len(runs)
	for i, minute := range runs {
		if minute != runs[0]+i*interval {
			return ""
		}
	}
	return every(time.Duration(interval) * time.Minute)
}

// status returns the schedule of the runs, also with its time of day.
func (runs weeklyRuns) status() Status {
	s := Status{Schedule: runs.schedule()}
	if s.Schedule != Daily && s.Schedule != Weekly {
		return s
	}
	day := "daily"
	if s.Schedule == Weekly {
		day = strings.ToLower(time.Weekday(runs[0] / minutesPerDay).String())
	}
	s.exact = parseDayAndTime(fmt.Sprintf("%s %d:%02d", day, runs[0]%minutesPerDay/60, runs[0]%60))
	return s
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
