package scheduler

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/duration"
)

// Schedule says when a job runs, as ParseSchedule spells it: "6h", "daily", "daily 03:30" or "sun 03:30". The zero value
// means that it is not known or not given.
type Schedule string

// The schedules that have a name.
const (
	Off    Schedule = "off"
	Hourly Schedule = "hourly"
	Daily  Schedule = "daily"
	Weekly Schedule = "weekly"
)

const week = 7 * duration.Day

// every returns the schedule with an interval.
func every(interval time.Duration) Schedule {
	named := map[time.Duration]Schedule{time.Hour: Hourly, duration.Day: Daily, week: Weekly}
	return cmp.Or(named[interval], Schedule(hoursAndMinutes(interval)))
}

// intervals returns the schedules without a time of day. Cron and the calendar of systemd start again with each hour
// and each day, so only an interval that divides them stays even.
func intervals() (all []Schedule) {
	for _, minutes := range []time.Duration{5, 6, 10, 12, 15, 20, 30} {
		all = append(all, every(minutes*time.Minute))
	}
	for _, hours := range []time.Duration{1, 2, 3, 4, 6, 8, 12, 24, 7 * 24} {
		all = append(all, every(hours*time.Hour))
	}
	return all
}

// ParseSchedule reads a named schedule, an interval, or a day with a time.
func ParseSchedule(text string) (Schedule, error) {
	words := strings.ToLower(strings.Join(strings.Fields(text), " "))
	if s := Schedule(words); s == Off || slices.Contains(intervals(), s) {
		return s, nil
	}
	if interval, err := duration.Parse(words); err == nil && interval%time.Minute == 0 && slices.Contains(intervals(), every(interval)) {
		return every(interval), nil
	}
	if s := parseDayAndTime(words); s != "" {
		return s, nil
	}
	return "", fmt.Errorf("%q: want hourly, daily, weekly, off, a day with a time such as 'daily 04:30' or 'sun 04:30', "+
		"or an interval from 5m that divides an hour or a day, such as 15m or 6h", text)
}

// parseDayAndTime returns "" for words of another form.
func parseDayAndTime(words string) Schedule {
	parts := regexp.MustCompile(`^(?:(?:weekly )??([a-z]+) )?(?:at )?(\d\d?:\d\d)$`).FindStringSubmatch(words)
	if parts == nil {
		return ""
	}
	clock, err := time.Parse("15:04", parts[2])
	day, isWeekday := parseWeekday(strings.Replace(parts[1], "weekly", "mon", 1))
	switch {
	case err != nil:
		return ""
	case isWeekday:
		return Schedule(strings.ToLower(day.String()[:3]) + clock.Format(" 15:04"))
	case parts[1] == "" || parts[1] == "daily":
		return Daily + Schedule(clock.Format(" 15:04"))
	}
	return ""
}

func parseWeekday(word string) (time.Weekday, bool) {
	for day := range time.Weekday(7) {
		if strings.EqualFold(word, day.String()) || strings.EqualFold(word, day.String()[:3]) {
			return day, true
		}
	}
	return time.Monday, false // where the week of systemd begins
}

// start returns the day of a weekly schedule, and the time of day, which is midnight unless hasTime is set.
func (s Schedule) start() (day time.Weekday, clock time.Time, hasTime bool) {
	first, second, hasTime := strings.Cut(string(s), " ")
	day, _ = parseWeekday(first)
	clock, _ = time.Parse("15:04", second)
	return day, clock, hasTime
}

// Interval returns the time between two runs, or zero without runs.
func (s Schedule) Interval() time.Duration {
	switch first, _, hasTime := strings.Cut(string(s), " "); {
	case s == Hourly:
		return time.Hour
	case Schedule(first) == Daily:
		return duration.Day
	case s == Weekly || hasTime:
		return week
	}
	interval, _ := time.ParseDuration(string(s))
	return interval
}

// String returns the schedule as the user types it.
func (s Schedule) String() string { return string(s) }

// Phrase returns the schedule for a sentence.
func (s Schedule) Phrase() string {
	if _, err := time.ParseDuration(string(s)); err == nil {
		return "every " + s.String()
	}
	return s.String()
}

// MaxAge returns the age of the newest backup at which the check fails: the interval, and two hours for a save.
func (s Schedule) MaxAge() string { return hoursAndMinutes(s.Interval() + 2*time.Hour) }

func hoursAndMinutes(d time.Duration) (text string) {
	if hours := d / time.Hour; hours > 0 {
		text = fmt.Sprintf("%dh", hours)
	}
	if minutes := d % time.Hour / time.Minute; minutes > 0 {
		text += fmt.Sprintf("%dm", minutes)
	}
	return text
}

// calendar returns the value of OnCalendar, in the form in which systemd shows it.
func (s Schedule) calendar() string {
	day, clock, _ := s.start()
	switch interval := s.Interval(); {
	case interval < time.Hour:
		return fmt.Sprintf("*-*-* *:00/%d:00", interval/time.Minute)
	case interval == time.Hour:
		return "*-*-* *:00:00"
	case interval < duration.Day:
		return fmt.Sprintf("*-*-* 00/%d:00:00", interval/time.Hour)
	case interval == duration.Day:
		return "*-*-* " + clock.Format(time.TimeOnly)
	}
	return day.String()[:3] + " *-*-* " + clock.Format(time.TimeOnly)
}

// parseCalendar is the reverse of calendar. Midnight has two spellings, of which exact is the one with a time.
func parseCalendar(calendar string) (s, exact Schedule) {
	exact = parseDayAndTime(strings.ToLower(strings.Replace(strings.TrimSuffix(calendar, ":00"), "*-*-* ", "", 1)))
	if i := slices.IndexFunc(intervals(), func(s Schedule) bool { return s.calendar() == calendar }); i >= 0 {
		return intervals()[i], exact
	}
	return exact, exact
}

// cronTimes returns the five fields of a line for cron. Without a time of day, it has a run in this minute of an hour.
func (s Schedule) cronTimes(minute int) string {
	day, clock, hasTime := s.start()
	if hasTime {
		minute = clock.Minute()
	}
	switch interval := s.Interval(); {
	case interval < time.Hour:
		step := int(interval / time.Minute)
		return fmt.Sprintf("%d-59/%d * * * *", minute%step, step)
	case interval == time.Hour:
		return fmt.Sprintf("%d * * * *", minute)
	case interval < duration.Day:
		return fmt.Sprintf("%d */%d * * *", minute, interval/time.Hour)
	case interval == duration.Day:
		return fmt.Sprintf("%d %d * * *", minute, clock.Hour())
	}
	return fmt.Sprintf("%d %d * * %d", minute, clock.Hour(), day)
}
