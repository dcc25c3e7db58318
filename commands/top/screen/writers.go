package screen

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// Object is what was read about one object or key.
type Object struct {
	Key      string      // identifies it; never shown, because it may contain a token
	Revision int64       // the newest one that was read
	Facts    [][2]string // names and values
	Header   []string    // of Changes
	Changes  [][]string  // the newest first
	Patch    string      // unified diff of the newest change, without secrets
	YAML     string      // the object without secrets; "" for other keys
	// Description is what kube describe prints; "" unless the feed was asked for it.
	Description string
	State       string // the parts of Description that say whether the object works
	Err         error  // why it could not be read
}

// scope is a group whose objects are listed.
type scope struct {
	name          string
	namespace     string     // of its objects, "" for all
	parent        string     // see browse.Query
	failing, wide bool       // see browse.Query
	from          *viewState // to which Esc returns, nil for the list of groups
	typedIn       *viewState // in which the user has typed its name, if any
	cursor        cursor     // in the list of groups
	filter        string     // of that list
	sorted        int        // likewise
}

func groupName(name string) string { return cmp.Or(name, "(no namespace)") }

// contains reports whether an object belongs to the group with this name.
func (g group) contains(name string, o *objects.Written) bool {
	switch g {
	case byResource:
		return o.Resource == name
	case byNamespace:
		return o.Resource != objects.OtherKeys && o.Namespace == name
	}
	return slices.Contains(o.Managers, name)
}

// writers returns the groups of writes, or the objects of the group that the user has entered.
func writers(r *objects.Rates, v viewState) (note string, rows []row) {
	by := v.listedGroup(r)
	period, last := max(r.Period.Seconds(), 1), output.Duration(r.Period.Round(time.Second))
	for _, w := range by.of(r) {
		name := groupName(w.Name)
		if v.scope != nil {
			if !v.group.contains(v.scope.name, w.Object) {
				continue
			}
			name = strings.TrimPrefix(name, v.scope.name+" ")
		}
		writes, bytes := float64(w.Writes)/period, float64(w.Bytes)/period
		next := row{key: groupKey + w.Name}
		if by == byObject {
			next = row{key: "object " + w.Name, object: &w}
		}
		next.cells = []cell{
			numberCell(perSecond(writes), writes), numberCell(output.Bytes(int64(bytes)), bytes),
			numberCell(fmt.Sprint(w.Created), float64(w.Created)), numberCell(fmt.Sprint(w.Deleted), float64(w.Deleted)),
			textCell(name),
		}
		rows = append(rows, next)
	}
	if v.scope != nil {
		return fmt.Sprintf("%s written in the last %s", output.Count(len(rows), "key"), last), rows
	}
	return fmt.Sprintf("%s writes/s in the last %s, by %s", perSecond(float64(r.Total.Writes)/period), last, by.title()), rows
}

// entered returns the view with the objects of a group.
func (v viewState) entered(name string) viewState {
	v.scope, v.filter = &scope{name: name, cursor: v.cursor, filter: v.filter, sorted: v.sorted[v.Panel]}, ""
	v.sorted[v.Panel], v.namespaces = 0, nil
	return v.chosenAgain()
}

// listedGroup returns how the writers panel groups its rows. It lists single keys if the cluster has no Kubernetes resources.
func (v viewState) listedGroup(r *objects.Rates) group {
	if v.scope != nil || (v.group == byResource && len(r.Resources) == 1 && r.Resources[0].Name == objects.OtherKeys) {
		return byObject
	}
	return v.group
}

// objectPath returns the title of the page of the opened object. It omits a name that does not fit the width.
func (v viewState) objectPath(width int) string {
	page := [...]string{"summary", "YAML", "description"}[v.page]
	if whole := v.Panel.title() + " > " + v.object.Name + " > " + page; text(whole).width() <= width-borderColumns-len("  ") {
		return whole
	}
	return v.Panel.title() + " > " + page
}

// objectLines returns the page of the opened object.
func (d Data) objectLines(v viewState, width int) (all []line) {
	o := d.Object
	if !strings.Contains(v.objectPath(width), " > "+v.object.Name+" > ") {
		all = wrap(v.object.Name, strong, 0, width)
	}
	switch missing := o == nil || o.Key != v.object.Object.Key; {
	case v.Paused && (missing || (v.page == descriptionPage && o.Description == "" && o.YAML != "")):
		return append(all, text("Press space to end the pause and read it."))
	case missing:
		return append(all, text("Reading its changes."))
	case o.Err != nil:
		all = append(all, wrap(cmp.Or(d.outdated(Objects), o.Err.Error()), warning, 0, width)...)
	}
	return slices.Concat(all, o.factLines(width), d.layout.of(o, v.page, width))
}

func (o *Object) factLines(width int) []line {
	var facts []line
	for _, f := range o.Facts {
		facts = append(facts, line{styled(f[0]+" ", faint), styled(f[1], plain)})
	}
	return flow(facts, width)
}

// layout keeps the lines of the last object. A large one takes long to lay out, and is drawn after every key.
type layout struct {
	object *Object
	page   objectPage
	width  int
	lines  []line
}

// of returns the lines of a page, which the caller must not change. l can be nil.
func (l *layout) of(o *Object, page objectPage, width int) []line {
	if l == nil {
		return o.pageLines(page, width)
	}
	if l.object != o || l.page != page || l.width != width {
		*l = layout{o, page, width, o.pageLines(page, width)}
	}
	return l.lines
}

// pageLines returns what a page shows below the facts.
func (o *Object) pageLines(page objectPage, width int) (all []line) {
	if body := map[objectPage]string{yamlPage: o.YAML, descriptionPage: o.Description}[page]; body != "" {
		return append([]line{nil}, fieldLines(body, width)...)
	}
	if page == descriptionPage && o.YAML != "" && o.Err == nil {
		return []line{nil, text("Reading its Events.")}
	}
	if o.State != "" {
		all = append([]line{nil}, fieldLines(o.State, width)...)
	}
	if page != summaryPage && o.YAML == "" && o.Err == nil {
		all = wrap("top shows only the values of Kubernetes objects that it can decode.", faint, 0, width)
	}
	all = append(all, o.changeLines(width)...)
	if o.Patch != "" {
		all = append(all, nil, line{{"last change", strong}})
	}
	for l := range strings.Lines(o.Patch) {
		tone := plain
		switch l[0] {
		case '+':
			tone = good
		case '-':
			tone = bad
		case '@':
			tone = faint
		}
		all = append(all, textLines(l, tone, width)...)
	}
	if o.YAML != "" {
		all = append(all, nil, line{{"object", strong}})
	}
	return append(all, fieldLines(o.YAML, width)...)
}

// fieldLines is textLines for YAML or a description. The name of each field stands out.
func fieldLines(body string, width int) []line {
	all := textLines(body, plain, width)
	for i, l := range all {
		if len(l) != 1 { // it continues the line above
			continue
		}
		field := strings.TrimLeft(l[0].text, " -")
		if name, _, ok := strings.Cut(field+" ", ": "); ok && !strings.ContainsAny(name, `"'{`) && !strings.Contains(name, "  ") {
			margin := l[0].text[:len(l[0].text)-len(field)]
			all[i] = line{{margin, plain}, {name + ":", advised}, {field[len(name)+1:], plain}}
		}
	}
	return all
}

// changeLines returns the table of changes below an empty line.
func (o *Object) changeLines(width int) []line {
	if len(o.Changes) == 0 {
		return nil
	}
	var t table
	for _, title := range o.Header { // a narrow screen keeps what has changed
		t.columns = append(t.columns, column{title: title, rank: map[string]int{"SIZE": 2, "ACTION": 1}[title], room: map[string]int{"MANAGER": 16, "CHANGES": 24}[title]})
	}
	for _, change := range o.Changes {
		var r row
		for _, s := range change {
			r.cells = append(r.cells, textCell(s))
		}
		t.rows = append(t.rows, r)
	}
	titles, items := t.draw(width)
	return append([]line{nil, titles}, viewState{}.listed(items, width)...)
}

// followObject reads the object that is open or previewed, and stops when it is no longer shown.
func (s *session) followObject(ctx context.Context) {
	shown, described := cmp.Or(s.view.object, s.view.preview), s.view.object != nil && s.view.page != yamlPage
	if s.followed == shown && s.described == described {
		return
	}
	s.lastObject = cmp.Or(s.fresh.Object, s.lastObject)
	s.followed, s.described, s.fresh.Object = shown, described, nil
	s.startObjectFeed(ctx)
}

// startObjectFeed starts the feed of the open object, and stops the previous one.
func (s *session) startObjectFeed(ctx context.Context) {
	s.unfollow()
	if s.followed == nil {
		return
	}
	last := cmp.Or(s.fresh.Object, s.lastObject)
	ctx, s.unfollow = context.WithCancel(ctx)
	o := *s.followed.Object
	if last != nil && last.Key == o.Key { // a deleted object would return to the revision of its row
		o.Revision = max(o.Revision, last.Revision)
	}
	feed := s.source.Object(&o, s.described)
	if s.view.object == nil {
		feed = afterPause(feed)
	}
	s.keepFeeding(ctx, feed, func(d *Data, err error) {
		if err != nil {
			last := *cmp.Or(d.Object, &Object{Key: o.Key}) // its values stay on the page
			last.Err, d.Object = err, &last
		}
	})
}
