package screen

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// gap is the space between columns.
const gap = 2

// column is one column of a table.
type column struct {
	title string
	right bool // aligned to the right, for numbers
	// rank is the order in which columns are dropped on a narrow screen, the highest first. Columns
	// with rank 0 always stay.
	rank int
	// room is the width that the column needs at least: a narrow screen may cut the rest.
	// 0 means that it needs its whole width.
	room int
	// least is the width that the column has even if its cells are shorter, so that it keeps its place when they change.
	least int
}

// words returns a column of text, which always stays.
func words(title string, room int) column { return column{title: title, room: room} }

// numberColumn returns a column of numbers.
func numberColumn(title string, rank int) column {
	return column{title: title, right: true, rank: rank}
}

// cell is one cell. Numbers are sorted by value, the largest first, and other cells by their text.
type cell struct {
	line
	value float64
	short line // replaces the text of the last column if the screen would cut it
	rest  line // replaces the following cells
}

type table struct {
	columns []column
	rows    []row
	tight   bool // the columns are one space apart
}

// gap returns the space between the columns.
func (t table) gap() int {
	if t.tight {
		return 1
	}
	return gap
}

// row is a row of a table.
type row struct {
	cells    []cell
	key      string // identifies the row when the table is drawn again
	detail   detail
	member   string // as in item
	object   *objects.Rate
	children browse.Query
}

// detail returns what is shown of a row when it is opened.
type detail func(width int) []line

func textCell(s string) cell { return cell{line: text(s)} }

func numberCell(s string, value float64) cell { return cell{line: text(s), value: value} }

func bytesCell(n int64) cell { return numberCell(output.Bytes(n), float64(n)) }

// sorted returns the table in the order of a column. Column 0 means the order in which the rows came.
func (t table) sorted(by int) table {
	if by <= 0 || by > len(t.columns) {
		return t
	}
	t.rows = slices.Clone(t.rows)
	slices.SortStableFunc(t.rows, func(a, b row) int {
		x, y := a.cells[by-1], b.cells[by-1]
		return cmp.Or(cmp.Compare(y.value, x.value), strings.Compare(x.plain(), y.plain()))
	})
	return t
}

// matching returns the table with the rows that contain the text.
func (t table) matching(filter string) table {
	if filter == "" {
		return t
	}
	f := browse.NewFilter(filter)
	t.rows = slices.DeleteFunc(slices.Clone(t.rows), func(r row) bool {
		texts := make([]string, len(r.cells))
		for i, c := range r.cells {
			texts[i] = c.plain()
		}
		return !f.Selects(append(texts, r.member)...) // a cell may show only a part of that name
	})
	return t
}

func (t table) widths() []int {
	all := make([]int, len(t.columns))
	for i, c := range t.columns {
		all[i] = max(c.least, text(c.title).width())
		for _, r := range t.rows {
			all[i] = max(all[i], r.cells[i].width())
		}
	}
	return all
}

// width returns how wide the screen must be for the table.
func (t table) width() int {
	n := -t.gap()
	for i, w := range t.widths() {
		if room := t.columns[i].room; room > 0 {
			w = min(w, room)
		}
		n += w + t.gap()
	}
	return n
}

// narrowed returns the table without the columns for which the screen has no room.
func (t table) narrowed(width int) table {
	for t.width() > width {
		drop, rank := -1, 0
		for i, c := range t.columns {
			if c.rank > rank {
				drop, rank = i, c.rank
			}
		}
		if drop < 0 {
			return t
		}
		t.columns = slices.Delete(slices.Clone(t.columns), drop, drop+1)
		t.rows = slices.Clone(t.rows)
		for i := range t.rows {
			t.rows[i].cells = slices.Delete(slices.Clone(t.rows[i].cells), drop, drop+1)
		}
	}
	return t
}

// draw returns the header and the rows.
func (t table) draw(width int) (header line, items []item) {
	t = t.narrowed(width)
	widths := t.widths()
	flexible, wanted := t.columns[:max(0, len(t.columns)-1)], 0 // the edge of the screen cuts the last one
	for i, c := range flexible {
		if c.room > 0 {
			wanted += max(0, widths[i]-c.room)
		}
	}
	t.tight = wanted > max(0, width-t.width()) // whole names matter more than space
	spare := max(0, width-t.width())
	for i, c := range slices.Backward(flexible) {
		if c.room > 0 {
			widths[i] = min(widths[i], c.room+spare)
			spare -= max(0, widths[i]-c.room)
		}
	}
	titles := make([]cell, len(t.columns))
	for i, c := range t.columns {
		titles[i].line = line{styled(c.title, strong)}
	}
	for _, r := range t.rows {
		items = append(items, item{key: r.key, lines: []line{t.join(r.cells, widths, width)}, detail: r.detail, member: r.member, object: r.object, children: r.children})
	}
	return t.join(titles, widths, width), items
}

// join returns the line of a row.
func (t table) join(cells []cell, widths []int, width int) (l line) {
	for i, c := range cells {
		if i > 0 {
			l = append(l, piece{text: strings.Repeat(" ", t.gap())})
		}
		if c.short != nil && l.width()+c.width() > width {
			c.line = c.short
		}
		if c.rest != nil {
			return slices.Concat(l, c.line, c.rest).cut(width)
		}
		if c.width() > widths[i] {
			c.line = line{{output.Abridge(c.plain(), widths[i]), c.line[0].look}}
		}
		l = append(l, c.pad(widths[i], t.columns[i].right)...)
	}
	return l.cut(width)
}

// all returns every cell of a row below each other, with the titles of the columns.
func (t table) all(cells []cell, width int) (lines []line) {
	label := 0
	for _, c := range t.columns {
		label = max(label, len(c.title)+gap)
	}
	for i, c := range cells {
		lines = append(lines, linesBeside(line{{padded(t.columns[i].title, label), faint}}, c.plain(), width)...)
	}
	return lines
}

// padded fills a title up to a width.
func padded(title string, width int) string {
	return title + strings.Repeat(" ", max(0, width-len(title)))
}

// peaks returns a series in so many values, the newest at the end. If the series is longer, each value
// is the largest of several. Missing values are NaN.
func peaks(series []float64, width int) []float64 {
	all, n := slices.Repeat([]float64{math.NaN()}, max(0, width)), min(len(series), width)
	for i := range n {
		top := &all[width-n+i]
		for _, v := range series[i*len(series)/n : (i+1)*len(series)/n] {
			if math.IsNaN(*top) || v > *top {
				*top = v
			}
		}
	}
	return all
}

// spark draws a series as bars, the newest at the right end.
func spark(series []float64, width int, limit float64, bars []rune) string {
	var b strings.Builder
	for _, top := range peaks(series, width) {
		if math.IsNaN(top) {
			b.WriteByte(' ')
			continue
		}
		b.WriteRune(bars[min(len(bars)-1, int(barHeight(top/limit)*float64(len(bars))))])
	}
	return b.String()
}

// barHeight returns a height from 0 to 1 for a multiple of the warning limit. The scale is fixed, so
// a spike does not flatten other bars: it is linear up to the limit, and logarithmic above it.
func barHeight(multiple float64) float64 {
	const atLimit, aboveLimit, perDoubling = 0.5, 0.625, 0.0625
	if multiple <= 1 {
		return multiple * atLimit
	}
	return min(1, aboveLimit+perDoubling*math.Log2(multiple))
}
