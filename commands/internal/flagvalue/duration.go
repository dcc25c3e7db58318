package flagvalue

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// Duration is a duration that also accepts days and weeks.
type Duration time.Duration

// Type implements pflag.Value.
func (d *Duration) Type() string { return "duration" }

func (d *Duration) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

// Set implements pflag.Value.
func (d *Duration) Set(s string) error {
	const day = 24 * time.Hour
	invalid := errors.New("want a number with a unit, such as 36h, 14d or 8w")
	for suffix, unit := range map[string]time.Duration{"d": day, "w": 7 * day} {
		if number, ok := strings.CutSuffix(s, suffix); ok {
			n, err := strconv.ParseFloat(number, 64)
			if err != nil || math.IsNaN(n) || n < 0 || n > float64(36500*day/unit) {
				return invalid
			}
			*d = Duration(n * float64(unit))
			return nil
		}
	}
	parsed, err := time.ParseDuration(s)
	if err != nil || parsed < 0 {
		return invalid
	}
	*d = Duration(parsed)
	return nil
}
