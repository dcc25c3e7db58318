package top

import (
	"fmt"
	"slices"
	"strings"
)

// tabs names the panels with their keys. A narrow screen has less space between them, or only the
// name of the chosen one.
func (v View) tabs(width int) (l line) {
	for _, form := range []struct {
		margin string
		named  bool
	}{{" ", true}, {"", true}, {"", false}} {
		l = nil
		for p := range panels {
			name := fmt.Sprint(int(p) + 1)
			if form.named || p == v.Panel {
				name += " " + p.title()
			}
			if p == v.Panel {
				l = append(l, piece{"[" + name + "]", chosen})
			} else {
				l = append(l, piece{form.margin + name + form.margin, plain})
			}
			if form.margin == "" {
				l = append(l, piece{text: " "})
			}
		}
		if text(strings.TrimRight(l.plain(), " ")).width() <= width {
			break
		}
	}
	return l
}

// choices shows what the user has chosen for the list below, if anything.
func (v View) choices() []line {
	if v.jumping {
		return []line{{styled("resource: "+v.filter+"_", strong), piece{"   such as pods, deploy or cm; Enter opens it", faint}}}
	}
	if v.typing {
		return []line{{styled("filter: "+v.filter+"_", strong), piece{"   Enter keeps it, Esc clears it", faint}}}
	}
	var parts []string
	if v.members > 0 {
		parts = append(parts, "members sorted by "+memberColumns()[v.members-1].title)
	}
	if by := v.sorted[v.Panel]; by > 0 && by <= len(v.panelColumns()) {
		parts = append(parts, "sorted by "+v.panelColumns()[by-1].title)
	}
	if v.filter != "" {
		parts = append(parts, "filter: "+v.filter)
	}
	if parts == nil {
		return nil
	}
	return []line{{styled(strings.Join(parts, "   "), strong), piece{"   Esc resets", faint}}}
}

// footer shows the keys for which there is room.
func (v View) footer(width int) line {
	keys := []string{"q quit", "? help", "Enter open", "a actions", "/ filter", ": resource", "s sort", "space pause", "c context", "up/down select"}
	switch {
	case v.scope != nil:
		keys = slices.Insert(keys, 2, "Esc back", "d describe")
	case v.Panel == Writers:
		keys = slices.Insert(keys, 3, "g group")
	}
	if v.showsPage() {
		keys = []string{"q quit", "Esc back", "up/down scroll"}
	}
	switch {
	case v.help:
	case v.acting:
		keys = []string{"q quit", "Esc back", "up/down select", "y copy", "Enter quit and print"}
	case v.object != nil:
		keys = append(keys, "d describe or YAML", "a actions")
	case v.showsPage():
		keys = append(keys, "a actions")
	}
	if v.menu != nil {
		keys = []string{"q quit", "Esc back", "Enter switch", "up/down select"}
	}
	var l line
	if v.Paused {
		l = line{{"PAUSED", chosen}, {text: "   "}}
	}
	for i, key := range keys {
		if i > 0 {
			key = "  " + key
		}
		if next := append(l[:len(l):len(l)], piece{key, faint}); next.width() <= width {
			l = next
		}
	}
	return l
}

func helpLines() (all []line) {
	for _, row := range [][2]string{
		{"1 to 7", "select a panel; Tab and the arrow keys select the next one"},
		{"up, down", "select a member or a row; also j, k, Page Up, Page Down, Home, End"},
		{"Enter", "open the selected row: its details, objects or changes; Esc goes back"},
		{":, d", "go to a resource, such as :pods or :deploy; describe the object"},
		{"a", "list commands for the row: defragment, move the leader, describe, ..."},
		{"y, Enter", "in that list: copy the command, or quit and print it"},
		{"space", "pause all panels, or continue"},
		{"s, S", "sort the list of the selected row by the next or the previous column"},
		{"/", "show only rows that contain a text; Esc resets the filter and order"},
		{"g", "group writers by resource, namespace, field manager or object"},
		{"c", "switch to another context of the configuration file"},
		{"q, Ctrl-C", "quit"},
	} {
		all = append(all, line{{fmt.Sprintf("%-10s", row[0]), strong}, {row[1], plain}})
	}
	return append(all, nil,
		text("Rates and p99 values are those since the last update; dimmed ones are older."),
		text("A yellow p99 is above its limit. It becomes a problem if enough writes are slow."),
		text("The requests with which top measures the members are not counted."),
		text("Bars show the last 10 minutes, the newest at the right."),
		text("Half a bar is 10 ms for fsync and 25 ms for commit; a full one is 16 times that."))
}
