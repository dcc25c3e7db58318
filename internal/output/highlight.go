package output

import (
	"bytes"
	"io"
	"strings"
)

// Heading writes a line that introduces the lines below it.
func Heading(w io.Writer, text string) { paintLines(w, text+"\n", func(string) Tone { return Strong }) }

// Commands writes lines for a shell, which are never broken. Comments are faint.
func Commands(w io.Writer, text string) {
	paintLines(w, text+"\n", func(line string) Tone {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			return Faint
		}
		return Advised
	})
}

// Patch writes a unified diff in the colours that git uses.
func Patch(w io.Writer, patch string) {
	paintLines(w, patch, func(line string) Tone {
		switch {
		case strings.HasPrefix(line, "+++ "), strings.HasPrefix(line, "--- "), strings.HasPrefix(line, "#"):
			return Strong
		case strings.HasPrefix(line, "@@"):
			return Advised
		case strings.HasPrefix(line, "+"):
			return Good
		case strings.HasPrefix(line, "-"):
			return Bad
		}
		return Neutral
	})
}

// Changes writes lines that begin with what happened to something, such as "removed". A narrow
// terminal breaks them between words.
func Changes(w io.Writer, text string) {
	for line := range strings.Lines(text) {
		change, _, _ := strings.Cut(line, " ")
		if words := strings.TrimSuffix(line, "\n"); roomOf(w) > 0 && len(words) > max(roomOf(w), len(change)) {
			Lead(w, len("changed")+gap, ToneOfChange(change), change, words[len(change):])
			continue
		}
		Paint(w, ToneOfChange(change), change)
		Paint(w, Neutral, line[len(change):])
	}
}

// paintLines ends each colour with its line, because pagers and full screens show single lines.
func paintLines(w io.Writer, text string, toneOf func(line string) Tone) {
	for line := range strings.Lines(text) {
		words := strings.TrimSuffix(line, "\n")
		Paint(w, toneOf(words), words)
		Paint(w, Neutral, line[len(words):])
	}
}

// Document returns a writer for whole lines of JSON or YAML, which colours the names of fields on a terminal. For
// other formats and for pipes it returns w: a program must be able to parse the document, whatever --color says.
func (f Format) Document(w io.Writer) io.Writer {
	if s := screenOf(w); !s.terminal || !s.colors || (f != JSON && f != YAML) {
		return w
	}
	return &document{out: sticky{w: w}, format: f}
}

type document struct {
	out    sticky
	format Format
	line   []byte // not terminated yet
	scalar int    // YAML: lines with at least this indentation continue a value; 0 outside a value
}

func (d *document) Write(p []byte) (int, error) {
	var c canvas
	for part := range bytes.Lines(p) {
		d.line = append(d.line, part...)
		if part[len(part)-1] != '\n' {
			break
		}
		if d.format == JSON {
			c.jsonLine(string(d.line))
		} else {
			d.yamlLine(&c, string(d.line))
		}
		d.line = d.line[:0]
	}
	c.flush(&d.out)
	return len(p), d.out.err
}

func (c *canvas) jsonLine(line string) {
	for {
		begin := strings.IndexByte(line, '"')
		if begin < 0 {
			c.WriteString(line)
			return
		}
		end, tone := begin+quotedLength(line[begin:]), Neutral
		if strings.HasPrefix(line[end:], ":") {
			tone = Advised
		}
		c.WriteString(line[:begin])
		c.paint(tone, line[begin:end])
		line = line[end:]
	}
}

// quotedLength returns the length of the string in quotes with which text begins.
func quotedLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0]:
			return i + 1
		}
	}
	return len(text)
}

func (d *document) yamlLine(c *canvas, line string) {
	rest := strings.TrimLeft(line, " ")
	if rest == "\n" || (d.scalar > 0 && len(line)-len(rest) >= d.scalar) {
		c.WriteString(line)
		return
	}
	for strings.HasPrefix(rest, "- ") {
		rest = rest[len("- "):]
	}
	indent := len(line) - len(rest)
	c.WriteString(line[:indent])
	rest = strings.TrimSuffix(rest, "\n")
	name, value, isField := strings.Cut(rest+" ", ": ")
	d.scalar = 0
	switch {
	case strings.HasPrefix(rest, "#"):
		c.paint(Faint, rest)
	case !isField || (strings.IndexAny(rest, `"'`) == 0 && quotedLength(rest) > len(name)):
		c.WriteString(rest)
		d.scalar = indent
	default:
		c.paint(Advised, name)
		c.WriteString(rest[len(name):])
		value = strings.TrimSpace(value)
		if value != "" && value[0] != '#' {
			d.scalar = indent + 1
		}
	}
	c.WriteByte('\n')
}
