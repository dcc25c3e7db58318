package output

import (
	"io"
	"slices"
	"strings"
)

// fitted is the part of a table that a terminal has room for.
type fitted struct {
	header  []string
	rows    [][]string
	omitted []string // titles of the columns without room
}

// fit returns the whole table if room is 0. Otherwise it removes optional columns: those
// that are blank, and as many others as necessary, beginning with the first one of the list.
func fit(header []string, rows [][]string, optional []string, room int) fitted {
	f := fitted{header: header, rows: rows}
	if room == 0 || len(rows) == 0 {
		return f
	}
	kept := make([]bool, len(header))
	for i, title := range header {
		value, same := commonValue(rows, i)
		if isRareState(title) && slices.Contains(optional, title) && !slices.ContainsFunc(rows, func(row []string) bool { return row[i] == "true" }) {
			optional = append([]string{title}, optional...)
		}
		kept[i] = !same || value != "" || !slices.Contains(optional, title)
	}
	columns := widths(header, rows)
	if last := len(header) - 1; header[last] == "problem" || header[last] == "error" { // a message wraps, and the columns stay
		columns[last] = min(columns[last], narrowestText)
	}
	f.omitted = makeRoom(header, columns, kept, withoutSpecial(optional, header, rows), func(columns []int) bool { return columnsWidth(columns) <= room })
	f.header, f.rows = onlyKept(header, kept), chosenCells(rows, kept)
	return f
}

// makeRoom removes optional columns from kept until the others fit, the first one of the
// list first, and returns their titles.
func makeRoom(header []string, columns []int, kept []bool, optional []string, fits func(columns []int) bool) (omitted []string) {
	var dropped []int
	for _, title := range optional {
		if i := slices.Index(header, title); i >= 0 && kept[i] && !fits(onlyKept(columns, kept)) {
			kept[i] = false
			dropped = append(dropped, i)
		}
	}
	for _, i := range slices.Backward(dropped) { // a narrow column may fit after all
		kept[i] = true
		if !fits(onlyKept(columns, kept)) {
			kept[i] = false
			omitted = append(omitted, strings.ToLower(header[i]))
		}
	}
	return omitted
}

// stateOnce writes the shared columns whose rows all agree above the table of a terminal, and returns the other columns.
func stateOnce(w io.Writer, header []string, rows [][]string, shared map[string]string) ([]string, [][]string) {
	if tableRoom(w) == 0 || len(rows) == 0 {
		return header, rows
	}
	var facts []string
	kept := make([]bool, len(header))
	for i, title := range header {
		value, same := commonValue(rows, i)
		label := shared[title]
		kept[i] = !same || label == ""
		if !kept[i] && value != "" && value != "-" {
			facts = append(facts, label+" "+value)
		}
	}
	if len(facts) > 0 {
		Remark(w, strings.Join(facts, ", "))
	}
	return onlyKept(header, kept), chosenCells(rows, kept)
}

// isRareState reports whether a column is the least important one unless it is true in some row.
func isRareState(title string) bool {
	return strings.EqualFold(title, "is learner") || strings.EqualFold(title, "downgrade enabled")
}

// isSpecial reports whether a column shows that some row is a learner or a leader, or has an alarm or an error.
// No terminal omits such a column.
func isSpecial(header []string, rows [][]string, column int) bool {
	title := strings.ToLower(header[column])
	return slices.ContainsFunc(rows, func(row []string) bool {
		switch cell := row[column]; title {
		case "is learner", "is leader":
			return cell == "true"
		case "role":
			return cell == "learner" || cell == "leader"
		case "alarm", "error", "errors", "problem":
			return cell != "" && cell != "-"
		}
		return false
	})
}

// withoutSpecial returns the optional columns that a table with these rows can omit.
func withoutSpecial(optional, header []string, rows [][]string) []string {
	return slices.DeleteFunc(slices.Clone(optional), func(title string) bool {
		column := slices.Index(header, title)
		return column >= 0 && isSpecial(header, rows, column)
	})
}

// DefaultColumns removes the columns that a terminal shows only with -o wide.
func DefaultColumns(w io.Writer, header []string, rows [][]string, wideOnly ...string) ([]string, [][]string) {
	if tableRoom(w) == 0 || len(wideOnly) == 0 {
		return header, rows
	}
	kept := make([]bool, len(header))
	for i, title := range header {
		kept[i] = !slices.Contains(wideOnly, title)
	}
	return onlyKept(header, kept), chosenCells(rows, kept)
}

// WithoutRoom returns the optional columns that [Columns] would omit. Tables that belong together can then omit the same ones.
func WithoutRoom(w io.Writer, header []string, rows [][]string, optional ...string) []string {
	return fit(printableRow(header), printableRows(rows), optional, tableRoom(w)).omitted
}

// OmittedFooter names the columns that several tables have omitted, like [Rows.Footer].
func OmittedFooter(w io.Writer, omitted []string) { (&Rows{w: w, omitted: omitted}).Footer("") }

// wideRemark writes a remark about -o wide, unless this [Screen] already has one.
func wideRemark(w io.Writer, text string) {
	if done := screenOf(w).wideRemarked; done == nil || !done.Swap(true) {
		Remark(w, text)
	}
}

// commonValue returns the cell that a column has in every row.
func commonValue(rows [][]string, column int) (value string, same bool) {
	value = rows[0][column]
	return value, !slices.ContainsFunc(rows, func(row []string) bool { return row[column] != value })
}

// onlyKept returns the elements that are kept.
func onlyKept[T any](all []T, kept []bool) []T {
	var some []T
	for i, v := range all {
		if kept[i] {
			some = append(some, v)
		}
	}
	return some
}

// chosenCells returns the columns of rows that are kept.
func chosenCells(rows [][]string, kept []bool) [][]string {
	some := make([][]string, len(rows))
	for i, row := range rows {
		some[i] = onlyKept(row, kept)
	}
	return some
}

// columnsWidth is the width of a table that Columns writes.
func columnsWidth(columns []int) int {
	width := -gap
	for _, c := range columns {
		width += c + gap
	}
	return width
}
