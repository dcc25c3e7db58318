// Package duration parses the lengths of time that users type, in flags, settings and moments.
package duration

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"time"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// ErrInvalid is the error for a text that is not a duration.
var ErrInvalid = errors.New("want a number with the unit ms, s, m, h, d or w, such as 30s or 14d")

// Parse accepts all of Go's durations, and also days, weeks and words: 1d12h, 1.5w, "1 hour 5 min".
// Only Go's forms can be negative.
func Parse(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	return sum(termsOf(text))
}

// A Retention says how long something is kept.
type Retention struct {
	Length time.Duration
	Months int // the number before an m that was read as months
}

// ParseRetention is Parse for a time after which backups are deleted. 6m means six months in restic, and six minutes
// in Go. The longer meaning wins, because it deletes less. Any other m means minutes in a duration of Go, and is refused elsewhere.
func ParseRetention(text string) (Retention, error) {
	terms := termsOf(text)
	if regexp.MustCompile(`^\d{1,4}m(\d{1,4}d)?(\d{1,4}h)?$`).MatchString(text) {
		const mostDays = 36500
		count := map[string]int{}
		for _, t := range terms {
			count[t.unit] = int(t.number)
		}
		days := min(31*count["m"]+count["d"], mostDays)
		return Retention{Length: time.Duration(24*days+count["h"]) * time.Hour, Months: count["m"]}, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return Retention{Length: d}, nil
	}
	for _, t := range terms {
		if t.unit == "m" {
			return Retention{}, errors.New("m can mean months or minutes: write days, such as 186d, or min")
		}
	}
	d, err := sum(terms)
	if err != nil {
		return Retention{}, errors.New("want a number with the unit s, min, h, d or w, such as 36h or 365d; m means months")
	}
	return Retention{Length: d}, nil
}

// A term is a number with its unit.
type term struct {
	number float64
	unit   string
}

// termsOf returns nil unless the whole text consists of terms.
func termsOf(text string) (terms []term) {
	next := regexp.MustCompile(`^(\+?[\d.]+(?:[eE][+-]?\d+)?) ?(\pL+) ?`)
	for text != "" {
		found := next.FindStringSubmatch(text)
		if found == nil {
			return nil
		}
		number, err := strconv.ParseFloat(found[1], 64)
		if err != nil {
			return nil
		}
		terms, text = append(terms, term{number, found[2]}), text[len(found[0]):]
	}
	return terms
}

func sum(terms []term) (total time.Duration, err error) {
	if len(terms) == 0 {
		return 0, ErrInvalid
	}
	for _, t := range terms {
		unit := lengthOf(t.unit)
		length := math.Round(t.number * float64(unit))
		if unit == 0 || length >= float64(math.MaxInt64-total) {
			return 0, ErrInvalid
		}
		total += time.Duration(length)
	}
	return total, nil
}

// lengthOf returns 0 for an unknown unit.
func lengthOf(unit string) time.Duration {
	switch unit {
	case "second", "seconds":
		return time.Second
	case "min", "mins", "minute", "minutes":
		return time.Minute
	case "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return Day
	case "w", "week", "weeks":
		return 7 * Day
	}
	d, _ := time.ParseDuration("1" + unit)
	return d
}
