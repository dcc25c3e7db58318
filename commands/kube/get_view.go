package kube

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// objectsWriter prints objects while they arrive. Its errors are those of the output. A watch calls End
// after the list and after each change.
type objectsWriter interface {
	Add(*objects.Item) error
	End() error
}

// newObjectsWriter returns the writer for the format. A value that cannot be read is
// passed to skip.
func newObjectsWriter(a *app.App, s *sources.Objects, selections []objects.Selection, o *kubeGetOptions, skip func(error)) (objectsWriter, error) {
	names := namesOf(selections)
	single := len(selections) == 1 && selections[0].One() && (len(s.Prefixes) == 1 || selections[0].Key != "")
	view, err := newPathWriter(a, o, single, skip)
	switch {
	case err != nil:
		return nil, err
	case view != nil:
	case a.Format == output.Name:
		view = &objectNames{bufio.NewWriter(a.Out), names}
	case a.Format == output.YAML, a.Format == output.JSON:
		l := newObjectList(a, single)
		if o.watch.enabled {
			l = newObjectStream(a, &o.watch)
		}
		l.shown, l.skip = o.ShownFields, skip
		view = l
	default:
		t := newObjectTable(a, s, selections, names, skip)
		t.noHeaders, t.withLabels, t.labelColumns, t.withType = o.noHeaders, o.showLabels, o.labelColumns, t.withType || o.showKind
		t.watch, t.sortBy = &o.watch, strings.ToLower(o.sortBy)
		if _, hasEvents := names["events"]; hasEvents && o.sortBy == "" {
			return newEventsByTime(a, t), nil
		}
		view = t
	}
	if o.sortBy == "" {
		return view, nil
	}
	return newSortedObjects(a, view, o.sortBy, names, s.Taken)
}

// ResourceNames are the resources of the selected objects, by their names with the group.
type ResourceNames map[string]objects.Resource

func namesOf(selections []objects.Selection) ResourceNames {
	all := make(ResourceNames)
	for _, s := range selections {
		all[s.Resource.GroupResource.String()] = s.Resource
	}
	return all
}

// Resource returns the resource of an object. That of an etcd key is not among the selected
// ones.
func (n ResourceNames) Resource(i *objects.Item) objects.Resource {
	if r, ok := n[i.GroupResource()]; ok {
		return r
	}
	gr := kube.GroupResource{Group: i.Group, Resource: i.Resource}
	r, ok := kube.BuiltIn(gr)
	if !ok {
		r.GroupResource = gr
	}
	return objects.Resource{Resource: r}
}

// typeAndName returns the name of an object as kubectl prints and accepts it, such as
// "deployment.apps/web".
func (n ResourceNames) typeAndName(i *objects.Item) string {
	r := n.Resource(i)
	name := cmp.Or(strings.ToLower(r.Kind), r.GroupResource.Resource)
	if r.Group != "" {
		name += "." + r.Group
	}
	return name + "/" + i.ShownName()
}

// objectNames prints a line for each object.
type objectNames struct {
	w     *bufio.Writer
	names ResourceNames
}

func (n *objectNames) Add(i *objects.Item) error {
	_, err := fmt.Fprintln(n.w, output.Printable(n.names.typeAndName(i)))
	return err
}

func (n *objectNames) End() error { return n.w.Flush() }

// objectTable prints a row for each object, and a table for each resource.
type objectTable struct {
	out   io.Writer
	wide  bool
	now   *time.Time // at which ages end; a watch advances it
	watch *objectWatch
	names ResourceNames
	skip  func(error)

	withPrefix, withNamespace, withType bool
	withLabels, noHeaders, byKey        bool
	sortBy                              string
	labelColumns                        []string
	canOpen                             bool // encrypted values should be readable

	resource   string // of the current table
	namespaced bool   // it has a column for the namespace
	table      *columns.Table
	stored     int // the place of the columns about the stored value
	rows       *output.Rows
}

func newObjectTable(a *app.App, s *sources.Objects, selections []objects.Selection, names ResourceNames, skip func(error)) *objectTable {
	t := &objectTable{
		out: a.Screen(a.Out), wide: a.Wide(), now: &s.Taken, names: names, skip: skip,
		withPrefix: len(s.Prefixes) > 1, canOpen: s.Opener != nil, withType: len(names) > 1,
	}
	for _, sel := range selections {
		t.withNamespace = t.withNamespace || (sel.Resource.Namespaced && (sel.Namespace == "" || sel.Namespace != selections[0].Namespace))
		if sel.Key != "" {
			t.withType, t.byKey = true, true
		}
	}
	return t
}

// storedColumns say what etcd stores of an object.
func storedColumns() []string { return []string{"size", "revision", "last writer"} }

// begin begins the table of a resource.
func (t *objectTable) begin(r objects.Resource) error {
	if t.rows != nil {
		if err := t.End(); err != nil {
			return err
		}
		fmt.Fprintln(t.out)
	}
	t.resource, t.table = r.GroupResource.String(), columns.NewTable(r, t.wide)
	t.namespaced = (t.withNamespace && r.Namespaced) || t.byKey
	header := t.leading("event", "prefix", "namespace")
	for _, c := range t.table.Columns {
		header = append(header, c.Title)
	}
	t.stored = len(header)
	if header[t.stored-1] == "message" { // long text comes last, and is wrapped
		t.stored--
	}
	header = slices.Insert(header, t.stored, t.shownStored(storedColumns()...)...)
	for _, label := range t.labelColumns {
		header = append(header, path.Base(label))
	}
	if t.withLabels {
		header = append(header, "labels")
	}
	t.rows = output.NewRows(t.out, header...)
	t.rows.NoHeader, t.rows.Remarked, t.rows.Squeezable = t.noHeaders, "restarts", true
	t.rows.Optional = slices.DeleteFunc(t.table.Optional(), func(title string) bool { return title == t.sortBy })
	return nil
}

// leading returns the cells that the table shows before the name.
func (t *objectTable) leading(event, prefix, namespace string) (cells []string) {
	if t.watch.withEvents {
		cells = append(cells, fmt.Sprintf("%-*s", len(objects.WatchModified), event))
	}
	if t.withPrefix {
		cells = append(cells, prefix)
	}
	if t.namespaced {
		cells = append(cells, namespace)
	}
	return cells
}

// shownStored selects among the cells of the storedColumns: all in a wide table, otherwise the one that sorts the table.
func (t *objectTable) shownStored(cells ...string) (shown []string) {
	for i, title := range storedColumns() {
		if t.wide || title == t.sortBy {
			shown = append(shown, cells[i])
		}
	}
	return shown
}

func (t *objectTable) Add(i *objects.Item) error {
	if r := t.names.Resource(i); t.rows == nil || r.GroupResource.String() != t.resource {
		if err := t.begin(r); err != nil {
			return err
		}
	}
	cells, writer, err := t.cells(i)
	if err != nil {
		t.skip(err)
		return nil
	}
	row := append(t.leading(t.watch.event, i.Prefix, cmp.Or(i.Namespace, "-")), cells...)
	row = slices.Insert(row, t.stored, t.shownStored(output.Bytes(int64(i.Stored)), strconv.FormatInt(i.ModRevision, 10), cmp.Or(writer, "-"))...)
	for _, label := range t.labelColumns {
		row = append(row, labelOf(i, label))
	}
	if t.withLabels {
		row = append(row, columns.Labels(i))
	}
	return t.rows.Add(row)
}

// labelOf returns the value of one label of an object.
func labelOf(i *objects.Item, label string) string {
	meta, err := i.Meta()
	if err != nil {
		return "-" // an encrypted object
	}
	return meta.Labels[label]
}

// cells returns the cells of the resource's own columns, and who wrote the object last. An
// encrypted object has a row, too.
func (t *objectTable) cells(i *objects.Item) (cells []string, writer string, err error) {
	row := columns.Row{Name: i.ShownName(), Now: *t.now}
	if t.withType {
		row.Name = t.names.typeAndName(i)
	}
	row.Meta, err = i.Meta()
	encrypted, isEncrypted := errors.AsType[*objects.EncryptedError](err)
	switch {
	case isEncrypted:
		if t.canOpen {
			t.skip(err)
		}
		return t.table.Unread(row.Name, "(encrypted)"), "(" + encrypted.Error() + ")", nil
	case err != nil:
		return nil, "", err
	}
	cells, err = t.table.Cells(i, row)
	return cells, row.Meta.LastWriter(), err
}

func (t *objectTable) End() error {
	if t.rows == nil {
		return nil
	}
	err := t.rows.Flush()
	if !t.watch.enabled {
		t.rows.Footer("")
	}
	return err
}
