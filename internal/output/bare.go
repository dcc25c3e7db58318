package output

import (
	"cmp"
	"fmt"
	"io"
	"slices"
)

// OnlyRows returns the rows of the table of r, and nothing around them.
// An empty cell becomes a dash, which keeps the later cells in their places for awk.
func (r Result) OnlyRows() Result {
	return Result{Simple: func(w io.Writer) {
		header, rows := r.Table()
		header, rows = DefaultColumns(w, header, printableRows(rows), r.WideOnly...)
		f := fit(header, rows, r.Optional, tableRoom(w))
		for _, row := range f.rows {
			for i, cell := range row {
				row[i] = cmp.Or(cell, "-")
			}
		}
		table := Rows{w: w, header: f.header, NoHeader: true}
		_ = table.print(f.rows) // w keeps its first error
	}}
}

// OnlyNames returns one column of the table of r. A row without a name, such as that of a
// member that has not started, shows its first cell.
func (r Result) OnlyNames(title string) Result {
	return Result{Simple: func(w io.Writer) {
		header, rows := r.Table()
		column := max(slices.Index(header, title), 0)
		for _, row := range rows {
			fmt.Fprintln(w, Printable(cmp.Or(row[column], row[0])))
		}
	}}
}
