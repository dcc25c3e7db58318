package top

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// Data is what was measured. A part that is nil has not been measured yet.
type Data struct {
	Endpoints string // that the caller named
	Context   string // of the configuration file, "" without one
	Tick      *live.Tick
	Last      *live.Tick    // the last one in which a member answered
	Silence   time.Duration // since the last measurement, if the next one is late
	Writers   *objects.Rates
	List      *browse.List
	Object    *Object
	Leases    *live.LeaseList
	Failed    [panels]error // why a panel has no new data
	// Repository is the default repository of the cluster, "" without one.
	Repository string
	// NextStep adds the connection flags to the commands of a text. It may be nil.
	NextStep func(string) string
}

// Screen is what the terminal can show.
type Screen struct {
	Columns, Rows int
	Colour        bool
	ASCII         bool // no other characters for bars
}

func (s Screen) bars() []rune {
	if s.ASCII {
		return []rune("_.-=+*%#")
	}
	return []rune("▁▂▃▄▅▆▇█")
}

// rule returns the line between the members and the panel.
func (s Screen) rule() line {
	stroke := "─"
	if s.ASCII {
		stroke = "-"
	}
	return line{{strings.Repeat(stroke, s.Columns), faint}}
}

// item is a part of a list that can be selected if it has a key.
type item struct {
	key    string
	lines  []line
	detail detail
	member string        // the label of the member that the item is about, if any
	next   string        // the next step of a problem
	object *objects.Rate // that Enter opens, if any
}

// Draw returns the lines of the screen, exactly as many as it has rows. A line that is longer than
// the screen is wide also fills the next ones. The view comes back with its scrolling and its
// selected row limited to what there is.
func Draw(d Data, v View, s Screen) ([]string, View) {
	head, members := d.members(v, s)
	summary := head[:max(0, len(head)-1)] // without the titles of the members
	if isLong := v.Panel == Objects || v.object != nil || v.help; isLong && d.Tick != nil && s.Rows < tallScreen {
		summary = summary[:1] // the headline
	}
	if v.Panel == Objects { // its lists are long
		head, members = summary, nil
	}
	if len(summary) == 1 && d.Tick != nil {
		summary = []line{summary[0], s.rule()}
	}
	v.columns = d.listColumns(v)
	body := d.panel(v, s.Columns)
	v, selected := v.selectAmong(members, body.items)
	if name, ok := strings.CutPrefix(selected.key, groupKey); ok && v.opened {
		return Draw(d, v.entered(name), s)
	}
	if head = slices.Concat(head, v.listed(members, s.Columns)); d.Tick != nil {
		head = append(head, s.rule())
	}
	var rows []line
	followed, key := []item(nil), "" // the list whose selected item stays visible
	switch {
	case v.menu != nil:
		return s.fill(slices.Concat(summary, v.menu.lines(s.Columns, s.Rows-len(summary)-1)), v.footer(s.Columns)), v
	case v.help:
		head, rows = summary, helpLines(s.Columns)
	case v.acting:
		head, followed, v = d.actionPage(selected, v, s.Columns)
		key = v.offer.command
		head, rows = slices.Concat(summary, head), View{cursor: cursor{key: key}}.listed(followed, s.Columns)
	case v.object != nil:
		head, rows = summary, d.objectLines(v, s.Columns)
	case v.opened:
		head, rows = summary, selected.detail(s.Columns)
	default:
		head = slices.Concat(head, []line{v.tabs(s.Columns)}, v.choices(), body.fixed)
		rows, followed, key = v.listed(body.items, s.Columns), body.items, v.cursor.key
		if v.Panel == Problems && v.filter == "" && selected.key != "" {
			rows = append(rows, d.overview(selected, s, s.Rows-1-len(head)-len(rows))...)
		}
	}
	all := max(0, s.Rows-len(head)-1)
	room := all
	if len(rows) > all { // the last line says how many are missing
		room = max(0, all-1)
	}
	if followed != nil {
		if v.acting { // the conditions above a command stay visible as long as possible
			v.offset = 0
		}
		v.offset = follow(followed, key, v.offset, room)
	} else {
		rows, v = v.searchIn(rows, room, s.Columns)
	}
	v.offset = min(v.offset, max(0, len(rows)-room))
	shown := clip(rows[v.offset:], room, s.Columns)
	if room < all {
		shown = append(slices.Clip(shown), position(v.offset, room, len(rows)))
	}
	return s.fill(slices.Concat(head, shown), v.footer(s.Columns)), v
}

// position says which lines of a long list or page are shown.
func position(offset, shown, all int) line {
	words := fmt.Sprintf("%d-%d of %d", offset+1, offset+shown, all)
	if below := all - offset - shown; below > 0 {
		words += "; " + output.Count(below, "more line")
	}
	return line{{words, faint}}
}

// selectAmong moves the cursor, and returns the selected item. An object stays selected while its page is open.
func (v View) selectAmong(members, rows []item) (_ View, selected item) {
	if v.object != nil {
		return v, item{key: v.cursor.key, object: v.object}
	}
	items := slices.DeleteFunc(slices.Concat(members, rows), func(i item) bool { return i.key == "" })
	keys := make([]string, len(items))
	for i := range items {
		keys[i] = items[i].key
	}
	if v = v.selectIn(keys, len(members)); v.cursor.key == "" {
		v.opened, v.acting = false, false
		return v, item{}
	}
	if selected = items[v.cursor.at]; v.opened && selected.object != nil {
		v.opened, v.object = false, selected.object
	}
	return v, selected
}

// clip returns the lines for which there is room. If it breaks a line that goes on below, it marks
// the end.
func clip(rows []line, room, width int) []line {
	if room >= len(rows) {
		return rows
	}
	visible := slices.Clone(rows[:room])
	if room > 0 && rows[room].isJoined() {
		visible[room-1] = append(visible[room-1].shortened(width-1), piece{"…", plain})
	}
	return visible
}

// listed returns the lines of items, with the selected one highlighted.
func (v View) listed(items []item, width int) (all []line) {
	for _, i := range items {
		lines := i.lines
		if i.key != "" && i.key == v.cursor.key {
			lines = append([]line{lines[0].highlighted(width)}, lines[1:]...)
		}
		all = append(all, lines...)
	}
	return all
}

// follow returns the offset, near the present one, at which the item with this key is visible.
func follow(items []item, key string, offset, room int) int {
	begin := 0
	for _, i := range items {
		end := begin + len(i.lines)
		if i.key != "" && i.key == key {
			return min(max(offset, end-room), begin)
		}
		begin = end
	}
	return 0
}

// fill returns the lines with the last one at the bottom of the screen.
func (s Screen) fill(lines []line, last line) []string {
	lines = lines[:min(len(lines), max(0, s.Rows-1))]
	out := make([]string, s.Rows)
	begin := 0
	for i, l := range lines {
		if l.isJoined() && i > 0 {
			out[begin] += l[1:].render(s)
			out[i] = continued
			continue
		}
		begin, out[i] = i, l.cut(s.Columns).render(s)
	}
	if s.Rows > 0 {
		out[s.Rows-1] = last.cut(s.Columns).render(s)
	}
	return out
}

// members returns the lines above the members, and the members.
func (d Data) members(v View, s Screen) (head []line, members []item) {
	if d.Tick == nil {
		return append(wrap("Connecting to "+d.Endpoints+". The first rates take a second.", plain, 0, s.Columns), nil), nil
	}
	titles, members := d.memberRows(v.members, s)
	if most := max(1, s.Rows/2-1); len(members) > most { // the panel needs room, too
		hidden := len(members) - most + 1
		members = append(members[:most-1:most-1], item{lines: []line{text("and " + output.Count(hidden, "more member"))}})
	}
	return append(d.summary(s.Columns), nil, titles), members
}

// silent reports whether no member answers any more.
func (d Data) silent() bool {
	return d.Tick != nil && d.Last != nil && d.Tick != d.Last && !d.Tick.Answered()
}

// known returns the data with the last values of the members if no member answers.
func (d Data) known() Data {
	if d.silent() {
		d.Tick = d.Last
	}
	return d
}

// dimmed returns the items in the look of old values.
func dimmed(items []item) []item {
	for i := range items {
		items[i].lines = slices.Clone(items[i].lines)
		for j, l := range items[i].lines {
			items[i].lines[j] = l.dimmed()
		}
	}
	return items
}
