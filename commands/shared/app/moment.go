package app

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ParseTime parses a time with its zone: as RFC 3339, date or a database write it, or as etcdkit prints it on
// this machine (see output.Time).
func ParseTime(s string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, s)
	if err == nil {
		return t, nil
	}
	for _, layout := range []string{"2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z07", "2006-01-02 15:04:05 Z0700"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	// Go invents a zone without an offset for an abbreviation that it does not know.
	if t, err := time.ParseInLocation(output.TimeLayout, s, time.Local); err == nil && (t.Location() == time.Local || t.Location() == time.UTC) {
		return t, nil
	}
	return t, err
}

// ParseMoment parses a time in the past: a time with its zone, or a duration before now.
func ParseMoment(s string, now time.Time) (time.Time, error) {
	if t, err := ParseTime(s); err == nil && !t.IsZero() { // the zero time would select the newest backup
		return t, nil
	}
	if d, ok := ParseSpan(s); ok {
		return now.Add(-d), nil
	}
	if t, ok := parseWithoutZone(s, now); ok { // a guess could restore a state from after the mistake
		next := "if the time is in UTC, use " + t.Format(time.RFC3339)
		local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
		if !local.Equal(t) {
			next += "; if it is the time of this machine, use " + local.Format(time.RFC3339)
		}
		return time.Time{}, hint.With(fmt.Errorf("invalid time %q: %w", s, ErrNoZone), "%s", next)
	}
	err := fmt.Errorf("invalid time %q: want a time such as 2026-01-31T12:00:00Z, or how long ago, such as 5m or 2d", s)
	if revision, _ := strconv.ParseUint(s, 10, 63); revision > 0 {
		err = hint.With(err, "for a revision, use REPO/@%s", s)
	} else if s == "now" || s == "latest" || s == "end" {
		err = hint.With(err, "for the newest state, use REPO/@end")
	}
	return time.Time{}, err
}

// ErrNoZone means that a time is ambiguous.
var ErrNoZone = errors.New("the time zone is missing")

// ParseSpan parses a length of time: 5m, 1d12h, or "5 minutes ago".
func ParseSpan(s string) (d time.Duration, ok bool) {
	s = strings.TrimSuffix(s, " ago")
	d, err := duration.Parse(s)
	return d, err == nil && d >= 0 && !strings.HasSuffix(s, "0") // Go accepts 0 without a unit
}

// parseWithoutZone parses a date, a time of today, or both, as if they were in UTC.
func parseWithoutZone(s string, now time.Time) (time.Time, bool) {
	for _, text := range []string{strings.Replace(s, "T", " ", 1), now.Format(time.DateOnly) + " " + s} {
		for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
			if t, err := time.Parse(layout, text); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}
