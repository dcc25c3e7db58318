package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/clipperhouse/displaywidth"
	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/tw"
)

const (
	gap           = 2  // between columns
	narrowest     = 12 // minimum width of a column
	narrowestText = 24 // minimum width of the last column, whose cells are broken between words
)

// tableRoom returns the columns that a table on w may have, 0 for any number.
func tableRoom(w io.Writer) int {
	if s := screenOf(w); !s.allColumns {
		return s.columns
	}
	return 0
}

// Box draws a table as upstream's etcdctl does: box characters, right-aligned,
// upper-case headers, nothing wrapped.
func Box(w io.Writer, header []string, rows [][]string) error {
	cfg := tablewriter.NewConfigBuilder().WithRowAlignment(tw.AlignRight)
	if strings.ContainsAny(strings.Join(header, ""), "0123456789") { // tablewriter would write P99 as "P 99"
		header = upper(header)
		cfg = cfg.WithHeaderAutoFormat(tw.Off)
	}
	var drawn strings.Builder
	table := tablewriter.NewTable(&drawn, tablewriter.WithConfig(cfg.Build()))
	table.Header(header)
	if err := table.Bulk(rows); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	if err := table.Render(); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	var c canvas
	c.box(drawn.String(), header)
	c.flush(w)
	return nil
}

// Columns writes a table as plain columns, for people and for line-based tools
// alike. Cells are made [Printable], and states are coloured. A [Screen] shows
// optional columns, the least important first, only if it has room for them, and
// a cluster or backup that all rows share once above the table. Of the rest, one wide
// column is narrowed, whose longer cells get a line of their own; where that is not
// enough, each row becomes a block of "name: value" lines. A table of names and values
// is left as it is: blocks would not read better.
func Columns(w io.Writer, header []string, rows [][]string, optional ...string) {
	header, rows = printableRow(header), printableRows(rows)
	room := tableRoom(w)
	fitted := fit(header, rows, optional, room)
	columns := widths(fitted.header, fitted.rows)
	if room > 0 && len(fitted.header) > 2 && len(rows) > 0 && !narrow(columns, fitted.header, room) {
		var c canvas
		c.blocks(header, rows)
		c.flush(w)
		return
	}
	fitted.above(w)
	var c canvas
	c.line(columns, nil, upper(fitted.header))
	for _, row := range fitted.rows {
		c.line(columns, fitted.header, row)
		c.flush(w)
	}
	c.flush(w)
	fitted.below(w)
}

func widths(header []string, rows [][]string) []int {
	columns := make([]int, len(header))
	for _, row := range append([][]string{header}, rows...) {
		for i, cell := range row {
			columns[i] = max(columns[i], displaywidth.String(cell))
		}
	}
	return columns
}

// narrow shrinks the last column, but not below narrowestText, or the widest one until the table
// fits the room. It reports whether the table fits.
func narrow(columns []int, header []string, room int) bool {
	excess := columnsWidth(columns) - room
	if excess <= 0 {
		return true
	}
	last, widest := len(columns)-1, 0
	for i, c := range columns {
		if i < last && c > columns[widest] {
			widest = i
		}
	}
	if columns[last]-excess >= narrowestText {
		columns[last] -= excess
		return true
	}
	left := columns[widest] - excess
	if left < max(narrowest, displaywidth.String(header[widest])) {
		return false
	}
	columns[widest] = left
	return true
}

// wrapCell breaks a cell between its words. The path of a field that is still too wide breaks before its key, as in
// metadata.labels[app].
func wrapCell(cell string, width int) (lines []string) {
	for _, line := range Wrap(cell, width, width) {
		if i := strings.IndexByte(line, '['); i > 0 && !strings.Contains(line, "://") && displaywidth.String(line) > width {
			lines, line = append(lines, line[:i]), line[i:]
		}
		lines = append(lines, line)
	}
	return lines
}

// line adds a row to c. Without a header, the row consists of the titles. What
// follows a cell that is wider than its column begins on the next line, in its place.
// The last cell is broken between its words if its column is narrower.
func (c *canvas) line(columns []int, header, row []string) {
	start := 0 // where the cell's column begins
	for i, cell := range row {
		tone := Strong
		if i < len(header) {
			tone = toneOfCell(header[i], cell)
		}
		if i == len(columns)-1 {
			cell = strings.Join(wrapCell(cell, columns[i]), "\n"+strings.Repeat(" ", start))
		}
		c.paint(tone, cell)
		if i == len(row)-1 {
			break
		}
		free := columns[i] - displaywidth.String(cell)
		if free < 0 && strings.Join(row[i+1:], "") == "" {
			break // a heading
		}
		start += columns[i] + gap
		if free >= 0 {
			fmt.Fprintf(c, "%*s", free+gap, "")
		} else {
			fmt.Fprintf(c, "\n%*s", start, "")
		}
	}
	c.WriteByte('\n')
}

// blocks adds a row's cells one below the other. A row that has only its
// first cell is a heading.
func (c *canvas) blocks(header []string, rows [][]string) {
	label := 0
	for _, row := range rows {
		for j, cell := range row[1:] {
			if cell != "" {
				label = max(label, displaywidth.String(header[j+1])+len(":"))
			}
		}
	}
	label = max(label, displaywidth.String(header[0])+len(":"))
	for i, row := range rows {
		if i > 0 {
			fmt.Fprintln(c)
		}
		if strings.Join(row[1:], "") == "" {
			c.paint(Strong, row[0])
			fmt.Fprintln(c)
			continue
		}
		for j, cell := range row {
			if cell != "" {
				fmt.Fprintf(c, "%-*s ", label, strings.ToLower(header[j])+":")
				c.paint(toneOfCell(header[j], cell), cell)
				fmt.Fprintln(c)
			}
		}
	}
}
