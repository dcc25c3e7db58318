package top

import (
	"fmt"
	"slices"
	"strings"
)

// glyph is what one cell of the terminal shows.
type glyph struct {
	letter rune
	look   look
}

func blank() glyph { return glyph{' ', plain} }

// reversed reports whether a space is visible in this look.
func (l look) reversed() bool { return strings.HasPrefix(string(l), string(chosen)) }

// hasKnownWidth reports whether every terminal gives one cell to each character of a rendered line. Terminals disagree
// on the width of many scripts and of emoji.
func hasKnownWidth(l string) bool {
	return !strings.ContainsFunc(l, func(r rune) bool { return r >= 0x300 && (r < 0x2500 || r >= 0x25a0) && r != '…' })
}

// glyphsOf returns the cells of a rendered line with a known width, without the blank ones at its end.
func glyphsOf(l string) (all []glyph) {
	for i, part := range strings.Split(l, "\x1b[") {
		pen, words := "", part
		if i > 0 {
			pen, words, _ = strings.Cut(part, "m")
		}
		for _, r := range words {
			if r == ' ' && !look(pen).reversed() {
				all = append(all, blank())
			} else {
				all = append(all, glyph{r, look(pen)})
			}
		}
	}
	for len(all) > 0 && all[len(all)-1] == blank() {
		all = all[:len(all)-1]
	}
	return all
}

// rewrite returns what erases a row and writes a rendered line.
func rewrite(row int, l string) string {
	erase := moveTo(row) + "\x1b[K" // first: after a full line, many terminals would erase its last character
	if !hasKnownWidth(l) {
		return erase + "\x1b[?7l" + l + "\x1b[?7h" // it must not spill into the next row
	}
	return erase + (&patcher{row: row, placed: true}).patch(nil, glyphsOf(l))
}

// amend returns the shortest text that changes a row from one rendered line to another.
func amend(row int, from, to string) string {
	whole := rewrite(row, to)
	if !hasKnownWidth(from) || !hasKnownWidth(to) {
		return whole
	}
	if part := (&patcher{row: row}).patch(glyphsOf(from), glyphsOf(to)); len(part) < len(whole) {
		return part
	}
	return whole
}

// patcher writes the cells of one row that have changed.
type patcher struct {
	out    strings.Builder
	row    int
	column int  // of the cursor
	placed bool // the cursor is in the row
	pen    look
}

const (
	shortGap  = 4  // ASCII characters that take no more bytes than a jump over them
	longBlank = 10 // spaces that take more bytes than erasing them and jumping over them
)

// patch returns the changes, and ends with the plain look.
func (p *patcher) patch(from, to []glyph) string {
	from = append(from, slices.Repeat([]glyph{blank()}, max(0, len(to)-len(from)))...)
	for i := 0; i < len(to); i++ {
		if from[i] == to[i] {
			continue
		}
		p.advance(to, i)
		erased := 0
		for j := i; to[j] == blank(); j++ { // the last cell is not blank
			if from[j] != blank() {
				erased = j - i + 1
			}
		}
		if erased < longBlank {
			p.write(to[i])
			continue
		}
		p.use(plain)
		fmt.Fprintf(&p.out, "\x1b[%dX", erased)
		i += erased - 1
	}
	if len(from) > len(to) {
		p.advance(to, len(to))
		p.use(plain)
		p.out.WriteString("\x1b[K")
	}
	p.use(plain)
	return p.out.String()
}

// advance moves the cursor to a column. The cells before it already show the line.
func (p *patcher) advance(line []glyph, column int) {
	costly := func(g glyph) bool { return g.letter > '~' || !p.suits(g) }
	switch gap := line[p.column:column]; {
	case !p.placed:
		fmt.Fprintf(&p.out, "\x1b[%d;%dH", p.row+1, column+1)
	case len(gap) > shortGap || slices.ContainsFunc(gap, costly):
		fmt.Fprintf(&p.out, "\x1b[%dC", len(gap))
	default:
		for _, g := range gap {
			p.write(g)
		}
	}
	p.column, p.placed = column, true
}

// suits reports whether the present look can write a cell.
func (p *patcher) suits(g glyph) bool { return g.look == p.pen || g == blank() && !p.pen.reversed() }

func (p *patcher) write(g glyph) {
	if !p.suits(g) {
		p.use(g.look)
	}
	p.out.WriteRune(g.letter)
	p.column++
}

// use changes the look of what is written next.
func (p *patcher) use(l look) {
	switch {
	case l == p.pen:
	case l == plain || p.pen == plain:
		p.out.WriteString("\x1b[" + string(l) + "m")
	default:
		p.out.WriteString("\x1b[0;" + string(l) + "m")
	}
	p.pen = l
}
