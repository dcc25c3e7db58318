package pty

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/creack/pty"
)

// Resize changes the size of the terminal.
func (p *Terminal) Resize(columns, rows int) {
	p.t.Helper()
	if err := pty.Setsize(p.file, &pty.Winsize{Rows: uint16(rows), Cols: uint16(columns)}); err != nil {
		p.t.Fatal(err)
	}
}

// Screen returns the lines that a full-screen program shows now, with their colours. Each character takes one cell,
// and a line that is too long stays in its row.
func (p *Terminal) Screen() []string { return Replay(p.Raw()) }

// Replay returns the lines that a terminal shows after this output, as [Terminal.Screen] does.
func Replay(raw string) (lines []string) {
	var s screen
	for _, m := range regexp.MustCompile(`\x1b\[(\??[\d;]*)([A-Za-z])|\x1b\][^\a]*\a|\x1b[^\x1b]*|([^\x1b]+)`).FindAllStringSubmatch(raw, -1) {
		s.control(m[2], m[1])
		for _, r := range m[3] {
			s.fill(1, cell{r, s.look})
			s.column++
		}
	}
	for _, row := range s.rows {
		lines = append(lines, render(row))
	}
	return lines
}

// screen is the state of a terminal.
type screen struct {
	rows        [][]cell
	row, column int
	look        string // the parameters of the SGR sequences since the last reset
}

type cell struct {
	letter rune
	look   string
}

// fill sets cells from the cursor on, and adds the rows and cells that are missing.
func (s *screen) fill(n int, c cell) {
	s.rows = append(s.rows, make([][]cell, max(0, s.row+1-len(s.rows)))...)
	row := &s.rows[s.row]
	*row = append(*row, slices.Repeat([]cell{{letter: ' '}}, max(0, s.column+n-len(*row)))...)
	copy((*row)[s.column:], slices.Repeat([]cell{c}, n))
}

// control applies the control sequence with this final letter.
func (s *screen) control(letter, parameters string) {
	first, second, _ := strings.Cut(parameters, ";")
	n, _ := strconv.Atoi(first)
	if strings.ContainsAny(letter, "JKLM") {
		s.fill(0, cell{})
	}
	switch {
	case letter == "J" && n == 2, parameters == "?1049":
		s.rows = nil
	case letter == "m":
		if added, reset := strings.CutPrefix(parameters, "0;"); reset || parameters == "" || s.look == "" {
			s.look = added
		} else {
			s.look += ";" + added
		}
	case letter == "H":
		column, _ := strconv.Atoi(second)
		s.row, s.column = max(0, n-1), max(0, column-1)
	case letter == "C":
		s.column += n
	case letter == "X":
		s.fill(n, cell{letter: ' '})
	case letter == "J":
		clear(s.rows[s.row:])
	case letter == "K":
		s.rows[s.row] = s.rows[s.row][:s.column]
	case letter == "L":
		s.rows = slices.Insert(s.rows, s.row, make([][]cell, n)...)
	case letter == "M":
		s.rows = slices.Delete(s.rows, s.row, min(s.row+n, len(s.rows)))
	}
}

// render returns a row with its looks. A space only shows its look if that is reversed.
func render(row []cell) string {
	var b strings.Builder
	look, spaces := "", ""
	for _, c := range row {
		if c.letter == ' ' && !strings.HasPrefix(c.look, "7") {
			spaces += " "
			continue
		}
		if look != "" && (c.look != look || spaces != "" && strings.HasPrefix(look, "7")) {
			b.WriteString("\x1b[m")
			look = ""
		}
		if b.WriteString(spaces); c.look != look {
			b.WriteString("\x1b[" + c.look + "m")
		}
		b.WriteRune(c.letter)
		look, spaces = c.look, ""
	}
	if look != "" {
		b.WriteString("\x1b[m")
	}
	return b.String()
}

// Picture returns the lines of a screen as an SVG file.
func Picture(lines []string, columns int) string {
	const width, height, margin = 8.4, 18, 12
	colours := map[string]string{
		"1": `fill="#fff" font-weight="bold"`, "2": `fill="#8b949e"`, "7": `fill="#58a6ff" font-weight="bold"`,
		"32": `fill="#3fb950"`, "33": `fill="#d29922"`, "36": `fill="#39c5cf"`, "1;31": `fill="#f85149" font-weight="bold"`,
	}
	var b strings.Builder
	w, h := float64(columns)*width+2*margin, len(lines)*height+2*margin
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" font-family="ui-monospace, Menlo, Consolas, monospace" font-size="14">`+"\n", w, h)
	fmt.Fprintf(&b, `<rect width="100%%" height="100%%" rx="8" fill="#0d1117"/>`+"\n")
	for i, l := range lines {
		look, column := "", 0
		for _, m := range regexp.MustCompile(`\x1b\[([\d;]*)m|[^\x1b]+`).FindAllStringSubmatch(l, -1) {
			if m[0][0] == '\x1b' {
				look = m[1]
				continue
			}
			n := utf8.RuneCountInString(m[0])
			if strings.TrimSpace(m[0]) != "" {
				fill := colours[look]
				if fill == "" {
					fill = `fill="#c9d1d9"`
				}
				fmt.Fprintf(&b, `<text x="%.1f" y="%d" textLength="%.1f" xml:space="preserve" %s>%s</text>`+"\n",
					margin+float64(column)*width, margin+(i+1)*height-5, float64(n)*width, fill, html.EscapeString(m[0]))
			}
			column += n
		}
	}
	return b.String() + "</svg>\n"
}
