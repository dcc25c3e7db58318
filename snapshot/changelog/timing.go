package changelog

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

const (
	// maxUntimed limits the periods in a Timing, and with them the size of a manifest.
	maxUntimed = 16
	// timingSpan is the age from which a period matters less: a week, and the day of its first base.
	timingSpan = 8 * 24 * time.Hour
)

// Timing summarizes the marks of a log. Each segment inherits it from the previous one, so the last manifest is enough to
// describe a window. Restores do not use it.
type Timing struct {
	After   int64    `json:"after"` // the revision after which the summary begins
	First   Mark     `json:"firstMark,omitzero"`
	Last    Mark     `json:"lastMark,omitzero"`
	Untimed []Period `json:"untimed,omitempty"` // between First and Last, oldest first
}

// isUntimed reports whether the changes between two consecutive marks lack their times.
func isUntimed(before, next Mark) bool {
	return next.Revision > before.Revision && next.To.Sub(before.To) >= leastUntimed
}

// With returns the summary after one more mark.
func (t Timing) With(m Mark) Timing {
	switch {
	case t.First.Revision == 0:
		t.First = m
	case t.Last.To.Sub(m.To) > timeline.LogSkew: // the earlier times were wrong
		t = Timing{After: m.Revision, First: m}
	case isUntimed(t.Last, m):
		t.Untimed = append(slices.Clone(t.Untimed), Period{t.Last.To, m.To})
	}
	t.Last = m
	if len(t.Untimed) > maxUntimed {
		t.Untimed = joinTwo(slices.Clone(t.Untimed), m.To)
	}
	return t
}

// joinTwo replaces two periods by one that contains both, so no second counts as timed by mistake. It selects the oldest
// ones if both are older than timingSpan, else the closest ones.
func joinTwo(all []Period, now time.Time) []Period {
	distance := func(i int) time.Duration { return all[i+1].From.Sub(all[i].To) }
	at := 0
	if now.Sub(all[1].To) <= timingSpan {
		for i := range len(all) - 1 {
			if distance(i) < distance(at) {
				at = i
			}
		}
	}
	all[at].To = all[at+1].To
	return append(all[:at+1], all[at+2:]...)
}

// covers reports whether the summary describes all of a window. t can be nil.
func (t *Timing) covers(w *Window) bool {
	if t == nil || t.First.Revision == 0 || t.After > w.First {
		return false
	}
	// An old period may have been joined with one that is months away.
	return len(t.Untimed) < maxUntimed || t.Last.To.Sub(t.Untimed[0].To) <= timingSpan || t.Untimed[0].To.Before(w.From)
}

// untimedIn returns the periods without times in a window that the summary covers.
func (t *Timing) untimedIn(w *Window) (some []Period) {
	if isUntimed(Mark{Revision: w.First, To: w.From}, t.First) {
		some = append(some, Period{w.From, t.First.To})
	}
	for _, p := range t.Untimed {
		p.From = Later(p.From, w.From)
		if p.To.Sub(p.From) >= leastUntimed && p.From.Before(w.To) { // a later period is from a wrong clock
			some = append(some, p)
		}
	}
	return some
}
