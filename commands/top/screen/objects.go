package screen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// listing returns the list that the panel Objects needs.
func (v viewState) listing() browse.Query {
	if v.Panel != Objects || v.scope == nil {
		return browse.Query{}
	}
	l := browse.Query{Group: v.scope.name, Namespace: v.scope.namespace, Parent: v.scope.parent, Failing: v.scope.failing, Wide: v.scope.wide}
	if !v.typing {
		l.Filter = v.filter
	}
	return l
}

// listsObjects reports whether the panel Objects shows the objects of a resource.
func (v viewState) listsObjects() bool {
	return v.Panel == Objects && v.scope != nil && !browse.IsFolder(v.scope.name)
}

// filterWords returns the part of the filter that applies to the text of rows. Labels are selected when the list is read.
func (v viewState) filterWords() string {
	if words, _ := browse.CutSelector(v.filter); v.listsObjects() {
		return words
	}
	return v.filter
}

// selectorError returns the mistake in the label selector of the filter, or nil.
func (v viewState) selectorError() (err error) {
	if _, selector := browse.CutSelector(v.filter); v.listsObjects() {
		_, err = objects.ParseLabelSelector(selector)
	}
	return err
}

// toggled handles f, which lists only the failing objects or all of them again, and the keys for the wide columns.
func (v viewState) toggled(key string) viewState {
	next := *v.scope
	v.scope = &next
	if key == "f" {
		next.failing = !next.failing
		return v.chosenAgain()
	}
	next.wide, v.sorted[Objects] = !next.wide, 0 // the columns get other numbers
	return v
}

// inChildren lists what the selected object contains or controls. Esc returns to the object.
func (v viewState) inChildren(children browse.Query) viewState {
	v.opened = false
	next := v.entered(children.Group)
	next.scope.namespace, next.scope.parent, next.scope.from = children.Namespace, children.Parent, &v
	return next
}

// followListing reads another list if the view needs one. After a typing mistake, it returns to the view before the prompt.
func (s *session) followListing(ctx context.Context) {
	unknown, mistyped := errors.AsType[*objects.UnknownResourceError](s.fresh.Failed[Objects])
	if scope := s.view.scope; mistyped && s.view.job == nil && scope != nil && scope.typedIn != nil && s.view.listing() == s.listing {
		suggestion := hint.Suggestion(scope.name, slices.Concat(unknown.Present, unknown.Known), "press 7 to list the stored ones")
		paused := s.view.Paused
		s.view, s.stale = *scope.typedIn, true
		s.view.Paused, s.view.notice = paused, fmt.Sprintf("unknown resource %q; %s", scope.name, suggestion)
		s.startFeed(ctx)
	}
	if s.view.listing() != s.listing {
		s.startFeed(ctx)
	}
}

// listColumns returns the columns of the list that the panel Objects shows, nil while it is being read.
func (d Data) listColumns(v viewState) (all []column) {
	if d.List == nil || d.List.Group != v.listing().Group || d.List.Namespace != v.listing().Namespace || d.List.Parent != v.listing().Parent {
		return nil
	}
	for i, c := range d.List.Columns {
		all = append(all, column{title: strings.ToUpper(c.Title), right: c.Number, rank: c.Rank})
		if c.Title == "name" || c.Title == "object" || c.Title == "message" || (i == len(d.List.Columns)-1 && !c.Number) {
			all[i].room = 24
		}
		if c.Title == "namespace" || c.Title == "labels" {
			all[i].room = 16
		}
		if c.Title == "namespace" && d.List.Namespace != "" { // the title has it, so it is dropped first
			all[i].rank = math.MaxInt
		}
	}
	return all
}

// listDoubt says why the list of objects is not what the user has selected, or returns "".
func (d Data) listDoubt(v viewState) string {
	switch {
	case !v.listsObjects():
	case v.Paused && d.List.Query != v.listing():
		return "This list is from before the pause. Press space to apply your choice."
	case d.List.Unchecked:
		return "Encrypted and unreadable objects are listed, too: they may match."
	}
	return ""
}

// listRows returns the groups, or the objects of the group that the user has entered. Failing objects are red, and are counted.
func listRows(l *browse.List) (note string, rows []row) {
	keys, failing := 0, 0
	for _, r := range l.Rows {
		next := row{key: groupKey + r.Name}
		if r.Key != "" {
			next = row{key: "object " + r.Key, object: &objects.Rate{Name: r.Name, Object: &objects.Written{Key: r.Key, Revision: r.Revision}}, children: r.Children}
		} else {
			keys += int(r.Cells[1].Value)
		}
		whole := plain // the look of the row
		if r.Failing {
			whole, failing = bad, failing+1
		}
		for i, c := range r.Cells {
			next.cells = append(next.cells, cell{line: line{styled(c.Text, cmp.Or(whole, lookOfCell(l.Columns[i].Title, c.Text)))}, value: c.Value})
		}
		rows = append(rows, next)
	}
	noun := "object"
	if browse.IsFolder(l.Group) {
		noun = "key"
	}
	counted := ""
	if failing > 0 {
		counted = fmt.Sprintf(", %d failing", failing)
	}
	switch {
	case l.Group == "" && l.More:
		return fmt.Sprintf("the first %s; there are more", output.Count(len(rows), "group")), rows
	case l.Group == "":
		return output.Count(keys, "key") + " by resource or directory", rows
	case l.More:
		return fmt.Sprintf("the first %s%s (/ searches all of them)", output.Count(len(rows), noun), counted), rows
	case l.Filter != "":
		noun = "matching " + noun
	}
	return output.Count(len(rows), noun) + counted, rows
}

// lookOfCell gives the status of an object the colour that kube get gives it.
func lookOfCell(title, text string) look {
	if title != "status" && title != "type" {
		return plain
	}
	return map[output.Tone]look{output.Good: good, output.Warning: warning, output.Bad: bad}[output.ToneOf(strings.TrimPrefix(text, "Init:"))]
}
