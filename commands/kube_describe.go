package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeDescribeHelp = `Shows the fields of objects as a tree, how etcd stores them, and their Events,
oldest first. The arguments are those of kube get, which also prints YAML and
JSON. The values in Secrets, and their annotations, are replaced by their size.

Exit codes: 0 shown; 1 failed, or an object or its namespace does not exist; 2
wrong usage, or the revision is not available; 3 the SOURCE is damaged; 4 a
value is encrypted or damaged, or the SOURCE is unreadable.`

func newKubeDescribeCmd(a *app.App) *cobra.Command {
	o := kubeGetOptions{describe: true}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgObject, app.ArgMore).FlagTakes("namespace", app.ArgNamespaces),
		Use:         "describe RESOURCE [NAME...] | RESOURCE/NAME... | KEY...",
		Short:       "Show objects in detail, with their Events", Long: kubeDescribeHelp,
		Example: "  etcdkit kube describe deployment web -n shop\n  etcdkit kube describe pods -n shop -l app=web --from backup.db",
		Args:    app.Named(cobra.MinimumNArgs(1)),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args) }),
	}
	o.bindSelection(cmd)
	return app.Formats(cmd, output.Simple)
}

// descriptions prints each object as a tree.
type descriptions struct {
	a       *app.App
	decoder *objects.Decoder
	names   resourceNames
	now     time.Time
	skip    func(error)
	events  map[eventSubject][]describedEvent
	unread  int // Events
	written bool
}

// eventSubject is the object that an Event is about.
type eventSubject struct{ prefix, kind, namespace, name string }

type describedEvent struct {
	uid            string // of the subject
	seen           time.Time
	revision       int64
	tone           output.Tone
	title, message string
}

// newDescriptions reads the Events that may be about the selected objects.
func newDescriptions(ctx context.Context, a *app.App, s *kubeSource, selections []objects.Selection, skip func(error)) (objectsWriter, error) {
	d := &descriptions{
		a: a, decoder: objects.NewDecoder(), names: namesOf(selections), now: s.Taken, skip: skip,
		events: map[eventSubject][]describedEvent{},
	}
	events := objects.Selection{Namespace: selections[0].Namespace}
	events.Resource.Resource, _ = kube.BuiltIn(kube.GroupResource{Resource: "events"})
	for _, sel := range selections {
		if !sel.Resource.Namespaced || sel.Namespace != events.Namespace {
			events.Namespace = ""
		}
	}
	_, err := s.Each(ctx, events, func(i *objects.Item) error {
		d.addEvent(i, selections)
		return nil
	})
	return d, err
}

// addEvent keeps an Event if the name of its subject is selected.
func (d *descriptions) addEvent(i *objects.Item, selections []objects.Selection) {
	o, err := i.Decode(d.decoder)
	if err != nil {
		d.unread++
		return
	}
	o.Mask()
	at := func(path string) string {
		text, _ := o.Fields.Get(strings.Split(path, ".")...).(string)
		return text
	}
	subject := eventSubject{i.Prefix, at("involvedObject.kind"), at("involvedObject.namespace"), at("involvedObject.name")}
	if !slices.ContainsFunc(selections, func(s objects.Selection) bool { return s.Name == "" || s.Name == subject.name }) {
		return
	}
	age := "-"
	seen, err := time.Parse(time.RFC3339, cmp.Or(at("series.lastObservedTime"), at("lastTimestamp"), at("eventTime"), at("metadata.creationTimestamp")))
	if err == nil {
		age = output.Age(d.now.Sub(seen)) + " ago"
	}
	if count := cmp.Or(scalarText(o.Fields.Get("series", "count")), scalarText(o.Fields.Get("count"))); count != "" && count != "1" {
		age += " (x" + count + ")"
	}
	title := fmt.Sprintf("%-7s  %s  %s", at("type"), at("reason"), age)
	if from := cmp.Or(at("source.component"), at("reportingComponent")); from != "" {
		title += ", from " + from
	}
	d.events[subject] = append(d.events[subject], describedEvent{at("involvedObject.uid"), seen, i.ModRevision, output.ToneOf(at("type")), title, at("message")})
}

func (d *descriptions) Add(i *objects.Item) error {
	o, err := i.Decode(d.decoder)
	if err != nil {
		d.skip(err)
		return nil
	}
	meta := o.Meta()
	o.HideManagedFields()
	o.Mask()
	return d.a.Print(output.Result{Simple: func(w io.Writer) {
		if d.written {
			fmt.Fprintln(w)
		}
		d.written = true
		output.Lead(w, 2, output.Strong, d.names.typeAndName(i), "")
		writeTree(w, "  ", d.summary(i, meta))
		writeContainers(w, o)
		output.Heading(w, "\nFields")
		writeTree(w, "  ", o.Fields)
		output.Heading(w, "\nIn etcd")
		writeTree(w, "  ", storedFields(i, meta))
		output.Heading(w, "\nEvents")
		writeObjectEvents(w, d.events[eventSubject{i.Prefix, o.Kind, meta.Namespace, meta.Name}], meta)
	}})
}

func (d *descriptions) End() error {
	if d.unread > 0 && d.written {
		d.a.Warn("%s could not be read. To see why, run:%s", output.Count(d.unread, "Event"), hint.Command("etcdkit", "kube", "get", "events", "-A"))
	}
	return nil
}

// writeObjectEvents writes the Events of an object, except those of an earlier object with its name.
func writeObjectEvents(w io.Writer, events []describedEvent, meta *objects.Meta) {
	// The kubelet identifies a Node by its name, and a static Pod by a hash.
	uids := []string{"", meta.UID, meta.Name, meta.Annotations["kubernetes.io/config.mirror"]}
	slices.SortFunc(events, func(a, b describedEvent) int {
		return cmp.Or(a.seen.Compare(b.seen), cmp.Compare(a.revision, b.revision))
	})
	const margin = "           "
	found := false
	for _, e := range events {
		if slices.Contains(uids, e.uid) {
			found = true
			output.Lead(w, len(margin), e.tone, "  "+e.title, "")
			writeBranch(w, margin, e.message)
		}
	}
	if !found {
		fmt.Fprintln(w, "  no Events found")
	}
}

// storedFields returns what etcd knows of an object.
func storedFields(i *objects.Item, meta *objects.Meta) objects.Fields {
	fields := objects.Fields{
		{Name: "key", Value: strings.TrimSuffix(string(i.Record.Key), i.Name) + i.ShownName()},
		{Name: "size", Value: output.Bytes(int64(i.Stored))},
		{Name: "created", Value: fmt.Sprint("revision ", i.CreateRevision)},
		{Name: "changed", Value: fmt.Sprint("revision ", i.ModRevision)},
		{Name: "writes", Value: i.Version},
		{Name: "last writer", Value: cmp.Or(meta.LastWriter(), "-")},
	}
	if i.Lease != 0 {
		fields = append(fields, objects.Field{Name: "lease", Value: fmt.Sprintf("%016x", i.Lease)})
	}
	return fields
}

// writeTree writes fields with aligned values. lead begins the first line, and the others are indented as far.
func writeTree(w io.Writer, lead string, fields objects.Fields) {
	const longestAligned = 30
	width, margin := 0, strings.Repeat(" ", len(lead))
	for _, f := range fields {
		if scalarText(f.Value) != "" && len(f.Name) <= longestAligned {
			width = max(width, len(f.Name)+len(":"))
		}
	}
	for _, f := range fields {
		if f.Value == nil {
			continue
		}
		if text := scalarText(f.Value); text != "" && !strings.Contains(text, "\n") {
			output.Lead(w, len(lead)+width+2, output.Advised, fmt.Sprintf("%s%-*s", lead, width, f.Name+":"), "  "+text)
		} else {
			output.Lead(w, len(lead), output.Advised, lead+f.Name+":", "")
			writeBranch(w, margin+"  ", f.Value)
		}
		lead = margin
	}
}

// writeBranch writes a value on lines of its own.
func writeBranch(w io.Writer, lead string, value any) {
	margin := strings.Repeat(" ", len(lead))
	for line := range strings.Lines(scalarText(value)) {
		output.Lead(w, len(lead), output.Neutral, "", lead+strings.TrimSuffix(line, "\n"))
		lead = margin
	}
	switch v := value.(type) {
	case objects.Fields:
		writeTree(w, lead, v)
	case []any:
		for _, element := range v {
			writeBranch(w, lead+"- ", element)
			lead = margin
		}
	}
}

// scalarText returns a value as text, or "" if it contains further values.
func scalarText(value any) string {
	switch v := value.(type) {
	case nil:
	case objects.Fields:
		if len(v) == 0 {
			return "{}"
		}
	case []any:
		if len(v) == 0 {
			return "[]"
		}
	case []byte:
		return "<" + output.Count(len(v), "byte") + ">"
	default:
		return cmp.Or(fmt.Sprint(v), `""`)
	}
	return ""
}
