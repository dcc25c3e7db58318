package screen

import (
	"cmp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// wire carries the output of Bubble Tea to the terminal, within a budget. Only Write and signal may be called by another goroutine.
type wire struct {
	budget budget
	link   *link         // nil if the budget always applies
	filled chan struct{} // has a value after signal

	mu     sync.Mutex
	unsent string
}

// newWire returns a wire that sends at most bandwidth bytes within any second. 0 selects DefaultBandwidth.
func newWire(bandwidth int) *wire {
	return &wire{budget: budget{limit: cmp.Or(bandwidth, DefaultBandwidth) - reservedBytes}, filled: make(chan struct{}, 1)}
}

// privateSequence matches the sequences with which Bubble Tea changes modes of the terminal, or asks about them.
//
//nolint:gochecknoglobals // a constant pattern
var privateSequence = lazyPattern(`\x1b\[[<=>?][\d;]*\$?[A-Za-z]`)

// rowStart matches what moves the cursor to another row.
//
//nolint:gochecknoglobals // a constant pattern
var rowStart = lazyPattern(`\r|\x1b\[[\d;]*[BHd]`)

// Write queues a frame. It never waits, because Bubble Tea handles no key while it writes.
//
// Modes and questions are left out. The [Terminal] opens and closes the page, so that it can also do that after a crash. Other
// modes would outlast a crash, and a late answer would appear at the prompt of the shell.
func (w *wire) Write(frame []byte) (int, error) {
	text := privateSequence().ReplaceAllStringFunc(string(frame), func(s string) string {
		if strings.HasPrefix(s, "\x1b[?7") { // keeps the last cell from scrolling the screen
			return s
		}
		return ""
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unsent += strings.ReplaceAll(text, "\n", "\r\n") // a terminal in raw mode does not do this
	w.signal()
	return len(frame), nil
}

// signal makes the display look for work.
func (w *wire) signal() {
	select {
	case w.filled <- struct{}{}:
	default:
	}
}

// room returns how many bytes may be sent now.
func (w *wire) room(now time.Time) int { return w.link.room(now, w.budget.room(now)) }

func (w *wire) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.unsent == ""
}

// discard forgets what was not sent.
func (w *wire) discard() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unsent = ""
}

// take returns what must be sent now, or "".
func (w *wire) take(now time.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := min(w.room(now), len(w.unsent))
	if n > 0 && n < len(w.unsent) { // half a row would show the end of its old text
		if starts := rowStart().FindAllStringIndex(w.unsent[1:n], -1); starts != nil {
			n = 1 + starts[len(starts)-1][0]
		} else if n < w.budget.limit/2 {
			return ""
		}
	}
	for n > 0 && n < len(w.unsent) && !utf8.RuneStart(w.unsent[n]) {
		n--
	}
	if n <= 0 {
		return ""
	}
	text := w.unsent[:n]
	w.unsent = w.unsent[n:]
	if w.unsent == "" { // not inside another sequence
		text += w.link.question(now, n)
	}
	w.budget.spend(now, len(text))
	w.link.sent(now, len(text))
	return text
}
