package pty

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"charm.land/cvt"
	uv "github.com/charmbracelet/ultraviolet"
	"github.com/charmbracelet/x/ansi"
)

// Emulator shows output as a terminal would. It answers no question.
type Emulator struct{ *cvt.Emulator }

// NewEmulator returns an empty screen, which exists until the test ends.
func NewEmulator(t testing.TB, columns, rows int) Emulator {
	e := cvt.NewEmulator(columns, rows)
	e.SetScrollbackSize(1)
	go func() { _, _ = io.Copy(io.Discard, e) }()
	t.Cleanup(func() { _ = e.Close() })
	return Emulator{e}
}

// Lines returns the rows with their colours, without the empty ones at the end.
func (e Emulator) Lines() (lines []string) {
	for y := range e.Height() {
		lines = append(lines, e.row(y))
	}
	for len(lines) > 0 && lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// row returns a row with its looks. A space only shows its look if that is reversed.
func (e Emulator) row(y int) string {
	var b strings.Builder
	look, spaces := "", ""
	for x := range e.Width() {
		c := e.CellAt(x, y)
		now := lookOf(c.Style)
		if c.Content == "" { // the second half of a wide character
			continue
		}
		if c.Content == " " && !strings.HasPrefix(now, "7") {
			spaces += " "
			continue
		}
		if look != "" && (now != look || (spaces != "" && strings.HasPrefix(look, "7"))) {
			b.WriteString("\x1b[m")
			look = ""
		}
		b.WriteString(spaces)
		if now != look {
			b.WriteString("\x1b[" + now + "m")
		}
		b.WriteString(c.Content)
		look, spaces = now, ""
	}
	if look != "" {
		b.WriteString("\x1b[m")
	}
	return b.String()
}

// lookOf returns the parameters of the SGR sequence of a style.
func lookOf(s uv.Style) string {
	var parts []string
	for i, attribute := range []uint8{uv.AttrReverse, uv.AttrBold, uv.AttrFaint} {
		if s.Attrs&attribute != 0 {
			parts = append(parts, "712"[i:i+1])
		}
	}
	if colour, ok := s.Fg.(ansi.BasicColor); ok {
		parts = append(parts, strconv.Itoa(30+int(colour)))
	}
	return strings.Join(parts, ";")
}
