package screen

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
	"github.com/clipperhouse/displaywidth"

	"github.com/etcdkit/etcdkit/internal/output"
)

// look is how a piece of text stands out, as the parameters of an SGR sequence.
type look string

const (
	plain   look = ""
	strong  look = "1"
	faint   look = "2"
	chosen  look = "7"
	good    look = "32"
	warning look = "33"
	bad     look = "31"
	advised look = "36"
	heading look = "1;36"

	selected look = "7;1" // also without colours: nothing else shows it
	// selectedCommand looks like selected. Its text is never adapted to the terminal.
	selectedCommand look = "selected command"

	// wrapped begins a line that continues a long one after a line break. A margin and the text follow.
	wrapped look = "wrapped"
)

// piece is text in one look. Text from outside must come from [styled].
type piece struct {
	text string
	look look
}

// line is one line of the screen.
type line []piece

// styled returns text, which may come from outside, as a printable piece.
func styled(text string, l look) piece {
	if l == advised { // a command must stay as it is
		return piece{output.Printable(text), l}
	}
	return piece{printable(text), l}
}

// printable is output.Printable, and also escapes the characters whose width differs between terminals. They would shift their row.
func printable(s string) string {
	s = output.Printable(s)
	if !strings.ContainsFunc(s, func(r rune) bool { return r >= 0x300 && (r < 0x2500 || r >= 0x25a0) && r != '…' }) {
		return s
	}
	differsInLibc := func(r rune) bool {
		return (r >= 0x3248 && r <= 0x324f) || (r >= 0x4dc0 && r <= 0x4dff) || (r >= 0xd7b0 && r <= 0xd7ff)
	}
	var b strings.Builder
	for characters := displaywidth.StringGraphemes(s); characters.Next(); {
		c := characters.Value()
		if ansi.StringWidthWc(c) != characters.Width() || strings.ContainsFunc(c, differsInLibc) {
			c = strings.Trim(strconv.QuoteToASCII(c), `"`)
		}
		b.WriteString(c)
	}
	return b.String()
}

// text returns a line without highlights.
func text(s string) line { return line{styled(s, plain)} }

func (l line) width() (n int) {
	for _, p := range l {
		n += displaywidth.String(p.text)
	}
	return n
}

// plain returns the text alone.
func (l line) plain() string {
	var b strings.Builder
	for _, p := range l {
		b.WriteString(p.text)
	}
	return b.String()
}

// cut shortens the line to a width. What is missing is marked by an ellipsis.
func (l line) cut(width int) line {
	if text(strings.TrimRight(l.plain(), " ")).width() <= width {
		return l.shortened(width)
	}
	l = l.shortened(width - 1)
	if width < 1 || len(l) == 0 {
		return l
	}
	return append(slices.Clip(l), piece{"…", l[len(l)-1].look})
}

// shortened returns the beginning of the line.
func (l line) shortened(width int) line {
	for i, p := range l {
		w := displaywidth.String(p.text)
		if w > width {
			p.text = displaywidth.TruncateString(p.text, max(0, width), "")
			return append(slices.Clip(l[:i]), p)
		}
		width -= w
	}
	return l
}

// broken returns the line in parts that fit a width.
func (l line) broken(width int) (all []line) {
	var part line
	for room, rest := width, slices.Clone(l); len(rest) > 0; {
		p := &rest[0]
		fits := displaywidth.TruncateString(p.text, max(0, room), "")
		if fits == "" && room == width { // a single wide character, or nothing
			_, size := utf8.DecodeRuneInString(p.text)
			fits = p.text[:size]
		}
		part, room, p.text = append(part, piece{fits, p.look}), room-displaywidth.String(fits), p.text[len(fits):]
		if p.text == "" {
			rest = rest[1:]
		} else {
			all, part, room = append(all, part), nil, width
		}
	}
	return append(all, part)
}

// highlighted returns the line as that of the selected row.
func (l line) highlighted(width int) line {
	look := selected
	if slices.ContainsFunc(l, func(p piece) bool { return p.look == advised }) {
		look = selectedCommand
	}
	return line{{l.shortened(width).pad(width, false).plain(), look}}
}

// dimmed returns the line in the look of old values.
func (l line) dimmed() line {
	l = slices.Clone(l)
	for i := range l {
		l[i].look = faint
	}
	return l
}

// pad fills the line with spaces up to a width, at its end or, for numbers, at its beginning.
func (l line) pad(width int, right bool) line {
	space := piece{text: strings.Repeat(" ", max(0, width-l.width()))}
	if right {
		return append(line{space}, l...)
	}
	return append(slices.Clip(l), space)
}

// render returns the line for the terminal, with or without its looks.
func (l line) render(s Screen) string {
	var b strings.Builder
	for _, p := range l {
		if p.look == selectedCommand {
			p.look = selected
		} else if s.ASCII && p.look != advised { // a command must stay as it is
			p.text = strings.ReplaceAll(strings.ReplaceAll(p.text, "…", "~"), " µs", " us")
		}
		p.text = withoutPiledMarks(p.text)
		if p.look == plain || p.text == "" || (!s.Colour && p.look != selected) {
			b.WriteString(p.text)
			continue
		}
		b.WriteString("\x1b[" + string(p.look) + "m" + p.text + "\x1b[m")
	}
	return b.String()
}

// withoutPiledMarks replaces a character that consists of very many bytes. It takes one cell, but could block a slow link for minutes.
func withoutPiledMarks(s string) string {
	const mostBytes = 40 // an emoji of a family has 25
	if len(s) <= mostBytes {
		return s
	}
	var b strings.Builder
	for characters := displaywidth.StringGraphemes(s); characters.Next(); {
		if c := characters.Value(); len(c) <= mostBytes {
			b.WriteString(c)
		} else {
			b.WriteString(strings.Repeat("?", characters.Width()))
		}
	}
	return b.String()
}

// flow joins parts with a gap, and begins a new line when one is full.
func flow(parts []line, width int) (all []line) {
	const gap = "   "
	var now line
	for _, p := range parts {
		switch {
		case len(p) == 0:
		case now == nil:
			now = slices.Clone(p)
		case now.width()+len(gap)+p.width() > width:
			all, now = append(all, now), slices.Clone(p)
		default:
			now = append(append(now, piece{text: gap}), p...)
		}
	}
	if now != nil {
		all = append(all, now)
	}
	return all
}

// wrap breaks text between words. The lines after the first one are indented.
func wrap(s string, l look, indent, width int) (all []line) {
	width = max(width, 2*indent)
	words := strings.Join(strings.Fields(printable(s)), " ")
	for i, part := range output.Wrap(words, width, width-indent) {
		if i > 0 {
			part = strings.Repeat(" ", indent) + part
		}
		all = append(all, line{{part, l}})
	}
	return all
}

// textLines returns a text with its own layout, such as YAML. A line that is too long continues below, indented a little
// more than its beginning.
func textLines(s string, l look, width int) (all []line) {
	for rest := range strings.Lines(s) {
		rest = printable(strings.TrimRight(rest, " \n"))
		indent := min(width/2, len(rest)-len(strings.TrimLeft(rest, " "))+2*gap)
		for margin := ""; ; margin = strings.Repeat(" ", indent) {
			part := cmp.Or(displaywidth.TruncateString(rest, max(1, width-len(margin)), ""), rest)
			if space := strings.LastIndexByte(part, ' '); part != rest && space > len(part)/2 {
				part = part[:space+1]
			}
			next := line{{part, l}}
			if margin != "" {
				next = line{{"", wrapped}, {margin, plain}, {part, l}}
			}
			all, rest = append(all, next), rest[len(part):]
			if rest == "" {
				break
			}
		}
	}
	return all
}

// perSecond formats events per second.
func perSecond(rate float64) string {
	if rate == 0 || rate >= 100 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.1f", rate)
}

// secondsOrDash formats a duration, or returns "-" if it is missing.
func secondsOrDash(s *float64) string {
	if s == nil {
		return "-"
	}
	return output.Duration(time.Duration(*s * float64(time.Second)))
}

// lazyPattern compiles a regular expression at its first use, so that it does not delay other commands.
func lazyPattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
