// Package progress shows the progress of a long transfer: a line that redraws itself
// on a terminal, or a new line every 30 seconds in a log. It does not measure the
// transfer: the caller reports the bytes.
package progress

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Func receives the progress of a job in bytes. A total of 0 or less means unknown.
// It may be called often and from several goroutines.
type Func func(done, total int64)

// Discard is a Func that ignores the progress.
func Discard(int64, int64) {}

const (
	redraw  = 100 * time.Millisecond // as often as an eye follows
	logLine = 30 * time.Second       // short enough to see life, long enough for a short cron mail
	// settle is how long a rate must have been observed before it is shown.
	settle = time.Second
)

// The sequences around the text of a live line.
const (
	EraseLine = "\r\x1b[K" // before it: clears the current line of a terminal
	WrapOn    = "\x1b[?7h" // after it
)

// A Meter prints the progress of one job.
type Meter struct {
	w    io.Writer
	live bool
	now  func() time.Time
	job  string

	mu          sync.Mutex
	start, last time.Time
	drawn       bool
}

// To returns a Meter that prints the progress of job to w: redrawn in place if live is
// set, otherwise one line every 30 seconds.
func To(w io.Writer, live bool, now func() time.Time, job string) *Meter {
	t := now()
	return &Meter{w: w, live: live, now: now, job: job, start: t, last: t}
}

// Update is the meter's Func.
func (m *Meter) Update(done, total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	every := logLine
	if m.live {
		every = redraw
	}
	t := m.now()
	if t.Sub(m.last) < every {
		return
	}
	m.last = t
	line := m.job + ": " + describeTransfer(done, total, t.Sub(m.start))
	if m.live {
		m.draw(line)
		return
	}
	fmt.Fprintln(m.w, line)
}

// Show replaces the live line by the job and a text. It prints nothing in a log.
func (m *Meter) Show(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.live {
		return
	}
	if text != "" {
		text = ": " + text
	}
	m.draw(m.job + text)
}

// draw replaces the live line. The terminal must not wrap it, because only its last row could be erased.
func (m *Meter) draw(line string) {
	const wrapOff = "\x1b[?7l"
	m.drawn = true
	output.Raw(m.w, wrapOff+EraseLine+output.Printable(line)+WrapOn)
}

// Done clears the live line.
func (m *Meter) Done() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.drawn {
		output.Raw(m.w, EraseLine)
		m.drawn = false
	}
}

// describeTransfer returns the bytes, percentage, rate and remaining time of a transfer, as far
// as they are known.
func describeTransfer(done, total int64, took time.Duration) string {
	s := output.Bytes(done)
	if total > 0 {
		s += fmt.Sprintf(" of %s (%d%%)", output.Bytes(total), min(done*100/total, 100))
	}
	if took < settle || done <= 0 {
		return s
	}
	rate := float64(done) / took.Seconds()
	s += fmt.Sprintf(", %s/s", output.Bytes(int64(rate)))
	if total > done {
		left := time.Duration(float64(total-done) / rate * float64(time.Second))
		s += fmt.Sprintf(", %s left", output.Duration(left.Round(time.Second)))
	}
	return s
}
