package kube

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeEventsHelp = `Shows Events, oldest first, like "kube get events". --for selects those of one
object, even if it has been deleted.

Exit codes: 0 shown; 1 failed, or the namespace does not exist; 2 wrong usage,
or the revision is not available; 3 the SOURCE is damaged; 4 a value is
encrypted or damaged, or the SOURCE is unreadable.`

type kubeEventsOptions struct {
	kubeGetOptions
	subject string
	types   string
}

func newKubeEventsCmd(a *app.App) *cobra.Command {
	var o kubeEventsOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().FlagTakes("namespace", app.ArgNamespaces).FlagTakes("for", app.ArgOneObject).
			CommonFlags("namespace all-namespaces for types watch from"),
		Use: "events", Short: "Show Events, oldest first", Long: kubeEventsHelp,
		Example: "  etcdkit kube events -A --types Warning\n  etcdkit kube events -n shop --for deployment/web",
		Args:    cobra.NoArgs,
		RunE:    a.Run(func(ctx context.Context, _ []string) error { return o.runEvents(ctx, a) }),
	}
	o.bindSelection(cmd)
	o.watch.bind(cmd)
	fs := cmd.Flags()
	fs.StringVar(&o.subject, "for", "", "show only the Events of this object, such as pod/web")
	fs.StringVar(&o.types, "types", "", "show only Events of these types: Normal, Warning")
	fs.BoolVar(&o.noHeaders, "no-headers", false, "omit the titles of the columns")
	settings.Filled(fs, "for")
	return app.Formats(cmd, output.Simple, output.Table, output.Wide, output.YAML, output.JSON, output.Name, output.JSONPath, output.GoTemplate, columnsFormat)
}

// runEvents runs kube get with the field selector that the flags stand for.
func (o *kubeEventsOptions) runEvents(ctx context.Context, a *app.App) error {
	if err := o.parse(a, []string{"events"}); err != nil {
		return cli.Usage(err)
	}
	switch strings.ToLower(o.types) {
	case "normal":
		o.fields = o.fields.And("type", "Normal")
	case "warning":
		o.fields = o.fields.And("type", "Warning")
	case "", "normal,warning", "warning,normal":
	default:
		return cli.Usagef("invalid --types %q: want Normal, Warning or both", o.types)
	}
	resource, name, _ := strings.Cut(o.subject, "/")
	if o.subject != "" && (resource == "" || name == "") {
		return cli.Usagef("invalid --for %q: want RESOURCE/NAME, such as pod/web", o.subject)
	}
	o.Expected = objects.Expected(ctx, o.targets, o.namespaces[0], o.Revision)
	return o.With(ctx, a, o.From, func(s *sources.Objects) error {
		if name != "" {
			found, err := s.FindResource(ctx, resource, func(err error) { a.Warn("%v", err) })
			if err != nil {
				return sources.AdviseResource(err)
			}
			o.fields = o.fields.And("involvedObject.name", name)
			if found.Kind != "" { // unknown without a definition
				o.fields = o.fields.And("involvedObject.kind", found.Kind)
			}
		}
		return runKubeGet(ctx, a, s, &o.kubeGetOptions)
	})
}
