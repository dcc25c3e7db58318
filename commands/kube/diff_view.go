package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/listing"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// kubeDiff is a running comparison.
type kubeDiff struct {
	ctx     context.Context
	app     *app.App
	options *objects.DiffOptions
	a, b    *objects.Reader
	found   sources.Differences
	unread  int

	compared  int  // number of keys
	encrypted bool // some objects could not be decrypted
}

// objectChange is an object that differs, for programs.
type objectChange struct {
	Change         string   `json:"change"` // added, removed, changed, or unknown if it cannot be decoded
	Resource       string   `json:"resource"`
	Namespace      string   `json:"namespace"`
	Name           string   `json:"name"`
	RevisionBefore int64    `json:"revisionBefore"` // 0 if A does not have the object
	RevisionAfter  int64    `json:"revisionAfter"`  // 0 if B does not have the object
	Fields         []string `json:"fields"`         // paths of the changed fields
	Patch          string   `json:"patch,omitempty"`
	Problem        string   `json:"problem,omitempty"`
}

// each calls fn for every object that differs.
func (d *kubeDiff) each(fn func(objectChange) error) error {
	compared, err := objects.Diff(d.ctx, d.a, d.b, *d.options, func(found *objects.Difference) error {
		i := found.Item()
		c := objectChange{
			Change: sources.ChangeChanged, Resource: i.GroupResource(), Namespace: i.Namespace, Name: i.ShownName(),
			Fields: append([]string{}, found.Fields...), Patch: found.Patch,
		}
		if found.Before == nil {
			c.Change = sources.ChangeAdded
		} else {
			c.RevisionBefore = found.Before.ModRevision
		}
		if found.After == nil {
			c.Change = sources.ChangeRemoved
		} else {
			c.RevisionAfter = found.After.ModRevision
		}
		if found.Err != nil {
			c.Problem = found.Err.Error()
			d.unread++
			d.encrypted = d.encrypted || sources.IsEncrypted(found.Err)
			d.app.Warn("%v", found.Err)
			if c.Change == sources.ChangeChanged {
				c.Change = "unknown"
				return fn(c)
			}
		}
		d.found.Count(c.Change)
		return fn(c)
	})
	d.compared += compared
	return err
}

func (d *kubeDiff) list() listing.Result[objectChange] {
	text, paint := objectChange.line, output.Changes
	if d.options.Patches {
		text, paint = objectChange.patch, output.Patch
	}
	return listing.Result[objectChange]{
		Each: d.each, Text: text, Paint: paint,
		Header: []string{"change", "resource", "namespace", "name", "fields"},
		Row: func(c objectChange) []string {
			return []string{c.Change, c.Resource, c.Namespace, c.Name, strings.Join(c.Fields, ", ")}
		},
	}
}

func (c objectChange) path() string {
	return output.Printable(strings.ReplaceAll(c.Resource+"/"+c.Namespace+"/"+c.Name, "//", "/"))
}

func (c objectChange) line() string {
	line := fmt.Sprintf("%-7s  %s", c.Change, c.path())
	if len(c.Fields) > 0 {
		line += ": " + output.Printable(strings.Join(c.Fields, ", "))
	}
	return line
}

// patch returns the unified diff, or a line that a patch program ignores.
func (c objectChange) patch() string {
	if c.Patch == "" {
		return "# " + c.line()
	}
	return strings.TrimSuffix(output.PrintableLines(c.Patch), "\n")
}

// changeCount counts the objects of a resource in a namespace that differ.
type changeCount struct {
	Resource  string `json:"resource"`
	Namespace string `json:"namespace"`
	Added     int    `json:"added"`
	Removed   int    `json:"removed"`
	Changed   int    `json:"changed"`
}

func (d *kubeDiff) summary() listing.Result[changeCount] {
	s := listing.Result[changeCount]{
		Each: func(fn func(changeCount) error) error {
			counts, err := d.count()
			for _, c := range counts {
				err = cmp.Or(err, fn(c))
			}
			return err
		},
		Header: []string{"resource", "namespace", "added", "removed", "changed"},
		Row: func(c changeCount) []string {
			return []string{c.Resource, c.Namespace, strconv.Itoa(c.Added), strconv.Itoa(c.Removed), strconv.Itoa(c.Changed)}
		},
	}
	return s
}

// count returns the counts in the order of resources and namespaces.
func (d *kubeDiff) count() (counts []changeCount, err error) {
	places := map[[2]string]*sources.Differences{}
	err = d.each(func(c objectChange) error {
		key := [2]string{c.Resource, c.Namespace}
		if places[key] == nil {
			places[key] = &sources.Differences{}
		}
		places[key].Count(c.Change)
		return nil
	})
	for key, n := range places {
		counts = append(counts, changeCount{key[0], key[1], n.Added, n.Removed, n.Changed})
	}
	slices.SortStableFunc(counts, func(a, b changeCount) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Namespace, b.Namespace))
	})
	return counts, err
}
