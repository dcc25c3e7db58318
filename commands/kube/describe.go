package kube

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/describe"
)

const kubeDescribeHelp = `Shows objects in detail: their settings, state and conditions, how etcd stores
them, and their Events, oldest first. Also lists related objects, such as the Pods
of a Node, the ReplicaSets of a Deployment and the endpoints of a Service.

The arguments are those of kube get. If no object has the NAME, all objects whose
names begin with it are shown. Common defaults are omitted; "kube get -o yaml"
shows every field. The values in Secrets, and their annotations, are replaced by
their size.

Exit codes: 0 shown; 1 failed, or an object or its namespace does not exist; 2
wrong usage, or the revision is not available; 3 the SOURCE is damaged; 4 a
value is encrypted or damaged, or the SOURCE is unreadable.`

func newKubeDescribeCmd(a *app.App) *cobra.Command {
	o := kubeGetOptions{describe: true}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().Takes(app.ArgObject, app.ArgMore).FlagTakes("namespace", app.ArgNamespaces).
			CommonFlags("namespace all-namespaces selector from rev"),
		Use:   "describe RESOURCE [NAME...] | RESOURCE/NAME... | KEY...",
		Short: "Show objects in detail, with their Events", Long: kubeDescribeHelp,
		Example: "  etcdkit kube describe deployment web -n shop\n  etcdkit kube describe pods -n shop -l app=web --from backup.db",
		Args:    app.Named(cobra.MinimumNArgs(1)),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args) }),
	}
	o.bindSelection(cmd)
	cmd.Flags().BoolVar(&o.showEvents, "show-events", true, "show the Events of each object; =false omits them")
	return app.Formats(cmd, output.Simple, output.Wide)
}

// descriptions prints each object as a tree.
type descriptions struct {
	*describe.Describer
	a       *app.App
	names   ResourceNames
	skip    func(error)
	source  []string // the flags that select the same objects again
	written bool
}

// newDescriptions reads what is related to the selected objects. It changes a selection whose name does
// not exist to all names with this beginning.
func (o *kubeGetOptions) newDescriptions(ctx context.Context, a *app.App, s *sources.Objects, selections []objects.Selection, skip func(error)) (objectsWriter, error) {
	if selections[0].Name != "" { // all have a name, or none has
		exists, err := s.ExistEach(ctx, selections)
		if err != nil {
			return nil, err
		}
		for n := range selections {
			selections[n].Partial = !exists[n]
		}
	}
	d := &descriptions{Describer: describe.New(s.Taken), a: a, names: namesOf(selections), skip: skip}
	d.source, d.SkipEvents = sources.AccessFlags(o.FlagSet), !o.showEvents
	for _, name := range []string{"from", "rev", "encryption-config"} {
		if name == "from" && o.Pinned != "" {
			d.source = append(d.source, "--from", o.Pinned)
		} else if o.FlagSet.Changed(name) {
			d.source = append(d.source, "--"+name, o.FlagSet.Lookup(name).Value.String())
		}
	}
	return d, d.ReadRelated(ctx, s.Reader, selections)
}

func (d *descriptions) Add(i *objects.Item) error {
	fields, err := d.Describe(i, d.names.Resource(i))
	if err != nil {
		defer d.skip(err)
	}
	return d.a.Print(output.Result{Simple: func(w io.Writer) {
		if d.written {
			fmt.Fprint(w, "\n\n")
		}
		d.written = true
		WriteTree(w, "", fields)
	}})
}

func (d *descriptions) End() error {
	if !d.written {
		return nil
	}
	for _, resource := range slices.Sorted(maps.Keys(d.Unread)) {
		d.a.Warn("related %s may be missing: %s could not be read. To see why, run:%s",
			resource, output.Count(d.Unread[resource], "value"), hint.Command(append([]string{"etcdkit", "kube", "get", resource, "-A"}, d.source...)...))
	}
	return nil
}

// WriteTree writes fields with aligned values. lead begins the first line, and the others are indented as far.
func WriteTree(w io.Writer, lead string, fields objects.Fields) {
	const longestAligned = 26
	width, margin := 0, strings.Repeat(" ", len(lead))
	for _, f := range fields {
		if LinesBeside(f.Value) != nil && len(f.Name) <= longestAligned {
			width = max(width, len(f.Name)+len(":"))
		}
	}
	for _, f := range fields {
		if f.Value == nil {
			continue
		}
		title, lines := lead+f.Name+":", LinesBeside(f.Value)
		for _, line := range lines {
			output.Labeled(w, fmt.Sprintf("%-*s  ", len(lead)+width, title), valueTone(f.Name, line), line)
			title = strings.Repeat(" ", len(title))
		}
		if lines == nil {
			output.Lead(w, len(lead), output.Advised, title, "")
			writeBranch(w, margin+"  ", f.Value)
		}
		lead = margin
	}
}

// valueTone returns the tone of a value. Only states have one.
func valueTone(title, value string) output.Tone {
	switch strings.TrimSpace(title) {
	case "Status", "State", "Reason", "Ready":
		return output.ToneOf(value)
	}
	return output.Neutral
}

// LinesBeside returns the lines of a value that is printed beside its title, or nil if it is printed below.
func LinesBeside(value any) []string {
	if lines, ok := value.(describe.Lines); ok {
		return strings.Split(strings.TrimSuffix(strings.Join(lines, "\n"), "\n"), "\n")
	}
	if text := ScalarText(value); text != "" && !strings.Contains(text, "\n") {
		return []string{text}
	}
	return nil
}

// writeDescribedTable writes an indented table, without the empty columns at its end.
func writeDescribedTable(w io.Writer, margin string, t describe.Table) {
	used := 1
	for _, row := range t.Rows {
		for n, cell := range row {
			if cell != "" {
				used = max(used, n+1)
			}
		}
	}
	rows := output.NewRows(w, append([]string{margin + t.Header[0]}, t.Header[1:used]...)...)
	rows.Optional = t.Optional
	for _, row := range t.Rows {
		cells := make([]string, used)
		for n := range cells {
			cells[n] = cmp.Or(strings.Join(strings.Fields(row[n]), " "), "-")
		}
		cells[0] = margin + cells[0]
		_ = rows.Add(cells) // w keeps its first error
	}
	_ = rows.Flush()
	rows.Footer(margin)
}

// writeBranch writes a value on lines of its own.
func writeBranch(w io.Writer, lead string, value any) {
	margin := strings.Repeat(" ", len(lead))
	for line := range strings.Lines(ScalarText(value)) {
		output.Lead(w, len(lead), output.Neutral, "", lead+strings.TrimSuffix(line, "\n"))
		lead = margin
	}
	switch v := value.(type) {
	case describe.Table:
		writeDescribedTable(w, margin, v)
	case objects.Fields:
		WriteTree(w, lead, v)
	case []any:
		for _, element := range v {
			writeBranch(w, lead+"- ", element)
			lead = margin
		}
	}
}

// ScalarText returns a value as text, or "" if it contains further values.
func ScalarText(value any) string {
	switch v := value.(type) {
	case nil, describe.Table:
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
