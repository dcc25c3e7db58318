package top

import (
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// Listing selects a list of the panel Objects.
type Listing = browse.Query

// listing returns the list that the panel Objects needs.
func (v View) listing() Listing {
	switch {
	case v.Panel != Objects || v.scope == nil:
		return Listing{}
	case v.typing:
		return Listing{Group: v.scope.name, Namespace: v.scope.namespace}
	}
	return Listing{Group: v.scope.name, Namespace: v.scope.namespace, Filter: v.filter}
}

// followListing reads another list if the view needs one.
func (s *session) followListing(ctx context.Context) {
	if s.view.listing() != s.listing {
		s.startFeed(ctx)
	}
}

// listColumns returns the columns of the list that the panel Objects shows, nil while it is being read.
func (d Data) listColumns(v View) (all []column) {
	if d.List == nil || d.List.Group != v.listing().Group || d.List.Namespace != v.listing().Namespace {
		return nil
	}
	for i, c := range d.List.Columns {
		all = append(all, column{title: strings.ToUpper(c.Title), right: c.Number, rank: c.Rank})
		if c.Title == "name" || c.Title == "object" || i == len(d.List.Columns)-1 && !c.Number {
			all[i].room = 24
		}
		if c.Title == "namespace" && d.List.Namespace != "" { // the title has it, so it is dropped first
			all[i].rank = math.MaxInt
		}
	}
	return all
}

// listRows returns the groups, or the objects of the group that the user has entered.
func listRows(l *browse.List, width int) (note string, rows []row) {
	keys := 0
	for _, r := range l.Rows {
		next := row{key: groupKey + r.Name}
		if r.Key != "" {
			next = row{key: "object " + r.Key, object: &objects.Rate{Name: r.Name, Object: &objects.Written{Key: r.Key, Revision: r.Revision}}}
		} else {
			keys += int(r.Cells[1].Value)
		}
		for i, c := range r.Cells {
			shown := cell{line: line{styled(c.Text, lookOfCell(l.Columns[i].Title, c.Text))}, value: c.Value}
			if l.Columns[i].Title == "namespace" { // one long name must not take the room of the other columns
				shown.line, shown.whole = text(output.Abridge(shown.plain(), max(len("NAMESPACE"), width/5))), shown.plain()
			}
			next.cells = append(next.cells, shown)
		}
		rows = append(rows, next)
	}
	noun := "object"
	if browse.IsFolder(l.Group) {
		noun = "key"
	}
	switch {
	case l.Group == "" && l.More:
		return fmt.Sprintf("the first %s; there are more", output.Count(len(rows), "group")), rows
	case l.Group == "":
		return output.Count(keys, "key") + " by resource or folder", rows
	case l.More:
		return fmt.Sprintf("the first %s (/ searches all of them)", output.Count(len(rows), noun)), rows
	case l.Filter != "":
		noun = "matching " + noun
	}
	return output.Count(len(rows), noun), rows
}

// lookOfCell gives the status of an object the colour that kube get gives it.
func lookOfCell(title, text string) look {
	if title != "status" && title != "type" {
		return plain
	}
	return map[output.Tone]look{output.Good: good, output.Warning: warning, output.Bad: bad}[output.ToneOf(strings.TrimPrefix(text, "Init:"))]
}
