package screen

import (
	"slices"
	"time"
)

const (
	// DefaultBandwidth is the speed of the slowest link over which the view works, in bytes per second.
	DefaultBandwidth = 4000
	// MinBandwidth is the least that still updates the verdict and the members in time, in bytes per second.
	MinBandwidth = 1000
	// reservedBytes is left for the sequences with which the terminal opens and closes the page, several times after Ctrl-Z, and for askStatus.
	reservedBytes = 200
	// budgetPeriod is a little longer than a second, because a link can deliver two writes closer together than they were sent.
	budgetPeriod = time.Second + frameTime/2
)

// budget limits what is sent to the terminal within any second.
type budget struct {
	limit  int        // in bytes
	recent []spending // of the last budgetPeriod
}

type spending struct {
	at    time.Time
	bytes int
}

// room returns how many bytes may be sent now.
func (b *budget) room(now time.Time) int {
	b.recent = slices.DeleteFunc(b.recent, func(s spending) bool { return now.Sub(s.at) > budgetPeriod })
	left := b.limit
	for _, s := range b.recent {
		left -= s.bytes
	}
	return left
}

func (b *budget) spend(now time.Time, bytes int) { b.recent = append(b.recent, spending{now, bytes}) }
