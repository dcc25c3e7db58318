package output

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// rowsAtOnce is how many rows a [Rows] prints at once.
const rowsAtOnce = 100

// Rows prints a table like [Columns], but while its rows arrive, in constant memory.
// The first rows set the widths of the columns. If a later cell is wider, its column
// becomes wider from there on, or, on a terminal, the rest of the row gets a line of
// its own. A terminal without room for the last column shows its cells below the rows.
type Rows struct {
	Optional []string // columns that a narrow terminal omits, the least important first
	NoHeader bool     // omits the titles

	w       io.Writer
	header  []string
	kept    []bool // the columns that the terminal has room for
	columns []int
	below   bool // the cells of the last column have lines of their own
	blocks  bool // the terminal is too narrow for columns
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
		if first && !r.NoHeader {
			text.line(r.columns, nil, upper(r.header[:len(r.columns)]))
		}
		if room == 0 {
			for i, width := range widths(r.header, rows) {
				r.columns[i] = max(r.columns[i], width)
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
		makeRoom(r.header, columns, r.kept, printableRow(r.Optional), func(columns []int) bool { return columnsWidth(columns) <= room })
	}
	r.header, r.columns = chosen(r.header, r.kept), chosen(columns, r.kept)
	last := len(r.columns) - 1
	if room > 0 && !narrow(r.columns, r.header, room, narrowestText) {
		r.below = last > 1 && room >= belowIndent+narrowestText && narrow(r.columns[:last], r.header[:last], room, narrowestText)
		r.blocks = !r.below
	}
	if r.below {
		r.columns, last = r.columns[:last], last-1
	}
	if !r.blocks { // later cells may be longer
		r.columns[last] += max(0, room-columnsWidth(r.columns))
	}
}

// line adds a row, and below it the cell of a column without room.
func (r *Rows) line(text *canvas, row []string, room int) {
	last := len(row) - 1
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
