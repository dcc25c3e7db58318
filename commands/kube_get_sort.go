package commands

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// sortedObjects passes the objects on at the end, in the order of --sort-by. Those of different resources
// are not mixed.
type sortedObjects struct {
	objectsWriter
	value func(*objects.Item) (sortValue, error)
	all   []sortedObject
	order map[string]int // of the resources
}

type sortedObject struct {
	item     *objects.Item
	resource int
	value    sortValue
}

// sortValue is what an object is sorted by: a number, and then a text.
type sortValue struct {
	number float64
	text   string
}

func (s *sortedObjects) Add(i *objects.Item) error {
	value, err := s.value(i)
	if err != nil {
		return err
	}
	item, record := *i, *i.Record // valid only now
	record.Key, record.Value = bytes.Clone(record.Key), bytes.Clone(record.Value)
	item.Record = &record
	resource, known := s.order[i.GroupResource()]
	if !known {
		resource = len(s.order)
		s.order[i.GroupResource()] = resource
	}
	s.all = append(s.all, sortedObject{&item, resource, value})
	return nil
}

func (s *sortedObjects) End() error {
	slices.SortStableFunc(s.all, func(a, b sortedObject) int {
		return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.value.number, b.value.number), strings.Compare(a.value.text, b.value.text))
	})
	for _, o := range s.all {
		if err := s.objectsWriter.Add(o.item); err != nil {
			return err
		}
	}
	return s.objectsWriter.End()
}

// newSortedObjects returns a writer that sorts by a path, such as .metadata.creationTimestamp, or by a column.
func newSortedObjects(w objectsWriter, by string, names resourceNames, now time.Time) (objectsWriter, error) {
	s := &sortedObjects{objectsWriter: w, order: map[string]int{}}
	if !strings.ContainsAny(by, ".{") {
		s.value = columnSorter{strings.ToLower(by), names, now, map[string]*columns.Table{}}.value
		return s, nil
	}
	path, err := parsePath(by)
	if err != nil {
		return nil, err
	}
	decoder := objects.NewDecoder()
	s.value = func(i *objects.Item) (sortValue, error) {
		o, err := i.Decode(decoder)
		if err != nil {
			return sortValue{}, nil // the writer reports it
		}
		o.Mask() // the order reveals values, and errors of a path contain them
		text, err := textAt(path, columns.Plain(o.Fields))
		if err != nil {
			return sortValue{}, cli.Usage(fmt.Errorf("--sort-by: %w", err))
		}
		return sortValueOf(text), nil
	}
	return s, nil
}

// sortValueOf returns the value of a text: its leading number counts first. A time does not count as a number.
func sortValueOf(text string) sortValue {
	end := 0
	for end < len(text) && text[end] >= '0' && text[end] <= '9' {
		end++
	}
	if end < len(text) && text[end] == '-' {
		return sortValue{text: text}
	}
	number, _ := strconv.ParseFloat(text[:end], 64) // 0 without digits
	return sortValue{number, text}
}

// columnSorter sorts by a column of the table.
type columnSorter struct {
	title  string
	names  resourceNames
	now    time.Time
	tables map[string]*columns.Table
}

func (c columnSorter) value(i *objects.Item) (sortValue, error) {
	meta, err := i.Meta()
	if err != nil {
		meta = &objects.Meta{} // the writer reports it
	}
	switch c.title {
	case "name":
		return sortValue{text: i.ShownName()}, nil
	case "namespace":
		return sortValue{text: i.Namespace}, nil
	case "size":
		return sortValue{number: float64(i.Stored)}, nil
	case "revision":
		return sortValue{number: float64(i.ModRevision)}, nil
	case "last writer":
		return sortValue{text: meta.LastWriter()}, nil
	case "age":
		return sortValue{number: -float64(meta.Created.Unix())}, nil
	}
	r := c.names.resource(i)
	table := c.tables[i.GroupResource()]
	if table == nil {
		table = columns.NewTable(r, true)
		c.tables[i.GroupResource()] = table
	}
	at := slices.IndexFunc(table.Columns, func(column columns.Column) bool { return strings.EqualFold(column.Title, c.title) })
	if at < 0 {
		known := append([]string{"namespace"}, storedColumns()...)
		for _, column := range table.Columns {
			known = append(known, column.Title)
		}
		return sortValue{}, cli.Usage(hint.With(fmt.Errorf("--sort-by: %s have no column %q", r.GroupResource, c.title),
			"use one of these columns, or a path such as .metadata.creationTimestamp: %s", strings.Join(known, ", ")))
	}
	cells, err := table.Cells(i, columns.Row{Name: i.ShownName(), Meta: meta, Now: c.now})
	if err != nil {
		return sortValue{}, nil
	}
	return sortValueOf(cells[at]), nil
}

// errNamespaces is the error of a list of namespaces with an empty name.
var errNamespaces = errors.New("a namespace is missing in the list")

// inNamespaces returns the selections for each of the namespaces.
func inNamespaces(selections []objects.Selection, namespaces []string) (all []objects.Selection) {
	for _, s := range selections {
		if s.Key != "" || !s.Resource.Namespaced {
			all = append(all, s)
			continue
		}
		for _, s.Namespace = range namespaces {
			all = append(all, s)
		}
	}
	return all
}
