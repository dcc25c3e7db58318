package backupjob

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/duration"
)

// Schedule is the time between two runs of a job. The zero value means that it is not known or not given.
type Schedule time.Duration

// The schedules that have a name.
const (
	Off    Schedule = -1
	Hourly          = Schedule(time.Hour)
	Daily           = Schedule(duration.Day)
)

// Intervals returns the schedules that can be installed. Cron and the calendar of systemd start again with each hour
// and each day, so only an interval that divides them stays even.
func Intervals() (all []Schedule) {
	for _, minutes := range []time.Duration{5, 6, 10, 12, 15, 20, 30} {
		all = append(all, Schedule(minutes*time.Minute))
	}
	for _, hours := range []time.Duration{1, 2, 3, 4, 6, 8, 12, 24} {
		all = append(all, Schedule(hours*time.Hour))
	}
	return all
}

// ParseSchedule reads hourly, daily, off or an interval.
func ParseSchedule(text string) (Schedule, error) {
	for _, named := range []Schedule{Hourly, Daily, Off} {
		if strings.EqualFold(text, named.String()) {
			return named, nil
		}
	}
	if interval, err := duration.Parse(text); err == nil && slices.Contains(Intervals(), Schedule(interval)) {
		return Schedule(interval), nil
	}
	return 0, fmt.Errorf("%q: want hourly, daily, off, or an interval from 5m that divides an hour or a day, such as 15m or 6h", text)
}

// String returns the schedule as the user types it, or "" for the zero value.
func (s Schedule) String() string {
	switch s {
	case 0:
		return ""
	case Off:
		return "off"
	case Hourly:
		return "hourly"
	case Daily:
		return "daily"
	}
	return hoursAndMinutes(time.Duration(s))
}

// Phrase returns the schedule for a sentence.
func (s Schedule) Phrase() string {
	if s == Hourly || s == Daily {
		return s.String()
	}
	return "every " + s.String()
}

// MaxAge returns the age of the newest backup at which the check fails: the interval, and two hours for a save.
func (s Schedule) MaxAge() string { return hoursAndMinutes(time.Duration(s) + 2*time.Hour) }

func hoursAndMinutes(d time.Duration) (text string) {
	if hours := d / time.Hour; hours > 0 {
		text = fmt.Sprintf("%dh", hours)
	}
	if minutes := d % time.Hour / time.Minute; minutes > 0 {
		text += fmt.Sprintf("%dm", minutes)
	}
	return text
}

func (s Schedule) hours() int   { return int(s / Hourly) }
func (s Schedule) minutes() int { return int(time.Duration(s) / time.Minute) }

// calendar returns the value of OnCalendar, in the form in which systemd shows it.
func (s Schedule) calendar() string {
	switch {
	case s == Hourly:
		return "*-*-* *:00:00"
	case s == Daily:
		return "*-*-* 00:00:00"
	case s < Hourly:
		return fmt.Sprintf("*-*-* *:00/%d:00", s.minutes())
	}
	return fmt.Sprintf("*-*-* 00/%d:00:00", s.hours())
}

// cronTimes returns the five fields of a line for cron, with a run in this minute of an hour.
func (s Schedule) cronTimes(minute int) string {
	switch {
	case s == Hourly:
		return fmt.Sprintf("%d * * * *", minute)
	case s == Daily:
		return fmt.Sprintf("%d 0 * * *", minute)
	case s < Hourly:
		return fmt.Sprintf("%d-59/%d * * * *", minute%s.minutes(), s.minutes())
	}
	return fmt.Sprintf("%d */%d * * *", minute, s.hours())
}
