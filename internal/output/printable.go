package output

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode/utf16"
	"unicode/utf8"
)

// Printable returns text from outside as one line that is safe to print on a terminal:
// control characters, line breaks, characters that reorder text and
// bytes that are not UTF-8 are replaced by escapes such as \x1b and \u202e.
func Printable(text string) string {
	if plainLength(text) == len(text) {
		return text
	}
	return string(appendPrintable(make([]byte, 0, len(text)), text, ""))
}

// plainLength returns how many bytes at the beginning of text are printable ASCII. Each of them is one column wide.
func plainLength(text string) int {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return i
		}
	}
	return len(text)
}

// PrintableLines is Printable for text of several lines: line feeds and tabs stay.
func PrintableLines(text string) string { return string(appendPrintable(nil, text, "\n\t")) }

// appendPrintable appends the printable form of text. It does not escape the control
// characters in keep. Characters beyond ASCII get JSON's escapes, so that JSON stays
// valid.
func appendPrintable(b []byte, text, keep string) []byte {
	for i := 0; i < len(text); {
		if n := plainLength(text[i:]); n > 0 {
			b, i = append(b, text[i:i+n]...), i+n
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			b = fmt.Appendf(b, `\x%02x`, text[i])
		case strconv.IsGraphic(r), strings.ContainsRune(keep, r):
			b = append(b, text[i:i+size]...)
		case r == '\n':
			b = append(b, `\n`...)
		case r == '\t':
			b = append(b, `\t`...)
		case r < utf8.RuneSelf:
			b = fmt.Appendf(b, `\x%02x`, r)
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				b = fmt.Appendf(b, `\u%04x`, unit)
			}
		}
		i += size
	}
	return b
}

// Guard returns a writer that makes text printable, except line feeds and tabs. The
// program's own control sequences, such as colours, must use [Raw]. Guard is safe for
// concurrent use.
func Guard(w io.Writer) io.Writer { return &guard{w: w} }

type guard struct {
	w    io.Writer
	mu   sync.Mutex
	tail []byte // the beginning of a character whose other bytes are still to come
	buf  []byte
}

func (g *guard) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	text := string(append(g.tail, p...))
	end := len(text) - incompleteRuneLength(text)
	g.tail = []byte(text[end:])
	g.buf = appendPrintable(g.buf[:0], text[:end], "\n\t")
	if _, err := g.w.Write(g.buf); err != nil {
		return 0, err
	}
	return len(p), nil
}

// end writes the bytes of an incomplete last character.
func (g *guard) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, _ = g.w.Write(appendPrintable(nil, string(g.tail), ""))
	g.tail = nil
}

// incompleteRuneLength returns how many bytes at the end of text may be the beginning of a
// character.
func incompleteRuneLength(text string) int {
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		last := text[len(text)-n:]
		if utf8.RuneStart(last[0]) {
			if utf8.FullRuneInString(last) {
				return 0
			}
			return n
		}
	}
	return 0
}

// Raw writes the program's own control sequences, bypassing a [Guard].
func Raw(w io.Writer, sequence string) {
	_, _ = io.WriteString(Unguarded(w), sequence)
}

// Unguarded returns the writer behind a guard, for what is not text for a
// person: a child process, or an escape sequence of our own.
func Unguarded(w io.Writer) io.Writer {
	for {
		switch outer := w.(type) {
		case *guard:
			w = outer.w
		case *sticky:
			w = outer.w
		case screen:
			w = outer.Writer
		default:
			return w
		}
	}
}

// ForPeople returns r with printable text in all forms for people, because names of
// members, keys and messages come from outside. An exact result stays unchanged.
func (r Result) ForPeople() Result {
	if r.Exact {
		return r
	}
	r.Simple, r.After = guarded(r.Simple), guarded(r.After)
	r.Table = printableTable(r.Table)
	return r
}

// printableTable returns a table whose cells are made printable.
func printableTable(table func() ([]string, [][]string)) func() ([]string, [][]string) {
	if table == nil {
		return nil
	}
	return func() ([]string, [][]string) {
		header, rows := table()
		return printableRow(header), printableRows(rows)
	}
}

// guarded returns a form whose text is made printable.
func guarded(form func(io.Writer)) func(io.Writer) {
	if form == nil {
		return nil
	}
	return func(w io.Writer) {
		g := &guard{w: w}
		form(withGuard(w, g))
		g.end()
	}
}

func printableRows(rows [][]string) [][]string {
	printable := make([][]string, len(rows))
	for i, row := range rows {
		printable[i] = printableRow(row)
	}
	return printable
}

// printableRow returns a row, or a header, whose cells are printable. In a header, the names of
// some columns come from the definitions of custom resources.
func printableRow(row []string) []string {
	printable := make([]string, len(row))
	for i, cell := range row {
		printable[i] = Printable(cell)
	}
	return printable
}
