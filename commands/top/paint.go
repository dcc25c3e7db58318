package top

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
)

// bytesPerSecond is the average speed at which the screen is written, and also the most that is written
// at once. Within any second, a slow link therefore gets at most 4 KB.
const bytesPerSecond = 2000

// continued stands for a line of the screen that the one above fills, because it is longer than
// the terminal is wide.
const continued = "\x00"

// painter writes the lines that have changed.
type painter struct {
	w             io.Writer
	shown         []string // what the terminal shows
	columns, rows int
	next          int  // the line to begin with, so that lines that always change do not hold up the others
	turned        bool // a key may have opened another page
	budget        *rate.Limiter
	now           func() time.Time
}

// impatient is a terminal that no longer accepts output after ctx has ended. A terminal behind a connection that
// hangs would otherwise keep the program from ending.
type impatient struct {
	ctx context.Context
	io.Writer
}

func (w impatient) Write(p []byte) (int, error) {
	type result struct {
		n   int
		err error
	}
	done := make(chan result, 1)
	go func() {
		n, err := w.Writer.Write(p)
		done <- result{n, err}
	}()
	select {
	case r := <-done:
		return r.n, r.err
	case <-w.ctx.Done():
		return 0, context.Cause(w.ctx)
	}
}

func newPainter(w io.Writer) *painter {
	return &painter{w: w, budget: rate.NewLimiter(bytesPerSecond, bytesPerSecond), now: time.Now}
}

// forget makes the next call of paint write every line.
func (p *painter) forget() { p.columns, p.rows = 0, 0 }

// paint makes the terminal show the lines. done is false if the rest has to wait for the next call.
func (p *painter) paint(lines []string, columns, rows int) (done bool, err error) {
	var out strings.Builder
	if columns != p.columns || rows != p.rows {
		p.columns, p.rows, p.shown = columns, rows, make([]string, len(lines))
		out.WriteString("\x1b[2J")
	}
	if p.turned {
		out.WriteString(p.eraseOldPage(lines))
	}
	done, p.turned = true, false
	first := p.next
	for n := range lines {
		i := (first + n) % len(lines)
		end := i + 1
		for end < len(lines) && lines[end] == continued {
			end++
		}
		if lines[i] == continued || slices.Equal(lines[i:end], p.shown[i:end]) {
			continue
		}
		// Erase first: after a full line, many terminals would erase its last character.
		change := ""
		for row := end; row > i; row-- {
			change += fmt.Sprintf("\x1b[%d;1H\x1b[K", row)
		}
		change += lines[i]
		if !p.budget.AllowN(p.now(), min(len(change), bytesPerSecond)) {
			p.next, done = i, false
			break
		}
		out.WriteString(change)
		copy(p.shown[i:end], lines[i:end])
	}
	if out.Len() > 0 {
		_, err = io.WriteString(p.w, out.String())
	}
	return done, err
}

// eraseOldPage returns what erases the screen from its first changed line, if the new lines cannot be written at once.
// Otherwise the lines of two pages would be mixed for a moment.
func (p *painter) eraseOldPage(lines []string) string {
	first, size := -1, 0
	for i, l := range lines {
		if l != p.shown[i] {
			if size += len(l); first < 0 {
				first = i
			}
		}
	}
	if size <= bytesPerSecond {
		return ""
	}
	clear(p.shown[first:])
	p.next = first
	return fmt.Sprintf("\x1b[%d;1H\x1b[J", first+1)
}
