// Package order sorts objects by a field, by a column of their table, or by a time.
package order

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// Key is what an object is sorted by: a number, and then a text.
type Key struct {
	number float64
	text   string
}

// By returns the key of an object. One that cannot be decoded has the zero key; whoever shows it reports the error.
type By func(*objects.Item) (Key, error)

// List collects objects, and returns them sorted. Those of different resources are not mixed.
type List struct {
	By By

	all       []entry
	resources []string // in the order of their arrival
	anyKey    bool
}

type entry struct {
	item     *objects.Item
	resource int
	key      Key
}

// Add adds a copy of an object.
func (l *List) Add(i *objects.Item) error {
	key, err := l.By(i)
	if err != nil {
		return err
	}
	l.anyKey = l.anyKey || key != Key{}
	item, record := *i, *i.Record // valid only now
	record.Key, record.Value = bytes.Clone(record.Key), bytes.Clone(record.Value)
	item.Record = &record
	if !slices.Contains(l.resources, i.GroupResource()) {
		l.resources = append(l.resources, i.GroupResource())
	}
	l.all = append(l.all, entry{&item, slices.Index(l.resources, i.GroupResource()), key})
	return nil
}

// LacksKeys reports whether there are objects to sort, but none has had a key.
func (l *List) LacksKeys() bool { return len(l.all) > 1 && !l.anyKey }

// Drain calls fn for each object in the order of the keys, and empties the list.
func (l *List) Drain(fn func(*objects.Item) error) error {
	slices.SortStableFunc(l.all, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.key.number, b.key.number), strings.Compare(a.key.text, b.key.text))
	})
	for _, e := range l.all {
		if err := fn(e.item); err != nil {
			return err
		}
	}
	l.all = nil
	return nil
}

// ByTime sorts by a time of the objects, and then by their revision.
func ByTime(timeOf func(*objects.Object) time.Time) By {
	decoder := objects.NewDecoder()
	return func(i *objects.Item) (Key, error) {
		o, err := i.Decode(decoder)
		if err != nil {
			return Key{}, nil
		}
		return Key{float64(timeOf(o).UnixMicro()), fmt.Sprintf("%020d", i.ModRevision)}, nil
	}
}

// ByPath sorts by a field, such as .metadata.creationTimestamp.
func ByPath(field string) (By, error) {
	path, err := output.ParsePath(field)
	if err != nil {
		return nil, err
	}
	decoder := objects.NewDecoder()
	return func(i *objects.Item) (Key, error) {
		o, err := i.Decode(decoder)
		if err != nil {
			return Key{}, nil
		}
		o.SetResourceVersion(i.ModRevision)
		o.Mask() // the order reveals values
		text, err := path.Cell(columns.Plain(o.Fields))
		return keyOf(text), err
	}, nil
}

// keyOf returns the key of a text: its leading number counts first. A time does not count as a number.
func keyOf(text string) Key {
	end := 0
	for end < len(text) && text[end] >= '0' && text[end] <= '9' {
		end++
	}
	if end < len(text) && text[end] == '-' {
		return Key{text: text}
	}
	number, _ := strconv.ParseFloat(text[:end], 64) // 0 without digits
	return Key{number, text}
}

// ByColumn sorts by a column of the table. resource returns the resource of an object.
func ByColumn(title string, resource func(*objects.Item) objects.Resource, now time.Time) By {
	return columnSorter{strings.ToLower(title), resource, now, map[string]*columns.Table{}}.key
}

// ColumnError means that the table of a resource lacks the column to sort by.
type ColumnError struct {
	Resource, Title string
	Known           []string // the columns that only this resource has
}

func (e *ColumnError) Error() string { return fmt.Sprintf("%s have no column %q", e.Resource, e.Title) }

type columnSorter struct {
	title    string
	resource func(*objects.Item) objects.Resource
	now      time.Time
	tables   map[string]*columns.Table
}

func (c columnSorter) key(i *objects.Item) (Key, error) {
	meta, err := i.Meta()
	if err != nil {
		meta = &objects.Meta{}
	}
	switch c.title {
	case "name":
		return Key{text: i.ShownName()}, nil
	case "namespace":
		return Key{text: i.Namespace}, nil
	case "size":
		return Key{number: float64(i.Stored)}, nil
	case "revision":
		return Key{number: float64(i.ModRevision)}, nil
	case "last writer":
		return Key{text: meta.LastWriter()}, nil
	case "age":
		return Key{number: -float64(meta.Created.Unix())}, nil
	}
	r := c.resource(i)
	table := c.tables[i.GroupResource()]
	if table == nil {
		table = columns.NewTable(r, true)
		c.tables[i.GroupResource()] = table
	}
	at := slices.IndexFunc(table.Columns, func(column columns.Column) bool { return strings.EqualFold(column.Title, c.title) })
	if at < 0 {
		var known []string
		for _, column := range table.Columns {
			known = append(known, column.Title)
		}
		return Key{}, &ColumnError{Resource: r.GroupResource.String(), Title: c.title, Known: known}
	}
	cells, err := table.Cells(i, columns.Row{Name: i.ShownName(), Meta: meta, Now: c.now})
	if err != nil {
		return Key{}, nil
	}
	return keyOf(cells[at]), nil
}
