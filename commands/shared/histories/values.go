package histories

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// Limits of a history without -o wide.
const (
	maxFields     = 6   // changed fields of one revision
	maxValueBytes = 120 // of a value
)

// describeChanges returns a text such as "spec.replicas: 3 -> 5" for each changed field.
func describeChanges(changes []objects.FieldChange, wide bool) (all []string) {
	shown := func(value string) string {
		if !wide && len(value) > maxValueBytes {
			return "<" + output.Count(len(value), "byte") + ">"
		}
		return cmp.Or(value, "<none>")
	}
	for i, c := range changes {
		switch {
		case !wide && i == maxFields && len(changes) > maxFields+1:
			return append(all, fmt.Sprintf("and %d more (see -o wide)", len(changes)-i))
		case c.Hidden:
			all = append(all, c.Path+" (values hidden)")
		default:
			all = append(all, c.Path+": "+shown(c.Old)+" -> "+shown(c.New))
		}
	}
	return all
}

// timeline writes the table for a terminal: each change has a line below the row of its revision.
func (v *View) timeline(w io.Writer, width int) {
	const indent, hanging = "    ", "      "
	runs := v.runs()
	title, layout := v.briefTime()
	rows := make([][]string, len(runs))
	for i, e := range runs {
		rows[i] = []string{e.revision(), e.Action, e.TimeCell(layout), e.who()}
		if e.Subresource == "status" { // the paths below show it
			rows[i][3] = cmp.Or(e.Manager, "unknown")
		}
		if e.last > 0 {
			rows[i][1] = output.Count(e.updates, "update")
		}
	}
	var table strings.Builder
	output.Columns(&table, historyHeader(title)[:4], rows)
	lines := strings.Split(table.String(), "\n")
	output.Heading(w, lines[0])
	room := max(width-len(hanging), 20)
	var all []string
	for i, e := range runs {
		all = append(all, lines[i+1])
		for _, text := range append(describeChanges(e.Changes, false), e.remarks()...) {
			all = append(all, strings.Split(indent+strings.Join(wrapChange(output.Printable(text), room), "\n"+hanging), "\n")...)
		}
	}
	output.Lines(w, all)
}

// wrapChange breaks a long change after its path, which keeps the two values together.
func wrapChange(text string, room int) []string {
	if path, values, ok := strings.Cut(text, ": "); ok && len(text) > room {
		return append([]string{path + ":"}, output.Wrap(values, room, room)...)
	}
	return output.Wrap(text, room, room)
}
