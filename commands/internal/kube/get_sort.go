package kube

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/describe"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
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

	warnMissing func() // nil once an object has the path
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
	if s.warnMissing != nil && len(s.all) > 1 {
		defer s.warnMissing()
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.objectsWriter.End()
}

// flush passes on the objects that have arrived.
func (s *sortedObjects) flush() error {
	slices.SortStableFunc(s.all, func(a, b sortedObject) int {
		return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.value.number, b.value.number), strings.Compare(a.value.text, b.value.text))
	})
	for _, o := range s.all {
		if err := s.objectsWriter.Add(o.item); err != nil {
			return err
		}
	}
	s.all = nil
	return nil
}

// maxSortedEvents limits the bytes that are sorted without --sort-by. A flood of Events must not use up the
// memory of a control plane node.
const maxSortedEvents = 32 << 20

// eventsByTime sorts Events, oldest first, and passes other objects on at once.
type eventsByTime struct {
	sortedObjects
	a     *app.App
	bytes int
}

func newEventsByTime(a *app.App, w objectsWriter) *eventsByTime {
	return &eventsByTime{a: a, sortedObjects: sortedObjects{objectsWriter: w, value: byLastSeen(), order: map[string]int{}}}
}

func (e *eventsByTime) Add(i *objects.Item) error {
	if i.GroupResource() == "events" {
		if e.bytes += i.Stored; e.bytes <= maxSortedEvents {
			return e.sortedObjects.Add(i)
		}
	}
	if err := e.flush(); err != nil {
		return err
	}
	return e.objectsWriter.Add(i)
}

func (e *eventsByTime) End() error {
	err := e.sortedObjects.End()
	if e.bytes > maxSortedEvents {
		e.a.Note("the Events are not sorted by time, because they take %s; to sort them in memory, add --sort-by 'last seen'", output.Bytes(int64(e.bytes)))
	}
	e.bytes = 0
	return err
}

// byLastSeen returns the function that sorts Events by their time, and then by their revision.
func byLastSeen() func(*objects.Item) (sortValue, error) {
	decoder := objects.NewDecoder()
	return func(i *objects.Item) (sortValue, error) {
		o, err := i.Decode(decoder)
		if err != nil {
			return sortValue{}, nil // the writer reports it
		}
		return sortValue{float64(describe.LastSeen(o.Fields).UnixMicro()), fmt.Sprintf("%020d", i.ModRevision)}, nil
	}
}

// newSortedObjects returns a writer that sorts by a path, such as .metadata.creationTimestamp, or by a column.
func newSortedObjects(a *app.App, w objectsWriter, by string, names ResourceNames, now time.Time) (objectsWriter, error) {
	s := &sortedObjects{objectsWriter: w, order: map[string]int{}}
	if _, hasEvents := names["events"]; hasEvents && strings.EqualFold(by, "last seen") {
		s.value = byLastSeen()
		return s, nil
	}
	if !strings.ContainsAny(by, ".{") {
		s.value = columnSorter{strings.ToLower(by), names, now, map[string]*columns.Table{}}.value
		return s, nil
	}
	path, err := output.ParsePath(by)
	if err != nil {
		return nil, err
	}
	decoder := objects.NewDecoder()
	s.warnMissing = func() { a.Warn("no object has the field %s; check its spelling in --sort-by", by) }
	s.value = func(i *objects.Item) (sortValue, error) {
		o, err := i.Decode(decoder)
		if err != nil {
			return sortValue{}, nil // the writer reports it
		}
		o.SetResourceVersion(i.ModRevision)
		o.Mask() // the order reveals values
		text, err := path.Cell(columns.Plain(o.Fields))
		if err != nil {
			return sortValue{}, cli.Usage(fmt.Errorf("--sort-by: %w", err))
		}
		if text != "" {
			s.warnMissing = nil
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
	names  ResourceNames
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
	r := c.names.Resource(i)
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
