package follower

import (
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// TrustAfter is how long a clock must be behind the times in the log before the log follows it. A machine
// that has just started may still have a wrong clock.
const TrustAfter = 10 * time.Minute

// timeline is the order of the times in a log, across all runs that write it. Times never decrease, so a clock that is
// behind changes nothing. If it stays behind, an earlier clock was ahead, and the log is corrected: otherwise all
// changes would get the same time until the right one has caught up.
type timeline struct {
	from, to time.Time // of the newest mark
	behind   time.Time // by the present clock, when it was first behind to; zero if it is not
}

// add returns a mark with the times for the log. corrected means that the times before this mark were ahead, and that
// this one is earlier.
func (t *timeline) add(m archive.Mark) (_ archive.Mark, corrected bool) {
	m.From, m.To = m.From.Round(0).UTC(), m.To.Round(0).UTC() // the monotonic clock hides that the wall clock was set back
	switch {
	case t.to.Sub(m.To) <= archive.MaxSkew:
		t.behind = time.Time{}
	case t.behind.IsZero() || m.To.Before(t.behind):
		t.behind = m.To
	case m.To.Sub(t.behind) >= TrustAfter:
		*t, corrected = timeline{}, true
	}
	t.from, t.to = archive.Later(m.From, t.from), archive.Later(m.To, t.to)
	t.to = archive.Later(t.to, t.from)
	m.From, m.To = t.from, t.to
	return m, corrected
}
