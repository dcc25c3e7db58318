package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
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
	// Repository is the default repository of the cluster, LocalRepository without one, and "" if it is unclear.
	Repository string
	// NextStep adds the connection flags to the commands of a text. It may be nil.
	NextStep func(string) string

	layout *layout // may be nil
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

// usualRows is the height of a small terminal.
const usualRows = 24

// item is a part of a list that can be selected if it has a key.
type item struct {
	key      string
	lines    []line
	brief    []line // replaces the lines if the list has no room for them; may be nil
	detail   detail
	member   string        // the label of the member that the item is about, if any
	next     string        // the next step of a problem
	urgent   bool          // a warning or worse
	object   *objects.Rate // that Enter opens, if any
	children browse.Query  // that Enter lists instead, if its group is set
}

// drawScreen returns the lines of the screen, exactly as many as it has rows. A line that is longer than
// the screen is wide also fills the next ones. The view comes back with its scrolling and its
// selected row limited to what there is.
func drawScreen(d Data, v viewState, s Screen) ([]string, viewState) {
	previewed := v.preview
	v.preview = nil
	if d.Tick == nil && v.menu == nil && !v.help {
		return s.fill(wrap("Connecting to "+d.Endpoints+".", plain, 0, s.Columns), v.footer(s.Columns)), v.unselected()
	}
	if v.job != nil {
		return d.jobPage(v, s)
	}
	v.columns = d.listColumns(v)
	if v.columns != nil && v.listing() == d.List.Query && d.List.Query == (browse.Query{Group: d.List.Group, Wide: d.List.Wide}) {
		v.namespaces, v.moreNamespaces = namespacesOf(d.List), d.List.More
	}
	if v.columns != nil && v.listing().Namespace != "" && d.List.Columns[0].Title != "namespace" { // the resource has no namespaces
		v = v.inNextNamespace(1)
		v.columns = nil
	}
	if d.isReading(v) && (v.offset > 0 || v.cursor.chosen || v.cursor.moves != 0) { // the view keeps its place until its rows are read
		top := v
		top.offset, top.cursor.chosen, top.cursor.moves = 0, false, 0
		lines, _ := drawScreen(d, top, s)
		v.shortcut = ""
		return lines, v
	}
	titles, members := d.members(v, s)
	list := d.list(v, s)
	v, selected := v.selectAmong(members, list.items)
	if name, ok := strings.CutPrefix(selected.key, groupKey); ok && v.opened {
		return drawScreen(d, v.entered(name), s)
	}
	v.children = selected.children.Group
	if v.opened && v.children != "" {
		return drawScreen(d, v.inChildren(selected.children), s)
	}
	if v.shortcut != "" {
		v = d.chosenFor(selected, v)
	}
	all := d.header(v, s)
	if v.menu != nil || v.showsPage() {
		if s.Rows > usualRows {
			all = append(all, v.tabs(s.Columns))
		}
		page, v := d.page(selected, v, s, s.Rows-1-len(all))
		return s.fill(append(all, page...), v.footer(s.Columns)), v
	}
	all = append(all, v.tabs(s.Columns))
	if titles != nil {
		p := d.memberPane(v, s, titles, members)
		p.keys = v.shortcuts(d.shortcutsFor(selected), s.Columns-borderColumns-p.title.width()-len("  --  "))
		all = append(all, p.lines(s, s.Columns, 0)...)
	}
	room, inner := s.Rows-1-len(all), list.inner(s)
	list.rows = slices.Concat(v.namespaceBar(inner), v.choices(inner), list.rows)
	visible := max(0, room-borderRows-len(list.rows))
	for i, item := range list.items {
		if item.brief != nil && len(item.lines) > visible {
			list.items[i].lines = item.brief
		}
	}
	rows := v.listed(list.items, inner)
	v.offset = follow(list.items, v.cursor.key, v.offset, visible)
	v.offset = list.show(rows, v.offset, visible)
	left := room - borderRows - len(list.rows)
	v.preview = v.previewOf(selected, previewed, left)
	below := d.below(v, s, left, selected)
	return s.fill(slices.Concat(all, list.lines(s, s.Columns, room-len(below)), below), v.footer(s.Columns)), v
}

// isReading reports whether the list of objects or the page of an object has no data yet.
func (d Data) isReading(v viewState) bool {
	if v.object != nil {
		return d.Object == nil && !v.help && !v.acting && v.menu == nil
	}
	return v.Panel == Objects && v.columns == nil && !v.showsPage()
}

// unselected returns the view while there is no row to select.
func (v viewState) unselected() viewState {
	v.offset, v.cursor, v.opened, v.acting, v.shortcut = 0, cursor{}, false, false, ""
	return v
}

// header returns the state of the cluster. Long lists and pages leave room only for the headline.
func (d Data) header(v viewState, s Screen) []line {
	switch {
	case d.Tick == nil:
		return nil
	case v.Panel == Objects || v.object != nil || v.help:
		return []line{d.withEndpoint(d.headline(s.Columns), s.Columns)}
	}
	return d.summary(s.Columns)
}

// below returns what follows a list that leaves this many rows.
func (d Data) below(v viewState, s Screen, room int, selected item) []line {
	switch {
	case v.typing:
		return nil
	case v.Panel == Objects || v.Panel == Leases:
		return d.besideList(v, s, room)
	case v.filter != "":
		return nil
	case v.Panel == Overview:
		return d.overview(s, room, selected.member)
	case v.Panel == Writers || v.Panel == Slow: // the number of their rows changes, and the charts should not jump
		room = min(room, s.Rows/3)
	}
	return d.charts(s, room, measuresOf(v.Panel)...)
}

// page returns the menu, the help, the commands or the details that replace the lists. Their text may be copied, so they have no sides.
func (d Data) page(selected item, v viewState, s Screen, height int) ([]line, viewState) {
	p, rows, room := pane{open: true}, []line(nil), max(0, height-borderRows)
	switch {
	case v.menu != nil:
		p.title, p.rows = titled("Contexts", ""), v.menu.lines(s.Columns, room)
		return p.lines(s, s.Columns, height), v
	case v.help:
		p.title, rows = titled("Help", ""), helpLines(s.Columns)
	case v.acting:
		var items []item
		p.rows, items, v = d.actionPage(selected, v, s.Columns)
		room = max(0, room-len(p.rows))
		rows = viewState{cursor: cursor{key: v.offer.command}}.listed(items, s.Columns)
		// The conditions above a command stay visible as long as possible.
		p.title, v.offset = titled(v.Panel.title()+" > actions", ""), follow(items, v.offer.command, 0, room)
	case v.object != nil:
		p.title, rows = titled(v.objectPath(s.Columns), ""), d.objectLines(v, s.Columns)
	default:
		p.title, rows = titled(v.Panel.title()+" > "+cmp.Or(selected.member, "details"), ""), selected.detail(s.Columns)
	}
	if !v.acting || v.help {
		rows, v = v.searchIn(rows, room, s.Columns)
	}
	v.offset = p.show(rows, v.offset, room)
	return p.lines(s, s.Columns, height), v
}

// show adds the rows from an offset for which there is room, and says which ones these are. It returns the limited offset.
func (p *pane) show(rows []line, offset, room int) int {
	offset = min(offset, max(0, len(rows)-room))
	p.rows = slices.Concat(p.rows, rows[offset:min(len(rows), offset+room)])
	if len(rows) > room && room > 0 {
		p.right = text(fmt.Sprintf("%d-%d of %d", offset+1, offset+room, len(rows)))
	}
	if below := len(rows) - offset - room; below > 0 {
		p.right = text(strings.TrimPrefix(p.right.plain()+"; "+output.Count(below, "more line"), "; "))
	}
	return offset
}

// selectAmong moves the cursor, and returns the selected item. An object stays selected while its page is open.
func (v viewState) selectAmong(members, rows []item) (_ viewState, selected item) {
	if v.object != nil {
		return v, item{key: v.cursor.key, object: v.object}
	}
	items := slices.DeleteFunc(slices.Concat(members, rows), func(i item) bool { return i.key == "" })
	keys := make([]string, len(items))
	for i := range items {
		keys[i] = items[i].key
	}
	v = v.selectIn(keys, len(members), slices.ContainsFunc(rows, func(i item) bool { return i.urgent }))
	if v.cursor.key == "" {
		v.opened, v.acting = false, false
		return v, item{}
	}
	selected = items[v.cursor.at]
	if v.opened && selected.object != nil && (selected.children.Group == "" || v.page != summaryPage) {
		v.opened, v.object = false, selected.object
	}
	return v, selected
}

// listed returns the lines of items, with the selected one highlighted.
func (v viewState) listed(items []item, width int) (all []line) {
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
	for i, l := range lines {
		out[i] = strings.TrimRight(l.cut(s.Columns).render(s), " ")
	}
	if s.Rows > 0 {
		out[s.Rows-1] = strings.TrimRight(last.cut(s.Columns).render(s), " ")
	}
	return out
}

// members returns the table of members, which only the overview has. On a low screen, it gives its rows to critical problems.
func (d Data) members(v viewState, s Screen) (titles line, members []item) {
	const low = 18
	isCritical := func(p problem.Problem) bool { return p.Severity == problem.Critical }
	if d.Tick == nil || v.Panel != Overview || (s.Rows < low && slices.ContainsFunc(d.Tick.Problems, isCritical)) {
		return nil, nil
	}
	s.Columns = pane{}.inner(s)
	titles, members = d.memberRows(v, s)
	if most := max(1, s.Rows/2-3); len(members) > most { // the problems need room, too
		hidden := len(members) - most + 1
		members = append(members[:most-1:most-1], item{lines: []line{text("and " + output.Count(hidden, "more member"))}})
	}
	return titles, members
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
