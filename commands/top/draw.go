package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// Data is what was measured. A part that is nil has not been measured yet.
type Data struct {
	Endpoints string // that the caller named
	Context   string // of the configuration file, "" without one
	Tick      *live.Tick
	Last      *live.Tick    // the last one in which a member answered
	Silence   time.Duration // since the last measurement, if the next one is late; since Last if nobody answers
	Writers   *objects.Rates
	Leases    *live.LeaseList
	Failed    [panels]error // why a panel has no new data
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

// item is a part of a list that can be selected if it has a key.
type item struct {
	key    string
	lines  []line
	detail detail
}

// Draw returns the lines of the screen, exactly as many as it has rows. A line that is longer than
// the screen is wide also fills the next ones. The view comes back with its scrolling and its
// selected row limited to what there is.
func Draw(d Data, v View, s Screen) ([]string, View) {
	head, members := d.members(v, s)
	summary := head[:max(0, len(head)-1)] // without the titles of the members
	body := d.panel(v, s.Columns)
	items := slices.DeleteFunc(slices.Concat(members, body.items), func(i item) bool { return i.key == "" })
	keys := make([]string, len(items))
	for i := range items {
		keys[i] = items[i].key
	}
	v = v.selectIn(keys, len(members))
	v.opened = v.opened && v.cursor.key != ""
	if head = slices.Concat(head, v.listed(members, s.Columns)); d.Tick != nil {
		head = append(head, nil)
	}
	var rows []line
	switch {
	case v.help:
		head, rows = summary, helpLines()
	case v.opened:
		head, rows = summary, items[v.cursor.at].detail(s.Columns)
	default:
		head = slices.Concat(head, []line{v.tabs(s.Columns)}, v.choices(), body.fixed)
		rows = v.listed(body.items, s.Columns)
	}
	all := max(0, s.Rows-len(head)-1)
	room := all
	if len(rows) > all { // the last line says how many are missing
		room = max(0, all-1)
	}
	if !v.help && !v.opened {
		v.offset = v.follow(body.items, room)
	}
	v.offset = min(v.offset, max(0, len(rows)-room))
	shown := clip(rows[v.offset:], room, s.Columns)
	if below := len(rows) - v.offset - room; below > 0 && room < all {
		shown = append(slices.Clip(shown), line{{output.Count(below, "more line"), faint}})
	}
	return s.fill(slices.Concat(head, shown), v.footer(s.Columns)), v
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

// follow returns the offset at which the selected item is visible.
func (v View) follow(items []item, room int) int {
	begin := 0
	for _, i := range items {
		end := begin + len(i.lines)
		if i.key != "" && i.key == v.cursor.key {
			return min(max(v.offset, end-room), begin)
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
	titles, members := d.known().memberRows(v.members, s)
	if most := max(1, s.Rows/2-1); len(members) > most { // the panel needs room, too
		hidden := len(members) - most + 1
		members = append(members[:most-1:most-1], item{lines: []line{text("and " + output.Count(hidden, "more member"))}})
	}
	if d.silent() {
		members = dimmed(members)
	}
	return append(flow(d.summary(), s.Columns), nil, titles), members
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

// summary returns the state of the cluster in parts.
func (d Data) summary() []line {
	t, c := d.Tick, d.Tick.Cluster
	verdict := line{styled(strings.ToUpper(string(t.Verdict)), lookOf(t.Verdict))}
	if d.Context != "" {
		verdict = append(verdict, piece{text: "   context "}, styled(d.Context, strong))
	}
	switch {
	case d.silent():
		return []line{
			verdict, d.late(), text("leader " + cmp.Or(d.Last.Cluster.Leader, "unknown")).dimmed(),
			text(fmt.Sprintf("revision %d", d.Last.Revision)).dimmed(), d.known().database().dimmed(),
		}
	case !t.Answered():
		return []line{verdict, {styled("no member answers", bad)}}
	}
	revision := text(fmt.Sprintf("revision %d, %s/s", t.Revision, perSecond(t.RevisionRate)))
	if late := d.late(); late != nil { // in its place, so that the lines below do not move
		revision = late.pad(revision.width(), false)
	}
	if lost, _ := health.LostQuorum(t.Facts); lost != "" {
		return []line{verdict, {styled(lost, bad)}, revision, d.database()}
	}
	quorum := text("unknown quorum")
	if c.Voters > 0 {
		quorum = text(fmt.Sprintf("%d of %d voters alive, tolerates %s", c.Alive, c.Voters, output.Count(c.CanLose, "more failure")))
	}
	return []line{
		verdict, d.leader(), quorum, revision, d.database(), growth(t),
	}
}

// leader names the leader. The members may still follow one that has died.
func (d Data) leader() line {
	name := d.Tick.Cluster.Leader
	switch {
	case name == "":
		return line{styled("no leader", bad)}
	case slices.ContainsFunc(d.Tick.Members, func(m health.Member) bool { return m.Label() == name && !m.Reachable }):
		return line{styled("the leader does not answer", bad)}
	}
	return text("leader " + name)
}

// late warns that the cluster may have changed since the last values.
func (d Data) late() line {
	switch {
	case d.silent():
		return line{styled(fmt.Sprintf("no answer for %s; last values of %s", output.Duration(d.Silence), d.Last.Time.Local().Format(time.TimeOnly)), bad)}
	case d.Silence == 0:
		return nil
	}
	return line{styled("no update for "+output.Duration(d.Silence), bad)}
}

func lookOf(v health.Verdict) look {
	switch v {
	case health.Healthy:
		return good
	case health.Degraded:
		return warning
	}
	return bad
}

// database describes the largest database of the members.
func (d Data) database() line {
	var largest health.Status
	for _, m := range d.Tick.Members {
		if m.Status != nil && m.Status.SizeBytes > largest.SizeBytes {
			largest = *m.Status
		}
	}
	if largest.SizeBytes == 0 {
		return nil
	}
	words := fmt.Sprintf("database %s, %s in use", output.Bytes(largest.SizeBytes), output.Bytes(largest.InUseBytes))
	if largest.QuotaBytes > 0 {
		words += fmt.Sprintf(", %.1f%% of the quota", 100*largest.QuotaUsed())
	}
	return text(words)
}

// growth describes how long the quota lasts.
func growth(t *live.Tick) line {
	g := t.Growth
	speed := output.Bytes(int64(max(g.BytesPerSecond, -g.BytesPerSecond))) + "/s"
	switch {
	case t.RefusesWrites():
		return line{styled("quota used up, writes refused", bad)}
	case g.BytesPerSecond == 0 && !t.GrowthKnown:
		return text("measuring growth")
	case g.BytesPerSecond == 0: // keeps its place, so that the lines below do not move
		return text("no growth seen")
	case g.BytesPerSecond < 0:
		return text("shrinking by " + speed)
	case g.QuotaSeconds == nil:
		return text("growing by " + speed)
	}
	left := time.Duration(*g.QuotaSeconds * float64(time.Second))
	l := plain
	if left < 24*time.Hour {
		l = warning
	}
	return line{styled("growing by "+speed+", quota full in "+output.Age(left), l)}
}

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
	if v.typing {
		return []line{{styled("filter: "+v.filter+"_", strong), piece{"   Enter keeps it, Esc clears it", faint}}}
	}
	var parts []string
	if v.members > 0 {
		parts = append(parts, "members sorted by "+memberColumns()[v.members-1].title)
	}
	if by := v.sorted[v.Panel]; by > 0 {
		parts = append(parts, "sorted by "+columnsOf(v.Panel)[by-1].title)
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
	keys := []string{"q quit", "? help", "Enter details", "/ filter", "s sort", "space pause", "up/down select"}
	if v.help || v.opened {
		keys = []string{"q quit", "Esc back", "up/down scroll"}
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
		{"1 to 6", "select a panel; Tab and the arrow keys select the next one"},
		{"up, down", "select a member or a row; also j, k, Page Up, Page Down, Home, End"},
		{"Enter", "show everything about the selected row; Esc closes it"},
		{"space", "pause all panels, or continue"},
		{"s, S", "sort the list of the selected row by the next or the previous column"},
		{"/", "show only rows that contain a text"},
		{"Esc", "show all rows again, in their own order"},
		{"g", "group writers by resource, namespace, field manager or object"},
		{"q, Ctrl-C", "quit"},
	} {
		all = append(all, line{{fmt.Sprintf("%-10s", row[0]), strong}, {row[1], plain}})
	}
	return append(all, nil,
		text("Rates and p99 values are those since the last update."),
		text("The requests with which top measures the members are not counted."),
		text("A dimmed value is older than the last update."),
		text("Bars show the last 10 minutes, the newest at the right."))
}

// perSecond formats events per second.
func perSecond(rate float64) string {
	if rate == 0 || rate >= 100 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.1f", rate)
}

// seconds formats a duration, or "-" if there is none.
func seconds(s *float64) string {
	if s == nil {
		return "-"
	}
	return output.Duration(time.Duration(*s * float64(time.Second)))
}
