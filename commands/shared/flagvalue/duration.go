package flagvalue

import (
	"time"

	"github.com/etcdkit/etcdkit/internal/duration"
)

// Duration is a duration that is never negative, and is shown as unset if it is 0.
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
	parsed, err := duration.Parse(s)
	if err != nil || parsed < 0 {
		return duration.ErrInvalid
	}
	*d = Duration(parsed)
	return nil
}
