package top

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// continued stands for a line of the screen that the one above fills, because it is longer than
// the terminal is wide.
const continued = "\x00"

// painter writes the lines that have changed.
type painter struct {
	w             io.Writer
	shown         []string // what the terminal shows
	columns, rows int
	next          int    // the line to begin with, so that lines that always change do not hold up the others
	turned        bool   // a key may have opened another page, or scrolled this one
	copied        string // waits to be sent to the clipboard
	budget        *budget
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
	return &painter{w: w, budget: newBudget(), now: time.Now}
}

// forget makes the next call of paint write every line.
func (p *painter) forget() { p.columns, p.rows = 0, 0 }

// paint makes the terminal show the lines. done is false if the rest has to wait for the next call.
func (p *painter) paint(lines []string, columns, rows int) (done bool, err error) {
	var out strings.Builder
	now := p.now()
	if columns != p.columns || rows != p.rows {
		if p.shown != nil { // the user waits for the screen, as after a key
			p.budget.notePress(now)
		}
		p.columns, p.rows, p.shown, p.next = columns, rows, make([]string, len(lines)), 0
		p.budget.resize(now, columns*rows)
		out.WriteString("\x1b[2J")
	}
	if p.turned {
		p.budget.notePress(now)
	}
	room := p.budget.room(now)
	add := func(s string) bool { // a text that exceeds every budget is sent alone
		fits := out.Len()+len(s) <= room || out.Len() == 0 && room >= bytesPerSecond
		if fits {
			out.WriteString(s)
		}
		return fits
	}
	if p.copied != "" && add(clipboard(p.copied)) {
		p.copied = ""
	}
	if p.turned {
		out.WriteString(p.scroll(lines))
		out.WriteString(p.eraseOldPage(lines, room))
	}
	done, p.turned = p.addChanges(lines, add) && p.copied == "", false
	if out.Len() > 0 {
		p.budget.spend(now, out.Len())
		_, err = io.WriteString(p.w, out.String())
	}
	return done, err
}

// urgentLines is the number of lines at the top that never wait for the others: the verdict, the members and the worst problem.
const urgentLines = 14

// unwrapped returns a line that cannot spill into the next row. Terminals disagree on the width of many scripts and of emoji.
func unwrapped(l string) string {
	if !strings.ContainsFunc(l, func(r rune) bool { return r >= 0x300 && (r < 0x2500 || r >= 0x25a0) && r != '…' }) {
		return l
	}
	return "\x1b[?7l" + l + "\x1b[?7h"
}

// addChanges hands each line that has changed to add. It reports whether add has accepted all of them.
func (p *painter) addChanges(lines []string, add func(string) bool) bool {
	urgent := min(len(lines)/4, urgentLines)
	for n := -urgent; n < len(lines); n++ {
		i := n + urgent
		if n >= 0 {
			i = (p.next + n) % len(lines)
		}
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
			change += moveTo(row-1) + "\x1b[K"
		}
		if end == i+1 {
			change += unwrapped(skipSpaces(lines[i]))
		} else {
			change += lines[i]
		}
		if !add(change) {
			if n >= 0 {
				p.next = i
			}
			return false
		}
		copy(p.shown[i:end], lines[i:end])
	}
	return true
}

// moveTo returns what moves the cursor to the beginning of a row. The first row is 0.
func moveTo(row int) string { return fmt.Sprintf("\x1b[%d;1H", row+1) }

// manySpaces matches more spaces than it takes bytes to skip them.
var manySpaces = lazyPattern(` {6,}`) //nolint:gochecknoglobals // a constant pattern

// skipSpaces returns a line for an empty row, in which the cursor jumps over long gaps. Highlighted spaces must be written.
func skipSpaces(l string) string {
	if strings.Contains(l, "\x1b["+string(chosen)) {
		return l
	}
	return manySpaces().ReplaceAllStringFunc(l, func(gap string) string { return fmt.Sprintf("\x1b[%dC", len(gap)) })
}

// missingBytes returns the size of the lines that are not shown yet.
func missingBytes(lines, shown []string) (size int) {
	for i, l := range lines {
		if l != shown[i] {
			size += len(l)
		}
	}
	return size
}

// scroll returns what moves a part of the screen up or down, if fewer bytes are missing after that.
// It deletes and inserts lines, because a scrolling region would outlast a crash.
func (p *painter) scroll(lines []string) (move string) {
	if slices.Contains(p.shown, continued) {
		return ""
	}
	const moveBytes = 30
	shown, least := p.shown, missingBytes(lines, p.shown)-moveBytes
	for shift := 1 - len(lines); shift < len(lines); shift++ {
		first, last := -1, -1 // of the lines that the shift puts in their places
		for i := max(0, -shift); i < min(len(lines), len(lines)-shift); i++ {
			if lines[i] != "" && lines[i] != shown[i] && lines[i] == shown[i+shift] {
				if last = i; first < 0 {
					first = i
				}
			}
		}
		if first < 0 {
			continue
		}
		deleted, inserted, n := first, last+1, shift
		if shift < 0 {
			deleted, inserted, n = last+shift+1, first+shift, -shift
		}
		moved := slices.Concat(shown[:deleted], shown[deleted+n:])
		moved = slices.Insert(moved, inserted, make([]string, n)...)
		if size := missingBytes(lines, moved); size < least {
			least, p.shown = size, moved
			move = fmt.Sprintf("%s\x1b[%dM%s\x1b[%[2]dL", moveTo(deleted), n, moveTo(inserted))
		}
	}
	return move
}

// eraseOldPage returns what erases the screen from its first changed line, if the new page is large and there is no room
// for all of it. Otherwise the lines of two pages would be mixed for a moment.
func (p *painter) eraseOldPage(lines []string, room int) string {
	if missingBytes(lines, p.shown) <= max(room, bytesPerSecond/2) {
		return ""
	}
	first := 0
	for lines[first] == p.shown[first] {
		first++
	}
	clear(p.shown[first:])
	p.next = first
	return moveTo(first) + "\x1b[J"
}
