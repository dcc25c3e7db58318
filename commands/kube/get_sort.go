package kube

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/describe"
	"github.com/etcdkit/etcdkit/objects/order"
)

// sortedObjects passes the objects on at the end, in the order of --sort-by.
type sortedObjects struct {
	objectsWriter
	list        order.List
	warnMissing func() // nil unless the objects are sorted by a path
}

func (s *sortedObjects) Add(i *objects.Item) error {
	err := s.list.Add(i)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("--sort-by: %w", err)
	if missing, ok := errors.AsType[*order.ColumnError](err); ok {
		known := slices.Concat([]string{"namespace"}, storedColumns(), missing.Known)
		err = hint.With(err, "use one of these columns, or a path such as .metadata.creationTimestamp: %s", strings.Join(known, ", "))
	}
	return cli.Usage(err)
}

func (s *sortedObjects) End() error {
	if s.warnMissing != nil && s.list.LacksKeys() {
		defer s.warnMissing()
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.objectsWriter.End()
}

// flush passes on the objects that have arrived.
func (s *sortedObjects) flush() error { return s.list.Drain(s.objectsWriter.Add) }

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
	return &eventsByTime{a: a, objectsWriter: w, list: order.List{By: byLastSeen()}}
}

func (e *eventsByTime) Add(i *objects.Item) error {
	if i.GroupResource() == "events" {
		e.bytes += i.Stored
		if e.bytes <= maxSortedEvents {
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

func byLastSeen() order.By {
	return order.ByTime(func(o *objects.Object) time.Time { return describe.LastSeen(o.Fields) })
}

// newSortedObjects returns a writer that sorts by a path, such as .metadata.creationTimestamp, or by a column.
func newSortedObjects(a *app.App, w objectsWriter, by string, names ResourceNames, now time.Time) (_ objectsWriter, err error) {
	s := &sortedObjects{objectsWriter: w}
	switch _, hasEvents := names["events"]; {
	case hasEvents && strings.EqualFold(by, "last seen"):
		s.list.By = byLastSeen()
	case !strings.ContainsAny(by, ".{"):
		s.list.By = order.ByColumn(by, names.Resource, now)
	default:
		s.list.By, err = order.ByPath(by)
		s.warnMissing = func() { a.Warn("no object has the field %s; check its spelling in --sort-by", by) }
	}
	return s, err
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
