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

// Schedule says when a job runs, as ParseSchedule spells it: "6h", "daily", "daily 03:30", "sun 03:30" or
// "17 2 * * 1-5". The zero value means that it is not known or not given.
type Schedule string

// The schedules that have a name.
const (
	Off    Schedule = "off"
	Hourly Schedule = "hourly"
	Daily  Schedule = "daily"
	Weekly Schedule = "weekly"
)

const (
	week        = 7 * duration.Day
	minInterval = 5 * time.Minute
)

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

// ParseSchedule reads a named schedule, an interval, a day with a time, or a cron expression.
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
	if fields := cronFields(words); len(fields) == 5 || (len(fields) > 1 && strings.Contains(words, "*")) {
		s, err := parseExpression(words)
		if err != nil {
			return "", fmt.Errorf("%q: %w", text, err)
		}
		return s, nil
	}
	return "", fmt.Errorf("%q: want hourly, daily, weekly, off, a day with a time such as 'daily 04:30' or 'sun 04:30', "+
		"an interval from 5m that divides an hour or a day, such as 15m or 6h, or a cron expression such as '0 */6 * * *'", text)
}

// parseExpression reads a cron expression as a schedule, which keeps its spelling.
func parseExpression(expression string) (Schedule, error) {
	if _, err := parseCronTimes(expression); err != nil {
		return "", err
	}
	if shortest, _ := runsOf(expression).gaps(); shortest < minInterval {
		return "", fmt.Errorf("two of its runs are only %s apart; want at least %s", hoursAndMinutes(shortest), hoursAndMinutes(minInterval))
	}
	return Schedule(strings.Join(cronFields(expression), " ")), nil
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

// IsCron reports whether the schedule is a cron expression.
func (s Schedule) IsCron() bool { return strings.Count(string(s), " ") == 4 }

// hasTimes reports whether the schedule names the times of its runs, and does not leave them to the scheduler.
func (s Schedule) hasTimes() bool { return strings.Contains(string(s), " ") }

// runs returns those of a schedule that hasTimes.
func (s Schedule) runs() weeklyRuns { return runsOf(s.cronExpression(0)) }

// gaps returns the shortest and the longest time between two runs. They are zero without runs.
func (s Schedule) gaps() (shortest, longest time.Duration) {
	if s.IsCron() {
		return s.runs().gaps()
	}
	return s.interval(), s.interval()
}

// ShortestGap returns the shortest time between two runs, or zero without runs.
func (s Schedule) ShortestGap() time.Duration {
	shortest, _ := s.gaps()
	return shortest
}

// LongestGap returns the longest time between two runs, or zero without runs.
func (s Schedule) LongestGap() time.Duration {
	_, longest := s.gaps()
	return longest
}

// AverageGap returns the average time between two runs, or zero without runs.
func (s Schedule) AverageGap() time.Duration {
	if s.IsCron() {
		return week / time.Duration(len(s.runs()))
	}
	return s.interval()
}

// interval returns the time between two runs of a schedule that is not a cron expression, or zero without runs.
func (s Schedule) interval() time.Duration {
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

// MaxAge returns the age of the newest backup at which the check fails: the longest gap, and two hours for a save.
func (s Schedule) MaxAge() string { return hoursAndMinutes(s.LongestGap() + 2*time.Hour) }

// ExplainMaxAge returns the MaxAge with its reason, which a cron expression does not show.
func (s Schedule) ExplainMaxAge() string {
	return fmt.Sprintf("up to %s pass between two backups, so the age check must allow %s", hoursAndMinutes(s.LongestGap()), s.MaxAge())
}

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
	if times, err := parseCronTimes(string(s)); err == nil {
		return times.calendar()
	}
	day, clock, _ := s.start()
	switch interval := s.interval(); {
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

// parseCalendar is the reverse of calendar. Of several schedules with the same times, it returns the simplest. It returns "" if there is none.
func parseCalendar(calendar string) Schedule {
	if i := slices.IndexFunc(intervals(), func(s Schedule) bool { return s.calendar() == calendar }); i >= 0 {
		return intervals()[i]
	}
	expression, _ := parseExpression(cronExpressionOf(calendar)) // the operator's own times need not be a schedule
	return cmp.Or(parseDayAndTime(strings.ToLower(strings.Replace(strings.TrimSuffix(calendar, ":00"), "*-*-* ", "", 1))), expression)
}

// cronExpression returns the five fields of a line for cron. Without a time of day, it has a run in this minute of an hour.
func (s Schedule) cronExpression(minute int) string {
	if times, err := parseCronTimes(string(s)); err == nil {
		return strings.Join(append(cronFields(string(s))[:4], times.dayField()), " ")
	}
	day, clock, hasTime := s.start()
	if hasTime {
		minute = clock.Minute()
	}
	switch interval := s.interval(); {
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
