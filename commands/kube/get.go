package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeGetHelp = `Shows the objects that Kubernetes stores in etcd. The arguments are those of
kubectl get. RESOURCE can also be a custom resource, several resources with commas
between them, or all. An etcd key selects the object that it stores.

The table has the columns of kubectl. -o wide adds the size of the stored value, the
revision of its last change, and the field manager that wrote last. In a backup, AGE
is the age at its time.
--sort-by sorts by a column, such as size, or by a JSONPath. A table of Events
is sorted by time, oldest first.

--watch, or -w without a format, then prints each change until Ctrl-C.

The values in Secrets, and their annotations, are replaced by their size. YAML and JSON
omit metadata.managedFields unless you use --show-managed-fields.

Exit codes: 0 shown; 1 failed, or an object or its namespace does not exist; 2
wrong usage, or the revision is not available; 3 the SOURCE is damaged; 4 a value
is encrypted or damaged, or the SOURCE is unreadable.`

type kubeGetOptions struct {
	sources.KubeFlags
	namespace     string
	allNamespaces bool
	selector      string
	fieldSelector string
	sortBy        string
	noHeaders     bool
	showLabels    bool
	labelColumns  []string
	showKind      bool
	ignoreMissing bool
	describe      bool
	showEvents    bool
	watch         objectWatch
	ShownFields

	targets    []objects.Target // from the arguments
	labels     objects.LabelSelector
	fields     objects.FieldSelector
	namespaces []string // one is "" for all
	rejected   int      // objects that the selectors have excluded
}

func newKubeGetCmd(a *app.App) *cobra.Command {
	var o kubeGetOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().Takes(app.ArgObject, app.ArgMore).FlagTakes("namespace", app.ArgNamespaces).
			CommonFlags("namespace all-namespaces selector watch from rev output").
			FlagGroup("Which objects", "namespace all-namespaces selector field-selector ignore-not-found from rev consistency etcd-prefix encryption-config").
			FlagGroup("Watching", "watch watch-only output-watch-events").
			FlagGroup("What to print", "sort-by no-headers show-labels label-columns show-kind show-managed-fields show-secrets"),
		Use: "get RESOURCE [NAME...] | RESOURCE/NAME... | KEY...", Short: "Show objects as a table, YAML or JSON", Long: kubeGetHelp,
		Example: "  etcdkit kube get pods -A\n  etcdkit kube get deployments,services -n shop -l app=web --from backup.db\n" +
			"  etcdkit kube get configmap/settings -o yaml --rev 1200\n" +
			"  etcdkit kube get pods -n shop,payments --sort-by size --no-headers\n" +
			"  etcdkit kube get pods -A -o jsonpath='{.items[*].metadata.name}'",
		Args: app.Named(cobra.MinimumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args) }),
	}
	o.bindSelection(cmd)
	fs := cmd.Flags()
	fs.StringVar(&o.sortBy, "sort-by", "", "sort by a column, such as size or age, or by a JSONPath, such as .metadata.creationTimestamp")
	fs.BoolVar(&o.noHeaders, "no-headers", false, "omit the titles of the columns")
	fs.BoolVar(&o.showLabels, "show-labels", false, "show the labels in the last column")
	fs.StringSliceVarP(&o.labelColumns, "label-columns", "L", nil, "add a column for each of these labels, such as app,tier")
	fs.BoolVar(&o.showKind, "show-kind", false, "show the kind before each name, such as pod/web")
	fs.BoolVar(&o.ignoreMissing, "ignore-not-found", false, "exit with 0 and without a message if an object does not exist")
	settings.Filled(fs, "sort-by")
	o.watch.bind(cmd)
	o.ShownFields.bind(cmd)
	return app.Formats(cmd, output.Simple, output.Table, output.Wide, output.YAML, output.JSON, output.Name, output.JSONPath, output.GoTemplate, columnsFormat)
}

// bindSelection adds the flags that select a source and its objects.
func (o *kubeGetOptions) bindSelection(cmd *cobra.Command) {
	o.KubeFlags.Bind(cmd, true)
	fs := cmd.Flags()
	fs.StringVarP(&o.namespace, "namespace", "n", "default", "show objects in this namespace, or in several, separated by commas")
	fs.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "show objects in all namespaces")
	fs.StringVarP(&o.selector, "selector", "l", "", "show objects with these labels, such as app=web,tier!=cache")
	fs.StringVar(&o.fieldSelector, "field-selector", "", "show objects with these values in any fields, such as spec.nodeName=worker-1,status.phase!=Running")
	settings.Filled(fs, "namespace")
	settings.DefaultNamespace(fs)
}

// run opens the source and prints the objects that the arguments select.
func (o *kubeGetOptions) run(ctx context.Context, a *app.App, args []string) error {
	if err := o.parse(a, args); err != nil {
		return cli.Usage(err)
	}
	if err := o.confirm(a); err != nil {
		return err
	}
	for _, namespace := range o.namespaces {
		o.Expected = append(o.Expected, objects.Expected(ctx, o.targets, namespace, o.Revision)...)
	}
	o.NeedsSecrets = o.secrets
	return o.ShowIntact(ctx, a, o.From, func() error {
		return o.With(ctx, a, o.From, func(s *sources.Objects) error { return runKubeGet(ctx, a, s, o) })
	})
}

// newView returns the writer of the command.
func (o *kubeGetOptions) newView(ctx context.Context, a *app.App, s *sources.Objects, selections []objects.Selection, skip func(error)) (objectsWriter, error) {
	if o.describe {
		return o.newDescriptions(ctx, a, s, selections, skip)
	}
	view, err := newObjectsWriter(a, s, selections, o, skip)
	if err != nil {
		return nil, cli.Usage(err)
	}
	return view, nil
}

// parse checks the arguments and flags before anything is read.
func (o *kubeGetOptions) parse(a *app.App, args []string) (err error) {
	isTable := a.Format == output.Simple || a.Format == output.Table
	switch {
	case o.secrets && (isTable || a.Format == output.Name):
		return errors.New("--show-secrets requires -o yaml or -o json")
	case o.managed && (isTable || a.Format == output.Name):
		return errors.New("--show-managed-fields requires -o yaml or -o json")
	case len(o.labelColumns) > 0 && !isTable:
		return errors.New("--label-columns adds columns to a table, and cannot be used with -o " + string(a.Format))
	case o.showLabels && !isTable:
		return errors.New("--show-labels adds a column to a table, and cannot be used with -o " + string(a.Format))
	}
	if err := o.watch.parse(o.From); err != nil {
		return err
	}
	if o.allNamespaces {
		o.namespace = ""
	}
	o.namespaces = strings.Split(o.namespace, ",")
	if len(o.namespaces) > 1 && slices.Contains(o.namespaces, "") {
		return fmt.Errorf("invalid --namespace %q: %w", o.namespace, errNamespaces)
	}
	o.targets, err = objects.ParseTargets(args)
	if err != nil {
		return err
	}
	o.fields, err = objects.ParseFieldSelector(o.fieldSelector)
	if err != nil {
		return err
	}
	named := o.targets[0].Name != "" || o.targets[0].Key != ""
	if named && len(o.fields) > 0 {
		return errors.New("--field-selector cannot be used with names or keys")
	}
	o.labels, err = objects.ParseLabelSelector(o.selector)
	if err == nil && len(o.labels) > 0 && named {
		err = errors.New("--selector cannot be used with names or keys")
	}
	return err
}

// runKubeGet prints the objects while they arrive. A value that cannot be read is a
// warning, and an error at the end.
func runKubeGet(ctx context.Context, a *app.App, s *sources.Objects, o *kubeGetOptions) error {
	skipped, encrypted := 0, false
	skip := func(err error) {
		skipped++
		encrypted = encrypted || sources.IsEncrypted(err)
		a.Warn("%v", err)
	}
	selections, err := s.Select(ctx, o.targets, o.namespaces[0], skip)
	if err != nil {
		return sources.AdviseResource(err)
	}
	selections, o.rejected = inNamespaces(selections, o.namespaces), 0
	view, err := o.newView(ctx, a, s, selections, skip)
	if err != nil {
		return err
	}
	query := objects.Query{Selections: selections, Labels: o.labels, Fields: o.fields, Rejected: func() { o.rejected++ }}
	if o.watch.enabled {
		return o.runWatch(ctx, a, s, query, view)
	}
	if a.Format == output.Name && len(o.labels)+len(o.fields) == 0 && o.sortBy == "" {
		for i := range selections {
			selections[i].KeysOnly = true
		}
	}
	found, err := s.Get(ctx, query, view.Add, skip)
	switch err := o.endList(a, view, err); {
	case err != nil:
		return s.AdviseMissing(ctx, err)
	case skipped > 0:
		err := fmt.Errorf("%s could not be read", output.Count(skipped, "value"))
		return cli.CannotTell(sources.AdviseEncrypted(err, encrypted, o.Config))
	case found == 0 && !o.ignoreMissing:
		a.Note("%s", o.explainEmpty(selections))
	}
	return nil
}

// endList completes the output of a list whose reading has ended with err.
func (o *kubeGetOptions) endList(a *app.App, view objectsWriter, err error) error {
	if o.ignoreMissing && errors.Is(err, objects.ErrNotFound) {
		err = nil
	}
	if err == nil || errors.Is(err, objects.ErrNotFound) {
		err = errors.Join(err, view.End())
	}
	for _, path := range o.fields.Missing() {
		a.Warn("no object has the field %s; check its spelling in --field-selector", path)
	}
	return err
}

// explainEmpty says whether the selectors or the namespace caused an empty result.
func (o *kubeGetOptions) explainEmpty(selections []objects.Selection) string {
	var place, next string
	if selections[0].Resource.Namespaced && o.namespace != "" {
		place, next = " in namespace "+strings.Join(o.namespaces, " or "), "; -A shows all namespaces"
	}
	var flags []string
	if o.selector != "" {
		flags = append(flags, "-l", o.selector)
	}
	if o.fieldSelector != "" {
		flags = append(flags, "--field-selector") // without its values, which may be guesses of a secret
	}
	for _, name := range []string{"for", "types"} {
		if o.FlagSet.Changed(name) {
			flags = append(flags, "--"+name)
		}
	}
	if flags == nil || o.rejected == 0 {
		return "no objects found" + place + next
	}
	return fmt.Sprintf("no objects match %s (checked %s%s)", hint.ShellLine(flags...), output.Count(o.rejected, "object"), place)
}
