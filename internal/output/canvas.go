package output

import (
	"bytes"
	"io"
	"strings"
)

// A canvas collects printable text and remembers which parts have a tone, so that a
// line with colours is written like one without.
type canvas struct {
	bytes.Buffer
	spans []span
}

type span struct {
	from, to int
	tone     Tone
}

// paint adds text in a tone.
func (c *canvas) paint(tone Tone, text string) {
	if tone != Neutral {
		c.spans = append(c.spans, span{c.Len(), c.Len() + len(text), tone})
	}
	c.WriteString(text)
}

// flush writes the text to w, in colour if w shows colours.
func (c *canvas) flush(w io.Writer) {
	text, done := c.String(), 0
	if screenOf(w).colors {
		for _, s := range c.spans {
			_, _ = io.WriteString(w, text[done:s.from])
			Paint(w, s.tone, text[s.from:s.to])
			done = s.to
		}
	}
	if done < len(text) {
		_, _ = io.WriteString(w, text[done:])
	}
	c.Reset()
	c.spans = c.spans[:0]
}

// box adds a table that [Box] has drawn.
func (c *canvas) box(drawn string, header []string) {
	const line = "│"
	titles := true
	for row := range strings.Lines(drawn) {
		cells := strings.Split(row, line)
		if len(cells) != len(header)+2 { // a border, or a cell with a line of its own
			c.WriteString(row)
			continue
		}
		for i, cell := range cells {
			if i > 0 {
				c.WriteString(line)
			}
			switch {
			case i == 0 || i > len(header):
				c.WriteString(cell)
			case titles:
				c.paint(Strong, cell)
			default:
				c.paint(toneOfCell(header[i-1], cell), cell)
			}
		}
		titles = false
	}
}
