package output

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// How many rows a [Rows] prints at once. A terminal waits for more, because they decide which columns it has room for.
const rowsAtOnce, rowsAtOnceOnScreen = 100, 5000

// Rows prints a table while its rows arrive, in constant memory. The first rows set the widths
// of the columns. If a later cell is wider, its column becomes wider from there on.
//
// A terminal makes room in this order: it omits optional columns, breaks the text of the last
// column or moves it below its row, shortens the widest cells, and omits the last columns.
// It keeps every column that shows a learner, a leader, an alarm or an error.
type Rows struct {
	Optional []string // columns that a narrow terminal omits, the least important first
	NoHeader bool     // omits the titles
	// Remarked is the title of a column whose cells can end with a remark in parentheses. A narrow terminal omits these first.
	Remarked string
	// Squeezable lets a narrow terminal put only one space between the columns, if it then has room for all of them.
	Squeezable bool

	shortened bool     // a printed cell is incomplete
	omitted   []string // the titles of the columns without room
	brief     bool     // the remarks of the column with the index remarked are omitted
	remarked  int
	squeezed  int // the number of spaces that each gap has lost

	w       io.Writer
	header  []string
	kept    []bool // the columns that the terminal has room for
	special []bool // the kept columns for which isSpecial is true
	columns []int
	needed  []int // the widths of the longest cells so far
	text    bool  // the last column has text that can be broken
	below   bool  // the cells of the last column have lines of their own
	waiting [][]string
}

// NewRows returns a table with this header.
func NewRows(w io.Writer, header ...string) *Rows { return &Rows{w: w, header: printableRow(header)} }

// Add adds a row. The error is that of the writer.
func (r *Rows) Add(row []string) error {
	r.waiting = append(r.waiting, row)
	if n := len(r.waiting); n < rowsAtOnce || (n < rowsAtOnceOnScreen && roomOf(r.w) > 0) {
		return nil
	}
	return r.Flush()
}

// Flush prints the rows that were added. A table without rows has no header.
func (r *Rows) Flush() error {
	if len(r.waiting) == 0 {
		return nil
	}
	rows := printableRows(r.waiting)
	r.waiting = r.waiting[:0]
	return r.print(rows)
}

// Footer reports what the table has omitted or shortened.
func (r *Rows) Footer(margin string) {
	switch omitted := strings.Join(r.omitted, ", "); {
	case r.NoHeader:
	case r.shortened && omitted != "":
		wideRemark(r.w, margin+"-o wide shows the shortened cells in full, and also: "+omitted)
	case r.shortened:
		wideRemark(r.w, margin+"-o wide shows the shortened cells in full")
	case omitted != "":
		wideRemark(r.w, margin+"-o wide also shows: "+omitted)
	}
}

// print writes printable rows, and the titles before the first ones.
func (r *Rows) print(rows [][]string) error {
	var text canvas
	out, room, first := &sticky{w: r.w}, tableRoom(r.w), r.columns == nil
	if i := slices.Index(r.header, r.Remarked); first && i >= 0 && r.Remarked != "" && room > 0 && columnsWidth(widths(r.header, rows)) > room {
		r.brief, r.remarked = true, i
	}
	r.cutRemarks(rows)
	if first {
		r.squeeze(rows, room)
		r.layOut(rows, room+r.savedWidth())
	}
	rows = chosenCells(rows, r.kept)
	r.widen(rows, room+r.savedWidth())
	if first && !r.NoHeader {
		r.line(&text, nil, upper(r.header), room)
	}
	for i, row := range rows {
		r.line(&text, r.header, row, room)
		if (i+1)%rowsAtOnce == 0 {
			text.flush(out)
		}
	}
	text.flush(out)
	return out.err
}

// cutRemarks removes the remarks that have no room.
func (r *Rows) cutRemarks(rows [][]string) {
	if !r.brief {
		return
	}
	for _, row := range rows {
		row[r.remarked], _, _ = strings.Cut(row[r.remarked], " (")
	}
}

// squeeze narrows the gaps if that makes room for all columns. Titles and cells of several words need the full gap.
func (r *Rows) squeeze(rows [][]string, room int) {
	hasSpace := func(row []string) bool { return strings.Contains(strings.Join(row, ""), " ") }
	excess := columnsWidth(widths(r.header, rows)) - room
	if r.Squeezable && room > 0 && excess > 0 && excess < len(r.header) && !hasSpace(r.header) && !slices.ContainsFunc(rows, hasSpace) {
		r.squeezed = 1
	}
}

// savedWidth is the width that squeeze has saved.
func (r *Rows) savedWidth() int { return r.squeezed * (len(r.header) - 1) }

// layOut selects the columns and their widths from the first rows.
func (r *Rows) layOut(rows [][]string, room int) {
	header, all := r.header, widths(r.header, rows)
	r.kept = slices.Repeat([]bool{true}, len(header))
	if room > 0 {
		optional, beside := withoutSpecial(printableRow(r.Optional), header, rows), slices.Clone(all)
		if last := len(header) - 1; hasText(rows, last) && !slices.Contains(optional, header[last]) {
			beside[last] = -gap // the text can move below its row
		}
		r.omitted = append(r.omitted, makeRoom(header, beside, r.kept, optional, func(columns []int) bool { return columnsWidth(columns) <= room })...)
	}
	special := make([]bool, len(header))
	for i := range header {
		special[i] = room > 0 && isSpecial(header, rows, i)
	}
	for {
		first := slices.Index(r.kept, true)
		last, expendable := first, first
		for i := first + 1; i < len(header); i++ {
			if r.kept[i] {
				last = i
			}
			if r.kept[i] && !special[i] {
				expendable = i
			}
		}
		r.header, r.needed, r.special = onlyKept(header, r.kept), onlyKept(all, r.kept), onlyKept(special, r.kept)
		if r.arrange(rows, last, room) || expendable == first {
			return
		}
		r.kept[expendable], r.omitted = false, slices.Insert(r.omitted, 0, strings.ToLower(header[expendable]))
	}
}

// arrange sets the widths of the kept columns, and reports whether they fit. last is the index of the last one in rows.
func (r *Rows) arrange(rows [][]string, last, room int) bool {
	r.columns, r.text, r.below = slices.Clone(r.needed), false, false
	excess, n := columnsWidth(r.columns)-room, len(r.columns)-1
	if room == 0 || excess <= 0 {
		return true
	}
	r.text = hasText(rows, last) || (n == 1 && r.columns[0] < room/2) // a table of fields and values keeps each value whole
	longestWord := 0
	for _, row := range rows {
		for _, word := range wrapCell(row[last], narrowestText) {
			longestWord = max(longestWord, displaywidth.String(word))
		}
	}
	r.below = r.text && n > 1 && r.columns[n]-excess < max(narrowestText, longestWord)
	if r.below {
		r.columns = r.columns[:n]
	}
	return r.narrow(r.columns, room)
}

// hasText reports whether a column has long cells that can be broken.
func hasText(rows [][]string, column int) bool {
	return slices.ContainsFunc(rows, func(row []string) bool { return len(wrapCell(row[column], narrowestText)) > 1 })
}

// narrow shrinks the text of the last column, and then the widest columns. It reports whether the table fits.
func (r *Rows) narrow(columns []int, room int) bool {
	if last := len(columns) - 1; r.text && !r.below {
		columns[last] = min(columns[last], max(narrowestText, columns[last]+room-columnsWidth(columns)))
	}
	for excess := columnsWidth(columns) - room; excess > 0; {
		widest := -1
		for i, c := range columns {
			least := narrowest
			if wraps := r.text && i == len(r.header)-1; r.special[i] && !wraps {
				least = narrowestText // keeps the name of an alarm whole
			}
			if c > max(least, displaywidth.String(r.header[i])) && (widest < 0 || c > columns[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return false
		}
		columns[widest]--
		excess--
	}
	return true
}

// widen adapts the columns to further rows, unless the terminal has no room for the result.
func (r *Rows) widen(rows [][]string, room int) {
	for i, width := range widths(r.header, rows) {
		r.needed[i] = max(r.needed[i], width)
	}
	if columns := slices.Clone(r.needed[:len(r.columns)]); room == 0 || r.narrow(columns, room) {
		r.columns = columns
	}
}

// Lines writes the printable rows of a table that has its own layout. A terminal shortens those that are too wide.
func Lines(w io.Writer, lines []string) {
	r := Rows{w: w}
	for _, line := range lines {
		if room := tableRoom(w); room > 0 {
			line = r.shorten(line, room)
		}
		fmt.Fprintln(w, line)
	}
	r.Footer("")
}

// shorten is Abridge, and notes for the footer that a cell is incomplete.
func (r *Rows) shorten(text string, width int) string {
	short := Abridge(text, width)
	r.shortened = r.shortened || short != text
	return short
}

// Abridge removes the middle of a text that is too wide, because generated names differ at their end.
func Abridge(text string, width int) string {
	width = max(width, 1)
	if displaywidth.String(text) <= width {
		return text
	}
	if plainLength(text) == len(text) { // the usual case needs no measuring
		return text[:width/2] + "…" + text[len(text)-(width-1)/2:]
	}
	head, tail := displaywidth.TruncateString(text, width/2, "")+"…", []rune(text)
	tail = tail[max(0, len(tail)-width):]
	for len(tail) > 0 && displaywidth.String(head+string(tail)) > width {
		tail = tail[1:]
	}
	return head + string(tail)
}

// line adds a row. Without a header, the row consists of the titles.
func (r *Rows) line(c *canvas, header, row []string, room int) {
	start, last := 0, len(row)-1 // start is where the column of the cell begins
	isHeading := room > 0 && displaywidth.String(row[0]) > r.columns[0] && strings.Join(row[1:], "") == ""
	for i, cell := range row {
		tone := Strong
		if header != nil {
			tone = toneOfCell(header[i], cell)
		}
		switch {
		case isHeading:
			c.paint(tone, r.shorten(cell, room))
			c.WriteByte('\n')
			return
		case i == last && r.below:
			if cell != "" {
				fmt.Fprintf(c, "\n%*s", belowIndent, "")
				c.paint(tone, r.broken(cell, belowIndent, room))
			}
		case i == last && r.text:
			c.paint(tone, r.broken(cell, start, room))
		default:
			if room > 0 {
				cell = r.shorten(cell, r.columns[i])
			}
			c.paint(tone, cell)
			if i < len(r.columns)-1 {
				fmt.Fprintf(c, "%*s", r.columns[i]+gap-r.squeezed-displaywidth.String(cell), "")
			}
			start += r.columns[i] + gap - r.squeezed
		}
	}
	c.WriteByte('\n')
}

// broken returns the lines of a text that begins in the column start. A long word, such as a
// checksum, begins further left on a line of its own, so it stays whole.
func (r *Rows) broken(text string, start, room int) string {
	var all strings.Builder
	for i, line := range wrapCell(text, room-start) {
		line = r.shorten(line, room)
		if indent := min(start, room-displaywidth.String(line)); i > 0 || indent < start {
			fmt.Fprintf(&all, "\n%*s", indent, "")
		}
		all.WriteString(line)
	}
	return all.String()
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
