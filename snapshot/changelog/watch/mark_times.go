package watch

import (
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// TrustAfter is how long a clock must be behind the times in the log before the log follows it. A machine
// that has just started may still have a wrong clock.
const TrustAfter = 10 * time.Minute

// markTimes is the order of the times in a log, across all runs that write it. If a clock is set back, either time can be
// the right one. The end of each mark then continues the earlier times, so no change looks older than it may be. If the clock
// stays behind, the log follows it.
type markTimes struct {
	from, to time.Time // of the newest mark
	readAt   time.Time // when this process read that mark, zero if another one did; only its monotonic clock counts
	behind   time.Time // by the present clock, when it was first behind; zero if it is not
}

// add returns a mark with the times for the log, and how much its clock is behind, or 0 if that is little. corrected means that
// the times before this mark were ahead, and that this one is earlier.
func (t *markTimes) add(m changelog.Mark, readAt time.Time) (_ changelog.Mark, behind time.Duration, corrected bool) {
	m.From, m.To = m.From.Round(0).UTC(), m.To.Round(0).UTC() // the monotonic clock hides that the wall clock was set back
	least := t.to.Add(time.Millisecond)                       // a time selects one mark
	continued := t.to.Add(markInterval)
	if !t.readAt.IsZero() {
		continued = changelog.Later(least, t.to.Add(readAt.Sub(t.readAt)))
	}
	behind = continued.Sub(m.To)
	switch {
	case behind <= markInterval:
		t.behind, behind = time.Time{}, 0
	case t.behind.IsZero() || m.To.Before(t.behind):
		t.behind, least = m.To, continued
	case m.To.Sub(t.behind) < TrustAfter:
		least = continued
	case behind > timeline.LogSkew: // else the clock soon catches up
		*t, least, corrected = markTimes{}, m.To, true
	}
	t.from, t.readAt = changelog.Later(m.From, t.from), readAt
	t.to = changelog.Later(changelog.Later(m.To, least), t.from)
	m.From, m.To = t.from, t.to
	return m, behind, corrected
}
