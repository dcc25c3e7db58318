// Package columns says what a table shows of Kubernetes' objects. The columns of a resource
// are those of kubectl, so that people find what they know.
package columns

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// Column is a column of a table.
type Column struct {
	Title string
	// Wide is true for a column that kubectl shows only with -o wide.
	Wide bool

	path    string   // of the value, such as "status.phase"; without cell
	missing string   // what the cell contains if there is no value
	cell    cell     // computes the text
	needs   []string // the fields that cell reads, without those in Row.Meta
}

// everything in Column.needs stands for all fields.
const everything = "*"

// cell computes the text of a cell.
type cell func(*Row) string

// Row is the object of a row.
type Row struct {
	Name string        // as the table shows it
	Meta *objects.Meta // of the object
	Now  time.Time     // at which ages end

	fields objects.Fields // the part of the object that the columns need
	pod    *podState      // computed once for all columns
	plain  any            // the object for JSONPath, likewise
}

// Table decodes the objects of a resource for its columns.
type Table struct {
	Columns []Column

	decodes bool         // whether the columns need more than the metadata
	part    objects.Part // that they need
	decoder *objects.Decoder
}

// NewTable returns the table of a resource. With wide, it has all columns.
func NewTable(r objects.Resource, wide bool) *Table {
	t := &Table{decoder: objects.NewDecoder()}
	all := ofBuiltIn(r.GroupResource.String())
	if r.Custom {
		all = ofCustom(r)
	}
	var paths []string
	for _, c := range all {
		if c.Wide && !wide {
			continue
		}
		t.Columns = append(t.Columns, c)
		paths = append(paths, c.needs...)
		if c.path != "" {
			paths = append(paths, c.path)
		}
	}
	t.decodes = len(paths) > 0
	if !slices.Contains(paths, everything) {
		t.part = objects.PartOf(paths...)
	}
	return t
}

// Optional returns the titles of the columns that a narrow terminal omits to keep names whole, the least important
// first: details from right to left, and then what shows the state of an object. Names and statuses always stay.
func (t *Table) Optional() (titles []string) {
	for _, c := range slices.Backward(t.Columns) {
		if !slices.Contains([]string{"name", "status", "last seen", "reason", "object", "message"}, c.Title) || c.path == "status.reason" {
			titles = append(titles, c.Title)
		}
	}
	lastToGo := []string{"capacity", "claim", "port(s)", "age", "restarts", "ready"}
	slices.SortStableFunc(titles, func(a, b string) int { return slices.Index(lastToGo, a) - slices.Index(lastToGo, b) })
	return titles
}

// Cells returns the text of each column. Errors are those of [objects.Item.Decode].
func (t *Table) Cells(i *objects.Item, r Row) ([]string, error) {
	if t.decodes {
		o, err := i.DecodePart(t.decoder, t.part)
		if err != nil {
			return nil, err
		}
		o.Mask()
		r.fields = o.Fields
	}
	cells := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		if c.cell != nil {
			cells[i] = c.cell(&r)
		} else {
			cells[i] = textOf(r.fields.Get(strings.Split(c.path, ".")...))
		}
		cells[i] = cmp.Or(cells[i], c.missing)
	}
	return cells, nil
}

// Unread returns the cells of an object whose value cannot be read: its name, and a note in the second column.
func (t *Table) Unread(name, note string) []string {
	cells := slices.Repeat([]string{"-"}, len(t.Columns))
	for i, c := range t.Columns {
		if c.Title == "name" {
			cells[i] = name
		} else if i == 1 {
			cells[i] = note
		}
	}
	return cells
}

const (
	none    = "<none>"
	unset   = "<unset>"
	unknown = "<unknown>"
)

func name() Column { return Column{Title: "name", cell: func(r *Row) string { return r.Name }} }

func age() Column {
	return Column{Title: "age", cell: func(r *Row) string { return r.since(r.Meta.Created) }}
}

// since returns the time that has passed, as kubectl formats it.
func (r *Row) since(t time.Time) string {
	if t.IsZero() {
		return unknown
	}
	return output.Age(r.Now.Sub(t))
}

// sinceAt is since for the time at a path.
func (r *Row) sinceAt(path ...string) string { return r.since(timeAt(r.fields, path...)) }

// textOf returns a value of an object as text, "" for nil.
func textOf(value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case string:
		return value
	case bool, int64, uint64, float64, json.Number:
		return fmt.Sprint(value)
	}
	return "" // a list or an object where text belongs
}

// textAt returns the value at a path as text, "" if there is none.
func textAt(f objects.Fields, path ...string) string { return textOf(f.Get(path...)) }

// numberAt returns the number at a path, 0 if there is none.
func numberAt(f objects.Fields, path ...string) int64 {
	switch n := f.Get(path...).(type) {
	case int64:
		return n
	case json.Number:
		number, _ := n.Int64()
		return number
	}
	return 0
}

// timeAt returns the time at a path, or the zero time.
func timeAt(f objects.Fields, path ...string) time.Time {
	t, _ := time.Parse(time.RFC3339, textAt(f, path...))
	return t
}

// itemsAt returns the objects in the list at a path.
func itemsAt(f objects.Fields, path ...string) []objects.Fields {
	list, _ := f.Get(path...).([]any)
	items := make([]objects.Fields, len(list))
	for i, item := range list {
		items[i], _ = item.(objects.Fields)
	}
	return items
}

// textsAt returns the texts in the list at a path.
func textsAt(f objects.Fields, path ...string) []string {
	list, _ := f.Get(path...).([]any)
	texts := make([]string, len(list))
	for i, item := range list {
		texts[i] = textOf(item)
	}
	return texts
}

// countAt returns the number of entries of the list or map at a path.
func countAt(f objects.Fields, path ...string) int {
	switch value := f.Get(path...).(type) {
	case []any:
		return len(value)
	case objects.Fields:
		return len(value)
	}
	return 0
}

// isTrue reports whether the conditions in the status have this one with the status True.
func (r *Row) isTrue(condition string) bool { return r.conditionStatus(condition) == "True" }

// conditionStatus returns the status of a condition, "" if the object does not have it.
func (r *Row) conditionStatus(condition string) string {
	for _, c := range itemsAt(r.fields, "status", "conditions") {
		if textAt(c, "type") == condition {
			return textAt(c, "status")
		}
	}
	return ""
}
