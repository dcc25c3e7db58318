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

// Screen returns the lines that a full-screen program shows now, with their colours. The program must
// draw whole lines: it moves to the beginning of a line, clears it and writes it.
func (p *Terminal) Screen() []string { return Replay(p.Raw()) }

// Replay returns the lines that a terminal shows after this output, as [Terminal.Screen] does.
func Replay(raw string) (lines []string) {
	row := 0
	for _, m := range regexp.MustCompile(`\x1b\[(\d*)(?:;1)?([HJKCLM])|\x1b\[[\d;]*m|\x1b\[\?\d+[hl]|[^\x1b]+|\x1b`).FindAllStringSubmatch(raw, -1) {
		n, _ := strconv.Atoi(m[1])
		switch {
		case m[0] == "\x1b[2J", strings.HasPrefix(m[0], "\x1b[?1049"):
			lines = nil
		case m[2] == "H":
			row = max(0, n-1)
		case !strings.HasPrefix(m[0], "\x1b[?"):
			lines = append(lines, make([]string, max(0, row+1-len(lines)))...)
			lines = changed(lines, row, m[2], n, m[0])
		}
	}
	return lines
}

// changed returns the lines after the control sequence with this final letter and number, or else after the text.
func changed(lines []string, row int, letter string, n int, text string) []string {
	switch letter {
	case "J":
		clear(lines[row:])
	case "K":
		lines[row] = ""
	case "C":
		lines[row] += strings.Repeat(" ", n)
	case "L":
		return slices.Insert(lines, row, make([]string, n)...)
	case "M":
		return slices.Delete(lines, row, min(row+n, len(lines)))
	default:
		lines[row] += text
	}
	return lines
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
