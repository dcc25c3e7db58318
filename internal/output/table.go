package output

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/clipperhouse/displaywidth"
	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/pkg/twwidth"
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

// Most cells of a large table differ, so tablewriter's cache of their widths costs a quarter of its time.
func init() { twwidth.SetCacheCapacity(0) } //nolint:gochecknoinits // it cannot be changed while a table is drawn

// Box draws a table as upstream's etcdctl does: box characters, right-aligned,
// upper-case headers, nothing wrapped.
func Box(w io.Writer, header []string, rows [][]string) error {
	cfg := tablewriter.NewConfigBuilder().WithRowAlignment(tw.AlignRight)
	if strings.ContainsAny(strings.Join(header, ""), "0123456789") { // tablewriter would write P99 as "P 99"
		header = upper(header)
		cfg = cfg.WithHeaderAutoFormat(tw.Off)
	}
	var drawn bytes.Buffer
	table := tablewriter.NewTable(&drawn, tablewriter.WithConfig(cfg.Build()))
	table.Header(header)
	if err := table.Bulk(rows); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	if err := table.Render(); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	if !screenOf(w).colors {
		_, _ = w.Write(drawn.Bytes()) // views ignore the errors of their writer
		return nil
	}
	var c canvas
	c.box(drawn.String(), header)
	c.flush(w)
	return nil
}

// Columns writes a table as plain columns, for people and for line-based tools
// alike. Cells are made [Printable], and states are coloured. A [Screen] shows
// optional columns, the least important first, only if it has room for them.
// [Rows] describes how the rest is made to fit.
func Columns(w io.Writer, header []string, rows [][]string, optional ...string) {
	f := fit(printableRow(header), printableRows(rows), optional, tableRoom(w))
	table := Rows{w: w, header: f.header, omitted: f.omitted}
	_ = table.print(f.rows) // views ignore the errors of their writer
	table.Footer("")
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

// wrapCell breaks a cell between its words. A word that is still too wide breaks after a comma, as in a list of labels,
// or before the key of a field, as in metadata.labels[app].
func wrapCell(cell string, width int) (lines []string) {
	for _, line := range Wrap(cell, width, width) {
		for displaywidth.String(line) > width {
			end := strings.LastIndexByte(displaywidth.TruncateString(line, width, ""), ',') + 1
			if end == 0 {
				end = strings.IndexByte(line, ',') + 1
			}
			if end == 0 && !strings.Contains(line, "://") {
				end = strings.IndexByte(line, '[')
			}
			if end <= 0 || end == len(line) {
				break
			}
			lines, line = append(lines, line[:end]), line[end:]
		}
		lines = append(lines, line)
	}
	return lines
}
