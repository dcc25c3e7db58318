package top

import (
	"slices"
	"time"

	"golang.org/x/time/rate"
)

const (
	// bytesPerSecond is the speed of the slowest link over which the view works.
	bytesPerSecond = 4000
	// bytesPerCell is how much a full page needs for each character of the screen, with its colours and bars.
	bytesPerCell = 2
	// answerTime is how long after a key the changes of the screen count as its answer. A panel first reads its rows.
	answerTime = time.Second
)

// budget limits what is sent to the terminal. Updates get at most bytesPerSecond within any second. The answer to a
// key may also use what earlier seconds have left, up to one full page, so that it appears at once. The average never
// exceeds bytesPerSecond, and a slow link is therefore at most one page behind.
type budget struct {
	saved   *rate.Limiter
	recent  []spending // of the last second
	pressed time.Time  // when the last key arrived
}

type spending struct {
	at    time.Time
	bytes int
}

func newBudget() *budget { return &budget{saved: rate.NewLimiter(bytesPerSecond, bytesPerSecond)} }

// resize sets the size of a page, in characters.
func (b *budget) resize(now time.Time, cells int) {
	b.saved.SetBurstAt(now, max(bytesPerSecond, bytesPerCell*cells))
}

func (b *budget) notePress(now time.Time) { b.pressed = now }

// room returns how many bytes may be sent now.
func (b *budget) room(now time.Time) int {
	b.recent = slices.DeleteFunc(b.recent, func(s spending) bool { return now.Sub(s.at) > time.Second })
	saved, left := int(b.saved.TokensAt(now)), bytesPerSecond
	if now.Sub(b.pressed) < answerTime {
		return saved
	}
	for _, s := range b.recent {
		left -= s.bytes
	}
	return min(saved, left)
}

func (b *budget) spend(now time.Time, bytes int) {
	b.saved.ReserveN(now, min(bytes, b.saved.Burst()))
	b.recent = append(b.recent, spending{now, bytes})
}
