package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	sourcescmd "github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const kubeDiffHelp = `Lists the Kubernetes objects that B has and A lacks (added), that A has and B lacks
(removed), and that differ (changed), with the changed fields. --patch shows unified
diffs of their YAML, and --summary counts the objects by resource and namespace.

Ignores what changes all the time: events, leases, status, managedFields,
resourceVersion and generation. --all includes them. The values in Secrets are
replaced by their sizes; a Secret also counts as changed if only its bytes differ.

` + sourcescmd.HelpOfTwo + `

Exit codes: 0 equal; 2 wrong usage, or a revision does not exist; 3 A and B
differ; 4 A, B or an object in them cannot be read.`

type kubeDiffOptions struct {
	sourcescmd.KubeFlags
	objects.DiffOptions
	toRev     int64
	summary   bool
	namespace string
	resources []string

	named []*namedObject // from resources
}

// namedObject is an object that --resource names, or all objects of a resource.
type namedObject struct {
	target    string
	name      string             // "" for all
	resources []objects.Resource // that can have it
	differs   bool
}

func newKubeDiffCmd(a *app.App) *cobra.Command {
	var o kubeDiffOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().Takes(app.ArgSourceOrLive, app.ArgSourceOrLive).Lists().
			CommonFlags("namespace resource summary patch rev to-rev"),
		Use: "diff A B", Short: "List the objects that differ between two sources", Long: kubeDiffHelp,
		Example: "  etcdkit kube diff @main live --summary\n  etcdkit kube diff backup.db live -n payments --resource deployments --patch",
		Args:    cobra.ExactArgs(2),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args[0], args[1]) }),
	}
	o.Bind(cmd, false)
	sourcescmd.BindRevisionOfB(cmd, &o.toRev)
	fs := cmd.Flags()
	fs.StringVarP(&o.namespace, "namespace", "n", "", "compare only objects in this namespace (default all objects)")
	fs.StringSliceVar(&o.resources, "resource", nil, "compare only these resources or objects, such as deployments,configmap/app (default all)")
	fs.BoolVar(&o.All, "all", false, "also compare events, leases, status, managedFields, resourceVersion and generation")
	fs.BoolVar(&o.Patches, "patch", false, "show unified diffs of the YAML")
	fs.BoolVar(&o.summary, "summary", false, "count the objects by resource and namespace instead of listing them")
	settings.Filled(fs, "namespace", "resource")
	return cmd
}

func (o *kubeDiffOptions) run(ctx context.Context, a *app.App, names ...string) (err error) {
	if o.Patches && o.summary {
		return cli.Usagef("--patch cannot be used with --summary")
	}
	var sources [2]*sourcescmd.Objects
	revisions := [2]int64{o.Revision, o.toRev}
	for i, name := range names {
		o.Revision = revisions[i]
		sources[i], err = o.OpenObjects(ctx, a, sourcescmd.LiveOr(name))
		if err != nil {
			return sourcescmd.ErrorOf(name, err)
		}
		defer func() { err = errors.Join(err, sources[i].Close()) }()
		sources[i].Keys = sources[i].Named()
	}
	o.Selects, err = o.selection(ctx, sources)
	if err != nil {
		return err
	}
	d := &kubeDiff{ctx: ctx, app: a, options: &o.DiffOptions, a: sources[0].Reader, b: sources[1].Reader}
	if o.summary {
		err = d.summary().Print(a)
	} else {
		err = d.list().Print(a)
	}
	if err != nil {
		return app.Unread(err)
	}
	sourcescmd.NoteLogs(ctx, a, sources[0].Keyspace, sources[1].Keyspace)
	if d.unread > 0 {
		return cli.CannotTell(sourcescmd.AdviseEncrypted(fmt.Errorf("%s could not be compared", output.Count(d.unread, "object")), d.encrypted, o.Config))
	}
	if d.compared == 0 {
		return sourcescmd.NoObjects()
	}
	if d.found == (sourcescmd.Differences{}) && o.namespace != "" {
		if err := o.checkNamespace(ctx, a, names, sources); err != nil {
			return err
		}
	}
	if err := o.checkNamed(ctx, sources); err != nil {
		return err
	}
	ignored := "; events, leases, status and other fields that change all the time were ignored"
	if o.All {
		ignored = ""
	}
	return d.found.Verdict(a, "object", ignored)
}

// checkNamespace returns an error if neither source has the namespace, since nothing was
// compared then. A user who may not read namespaces gets none.
func (o *kubeDiffOptions) checkNamespace(ctx context.Context, a *app.App, names []string, sources [2]*sourcescmd.Objects) error {
	for _, s := range sources {
		if err := s.CheckNamespaces(ctx, o.namespace); !errors.Is(err, objects.ErrNotFound) {
			return err
		}
	}
	err := fmt.Errorf("namespace %q does not exist in A or B", o.namespace)
	for i, s := range sources {
		older := o.newestWithNamespace(ctx, a, s.From)
		if older == "" {
			continue
		}
		args := slices.Clone(names)
		args[i] = older
		err = hint.With(err, "the newest backup that has it is %s:%s", path.Base(older), hint.Command(append([]string{"etcdkit", "kube", "diff", "-n", o.namespace}, args...)...))
	}
	return cli.Usage(err)
}

// newestWithNamespace returns the newest backup of a repository that has the namespace, or "". It assumes that the
// namespace was deleted once, so it reads few backups: it goes back in growing steps, then halves the last one.
func (o *kubeDiffOptions) newestWithNamespace(ctx context.Context, a *app.App, source *sourcescmd.Source) string {
	if source.Kind != sourcescmd.Repository {
		return ""
	}
	all, err := repository.List(ctx, source.Store, source.Cluster)
	if err != nil {
		return ""
	}
	all = slices.DeleteFunc(all, func(b *repository.Backup) bool { return !b.Good() })
	slices.Reverse(all) // newest first
	backup := func(i int) *sourcescmd.Source { return source.SelectBackup(&all[i].Manifest) }
	has := func(i int) bool {
		s, err := o.ObjectsOf(ctx, a, backup(i))
		if err != nil {
			return false
		}
		exists, err := s.Exists(ctx, objects.NamespaceNamed(o.namespace))
		return errors.Join(err, s.Close()) == nil && exists
	}
	o.Revision = 0
	without, with := -1, 0 // the newest backup may have it if the end of the log was compared
	for step := 1; with < len(all) && !has(with); step *= 2 {
		without, with = with, with+step
	}
	if with >= len(all) {
		with = len(all) - 1
		if with <= without || !has(with) {
			return ""
		}
	}
	for with-without > 1 {
		if middle := (with + without) / 2; has(middle) {
			with = middle
		} else {
			without = middle
		}
	}
	return backup(with).Text
}

// checkNamed returns an error if neither source has an object that --resource names.
func (o *kubeDiffOptions) checkNamed(ctx context.Context, sources [2]*sourcescmd.Objects) error {
	for _, n := range o.named {
		exists := n.differs
		for _, r := range n.resources {
			if exists {
				break
			}
			var err error
			exists, err = existsInOne(ctx, sources, objects.Selection{Resource: r, Namespace: o.namespace, Name: n.name})
			if err != nil {
				return sourcescmd.JudgeSource(err)
			}
		}
		if !exists {
			return cli.Usagef("%s does not exist in A or B", n.target)
		}
	}
	return nil
}

// existsInOne reports whether one of the sources has a selected object.
func existsInOne(ctx context.Context, sources [2]*sourcescmd.Objects, selection objects.Selection) (exists bool, err error) {
	for _, s := range sources {
		exists, err = s.Exists(ctx, selection)
		if err != nil || exists {
			break
		}
	}
	return exists, err
}

// selection returns a function that selects the objects of --resource and --namespace.
func (o *kubeDiffOptions) selection(ctx context.Context, sources [2]*sourcescmd.Objects) (func(*objects.Item) bool, error) {
	wanted := make(map[string]*namedObject) // by resource, or by resource and name
	for _, arg := range o.resources {
		target, err := objects.ParseTarget(arg)
		if err != nil {
			return nil, cli.Usage(err)
		}
		resources, err := resourcesInOne(ctx, sources, target.Resource)
		if err != nil {
			return nil, sourcescmd.AdviseResource(err)
		}
		object, suffix := &namedObject{target: arg, name: target.Name, resources: resources}, ""
		if target.Name != "" {
			o.named, suffix = append(o.named, object), "/"+target.Name
		}
		for _, r := range resources {
			wanted[r.GroupResource.String()+suffix] = object
		}
	}
	return func(i *objects.Item) bool {
		object := cmp.Or(wanted[i.GroupResource()+"/"+i.Name], wanted[i.GroupResource()])
		if (len(wanted) > 0 && object == nil) || (o.namespace != "" && i.Namespace != o.namespace) {
			return false
		}
		if object != nil {
			object.differs = true
		}
		return true
	}, nil
}

// resourcesInOne finds resources by a name. A custom resource may be defined in only one of the
// sources.
func resourcesInOne(ctx context.Context, sources [2]*sourcescmd.Objects, name string) (found []objects.Resource, err error) {
	for _, s := range sources {
		found, err = s.FindResources(ctx, name, func(error) {})
		if !errors.Is(err, objects.ErrUnknownResource) {
			break
		}
	}
	return found, err
}
