package commands

import (
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// summary returns the cells of "kube get -o wide" that have a value.
func (d *descriptions) summary(i *objects.Item, meta *objects.Meta) (fields objects.Fields) {
	if i.Namespace != "" {
		fields = append(fields, objects.Field{Name: "namespace", Value: i.Namespace})
	}
	table := columns.NewTable(d.names.resource(i), true)
	cells, err := table.Cells(i, columns.Row{Meta: meta, Now: d.now}) // without the name, which is the title
	if err != nil {
		d.skip(err)
	}
	for n, cell := range cells {
		if cell != "" && cell != "<none>" {
			fields = append(fields, objects.Field{Name: table.Columns[n].Title, Value: cell})
		}
	}
	return fields
}

// writeContainers writes the state of each container of a Pod.
func writeContainers(w io.Writer, o *objects.Object) {
	if o.Kind != "Pod" {
		return
	}
	for _, kind := range []struct{ title, field string }{
		{"Init container", "initContainerStatuses"}, {"Container", "containerStatuses"}, {"Ephemeral container", "ephemeralContainerStatuses"},
	} {
		statuses, _ := o.Fields.Get("status", kind.field).([]any)
		for _, status := range statuses {
			c, _ := status.(objects.Fields)
			fmt.Fprintln(w)
			output.Lead(w, 2, output.Strong, kind.title+" "+scalarText(c.Get("name")), "")
			writeTree(w, "  ", objects.Fields{
				{Name: "state", Value: containerState(c, "state")},
				{Name: "last state", Value: containerState(c, "lastState")},
				{Name: "restarts", Value: c.Get("restartCount")},
			})
		}
	}
}

// containerState returns a text such as "terminated, OOMKilled, exit code 137", or nil without a state.
func containerState(container objects.Fields, field string) any {
	for _, state := range []string{"waiting", "running", "terminated"} {
		details, ok := container.Get(field, state).(objects.Fields)
		if !ok {
			continue
		}
		text := state
		if reason, _ := details.Get("reason").(string); reason != "" {
			text += ", " + reason
		}
		if code := scalarText(details.Get("exitCode")); code != "" {
			text += ", exit code " + code
		}
		return text
	}
	return nil
}
