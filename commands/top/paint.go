package top

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// continued stands for a line of the screen that the one above fills, because it is longer than
// the terminal is wide.
const continued = "\x00"

// rewriteEvery is the time after which an update writes its lines as a whole. Other output, such as a message of the
// kernel, may have moved the screen, and single digits would then appear beside the wrong labels.
const rewriteEvery = 10 * time.Second

// keyShare says which part of the budget updates and large pages leave for the answer to the next key: one in so many bytes.
const keyShare = 12

// painter writes what has changed, within a budget.
type painter struct {
	w             io.Writer
	shown         []string // what the terminal shows when unsent has arrived
	unsent        string   // the rest of a change that exceeds the whole budget
	columns, rows int
	next          int       // the line to begin with, so that lines that always change do not hold up the others
	turned        bool      // a key may have opened another page, or scrolled this one
	copied        string    // waits to be sent to the clipboard
	rewritten     time.Time // when an update last wrote its lines as a whole
	budget        budget
	link          *link // nil if the budget always applies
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

// newPainter returns a painter that sends at most bandwidth bytes within any second. 0 selects DefaultBandwidth.
func newPainter(w io.Writer, bandwidth int) *painter {
	return &painter{w: w, budget: budget{limit: cmp.Or(bandwidth, DefaultBandwidth) - reservedBytes}, now: time.Now}
}

// forget makes the next call of paint write every line.
func (p *painter) forget() { p.columns, p.rows = 0, 0 }

// paint makes the terminal show the lines. done is false if the rest has to wait for the next call.
func (p *painter) paint(lines []string, columns, rows int) (done bool, err error) {
	room := p.link.room(p.now(), p.budget.room(p.now()))
	if p.unsent == "" {
		p.unsent, done = p.compose(lines, columns, rows, room)
	}
	n := min(room, len(p.unsent))
	for n > 0 && n < len(p.unsent) && !utf8.RuneStart(p.unsent[n]) {
		n--
	}
	if n > 0 {
		sent := p.unsent[:n]
		if p.unsent = p.unsent[n:]; p.unsent == "" { // not inside another sequence
			sent += p.link.question(p.now(), n)
		}
		_, err = io.WriteString(p.w, sent)
		p.budget.spend(p.now(), len(sent))
		p.link.sent(p.now(), len(sent))
	}
	return done && p.unsent == "", err
}

// sendCopy waits until the text for the clipboard is sent, if there is one.
func (p *painter) sendCopy(ctx context.Context) error {
	if p.copied != "" {
		p.unsent, p.copied = p.unsent+clipboard(p.copied), ""
	}
	for p.unsent != "" {
		if _, err := p.paint(nil, 0, 0); err != nil || p.unsent == "" {
			return err
		}
		if err := sleep.For(ctx, frameTime); err != nil {
			return err
		}
	}
	return nil
}

// compose returns the changes for which there is room, and reports whether these are all. While there is little room,
// the old page stays, because the screen would be nearly empty.
func (p *painter) compose(lines []string, columns, rows, room int) (changes string, all bool) {
	var out strings.Builder
	cramped, spare := room < p.budget.limit/2, p.budget.limit/keyShare
	if !p.turned {
		room -= spare
	}
	add := func(s string) bool { // a text that exceeds every budget is sent in parts
		fits := out.Len()+len(s) <= room || len(s) > p.budget.limit/2 && out.Len() < room/2
		if fits {
			out.WriteString(s)
		}
		return fits
	}
	if columns != p.columns || rows != p.rows {
		if cramped {
			return "", false
		}
		p.columns, p.rows, p.shown, p.next, p.rewritten = columns, rows, make([]string, len(lines)), 0, p.now()
		out.WriteString("\x1b[2J")
	}
	if p.copied != "" && add(clipboard(p.copied)) {
		p.copied = ""
	}
	whole := !p.turned && p.now().Sub(p.rewritten) >= rewriteEvery
	if p.turned {
		if move, moved := scroll(lines, p.shown); add(move) {
			p.shown = moved
		}
		if out.Len()+p.cost(lines) > room {
			if cramped {
				p.addPrompts(lines, add)
				return out.String(), false
			}
			room -= spare
			out.WriteString(p.eraseOldPage(lines))
		}
	}
	if whole {
		p.rewritten = p.now()
	}
	all, p.turned = p.addChanges(lines, whole, add) && p.copied == "", false
	return out.String(), all
}

// urgentLines is the number of lines at the top that never wait for the others: the verdict, the members and the worst problem.
const urgentLines = 14

// promptLines is the number of lines at the top that can contain the prompt of a list.
const promptLines = 6

// change returns what makes the terminal show line i, and the first row after that line. With whole, it does not rely
// on what the row shows.
func (p *painter) change(lines []string, i int, whole bool) (change string, end int) {
	end = i + 1
	for end < len(lines) && lines[end] == continued {
		end++
	}
	switch {
	case lines[i] == continued || slices.Equal(lines[i:end], p.shown[i:end]):
		return "", end
	case end > i+1:
		for row := end; row > i; row-- {
			change += moveTo(row-1) + "\x1b[K"
		}
		return change + lines[i], end
	case whole || slices.Contains(p.shown[i:min(i+2, len(lines))], continued):
		return rewrite(i, lines[i]), end
	}
	return amend(i, p.shown[i], lines[i]), end
}

// cost returns the size of all changes, in bytes.
func (p *painter) cost(lines []string) (size int) {
	for i := range lines {
		change, _ := p.change(lines, i, false)
		size += len(change)
	}
	return size
}

// addChanges hands the change of each line to add. It reports whether add has accepted all of them.
func (p *painter) addChanges(lines []string, whole bool, add func(string) bool) bool {
	urgent := min(len(lines)/4, urgentLines)
	for n := -urgent; n < len(lines); n++ {
		i := n + urgent
		if n >= 0 {
			i = (p.next + n) % len(lines)
		}
		if !p.addLine(lines, i, whole, add) {
			if n >= 0 {
				p.next = i
			}
			return false
		}
	}
	return true
}

// addPrompts hands the small changes to add that may show what the user types: those at the top, and that of the last line.
func (p *painter) addPrompts(lines []string, add func(string) bool) {
	const promptBytes = 120
	for i := range lines {
		if i < promptLines || i == len(lines)-1 {
			p.addLine(lines, i, false, func(change string) bool { return len(change) <= promptBytes && add(change) })
		}
	}
}

// addLine hands the change of one line to add, and reports whether nothing is left to send for it.
func (p *painter) addLine(lines []string, i int, whole bool, add func(string) bool) bool {
	change, end := p.change(lines, i, whole)
	if change == "" || add(change) {
		if lines[i] != continued {
			copy(p.shown[i:end], lines[i:end])
		}
		return true
	}
	return false
}

// moveTo returns what moves the cursor to the beginning of a row. The first row is 0.
func moveTo(row int) string { return fmt.Sprintf("\x1b[%d;1H", row+1) }

// missingBytes returns the size of the lines that are not shown yet.
func missingBytes(lines, shown []string) (size int) {
	for i, l := range lines {
		if l != shown[i] {
			size += len(l)
		}
	}
	return size
}

// scroll returns what moves a part of the screen up or down, if fewer bytes are missing after that, and the moved lines.
// It deletes and inserts lines, because a scrolling region would outlast a crash.
func scroll(lines, shown []string) (move string, best []string) {
	if best = shown; slices.Contains(shown, continued) {
		return "", best
	}
	const moveBytes = 30
	least := missingBytes(lines, shown) - moveBytes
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
			least, best = size, moved
			move = fmt.Sprintf("%s\x1b[%dM%s\x1b[%[2]dL", moveTo(deleted), n, moveTo(inserted))
		}
	}
	return move, best
}

// eraseOldPage returns what erases the screen from its first changed line. Otherwise the lines of two pages would be
// mixed until there is room for the rest.
func (p *painter) eraseOldPage(lines []string) string {
	first := 0
	for first < len(lines) && lines[first] == p.shown[first] {
		first++
	}
	if first == len(lines) {
		return ""
	}
	clear(p.shown[first:])
	p.next = first
	return moveTo(first) + "\x1b[J"
}
