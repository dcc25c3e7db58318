package output

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// rowsAtOnce is how many rows a [Rows] prints at once.
const rowsAtOnce = 100

// Rows prints a table like [Columns], but while its rows arrive, in constant memory.
// The first rows set the widths of the columns. If a later cell is wider, its column
// becomes wider from there on. A terminal shortens the cells of the widest column to make room.
// A terminal without room for the last column shows its cells below the rows.
type Rows struct {
	Optional []string // columns that a narrow terminal omits, the least important first
	NoHeader bool     // omits the titles

	Shortened bool     // a printed cell is incomplete
	Omitted   []string // the titles of the columns without room

	w       io.Writer
	header  []string
	kept    []bool // the columns that the terminal has room for
	columns []int
	needed  []int // the widths of the longest cells so far
	below   bool  // the cells of the last column have lines of their own
	blocks  bool  // the terminal is too narrow for columns
	waiting [][]string
}

// NewRows returns a table with this header.
func NewRows(w io.Writer, header ...string) *Rows { return &Rows{w: w, header: printableRow(header)} }

// Add adds a row. The error is that of the writer.
func (r *Rows) Add(row []string) error {
	if r.waiting = append(r.waiting, row); len(r.waiting) < rowsAtOnce {
		return nil
	}
	return r.Flush()
}

// Flush prints the rows that were added. A table without rows has no header.
func (r *Rows) Flush() error {
	if len(r.waiting) == 0 {
		return nil
	}
	var text canvas
	rows, room, first := printableRows(r.waiting), tableRoom(r.w), r.columns == nil
	r.waiting = r.waiting[:0]
	if first {
		r.layOut(rows, room)
	}
	rows = chosenCells(rows, r.kept)
	switch {
	case r.blocks:
		if !first {
			fmt.Fprintln(&text)
		}
		text.blocks(r.header, rows)
	default:
		r.widen(rows, room)
		if first && !r.NoHeader {
			text.line(r.columns, nil, upper(r.header[:len(r.columns)]))
			if r.below {
				fmt.Fprintf(&text, "%*s%s\n", belowIndent, "", strings.ToUpper(r.header[len(r.columns)]))
			}
		}
		for _, row := range rows {
			r.line(&text, row, room)
		}
	}
	out := &sticky{w: r.w}
	text.flush(out)
	return out.err
}

// layOut selects the columns and their widths from the first rows.
func (r *Rows) layOut(rows [][]string, room int) {
	r.kept = slices.Repeat([]bool{true}, len(r.header))
	columns := widths(r.header, rows)
	if room > 0 {
		r.Omitted = makeRoom(r.header, columns, r.kept, printableRow(r.Optional), func(columns []int) bool { return columnsWidth(columns) <= room })
	}
	r.header, r.columns = onlyKept(r.header, r.kept), onlyKept(columns, r.kept)
	r.needed = slices.Clone(r.columns)
	last := len(r.columns) - 1
	if room > 0 && !narrow(r.columns, r.header, room) {
		r.below = last > 1 && room >= belowIndent+narrowestText && narrow(r.columns[:last], r.header[:last], room)
		r.blocks = !r.below
	}
	for _, row := range chosenCells(rows, r.kept) { // a long word would run over the edge
		for word := range strings.FieldsSeq(row[last]) {
			r.below = r.below || last > 1 && displaywidth.String(word) > r.columns[last]
		}
	}
	if r.below {
		r.columns = r.columns[:last]
	}
}

// widen adapts the columns to further rows, unless the terminal has no room for the result.
func (r *Rows) widen(rows [][]string, room int) {
	for i, width := range widths(r.header, rows) {
		r.needed[i] = max(r.needed[i], width)
	}
	if columns := slices.Clone(r.needed[:len(r.columns)]); room == 0 || narrow(columns, r.header, room) {
		r.columns = columns
	}
}

// shorten removes the middle of a text, because generated names differ at their end.
func shorten(text string, width int) string {
	head, tail := displaywidth.TruncateString(text, width/2, "")+"…", []rune(text)
	tail = tail[max(0, len(tail)-width):]
	for displaywidth.String(head+string(tail)) > width {
		tail = tail[1:]
	}
	return head + string(tail)
}

// line adds a row, and below it the cell of a column without room.
func (r *Rows) line(text *canvas, row []string, room int) {
	last := len(row) - 1
	for i, width := range r.columns[:len(r.columns)-1] {
		if width >= narrowest && displaywidth.String(row[i]) > width {
			row[i], r.Shortened = shorten(row[i], width), true
		}
	}
	if !r.below {
		text.line(r.columns, r.header, row)
		return
	}
	text.line(r.columns, r.header, row[:last])
	for _, line := range Wrap(row[last], room-belowIndent, room-belowIndent) {
		fmt.Fprintf(text, "%*s%s\n", belowIndent, "", line)
	}
}

// belowIndent is the indentation of cells below their row.
const belowIndent = 4

func upper(header []string) []string {
	all := make([]string, len(header))
	for i, name := range header {
		all[i] = strings.ToUpper(name)
	}
	return all
}
