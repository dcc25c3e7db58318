package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/extract"
)

const kubeExtractHelp = `Writes objects to files in DIR, one file for each object. DIR must be empty or
not exist. Without RESOURCE, all resources are written; with --namespace, only those
in these namespaces.

With --clean, the files can be applied to a cluster, for example to recover a
deleted namespace. The command adds the namespaces, definitions, classes and volumes that the
objects need. It omits what the cluster creates again, such as the Pods of a Deployment.
At the end, it prints the kubectl commands that apply the files.

Secrets are only written with --include-secrets, in files that only you can read.
Their encryption configuration is searched in the backup and on this node.

Exit codes: 0 written; 1 failed; 2 wrong usage, or the revision is not available; 3 the
SOURCE is damaged; 4 the SOURCE is unreadable, or some objects could not be written; they
are listed, and the others are written.`

// extractFlags are the flags of kube extract.
type extractFlags struct {
	sources.KubeFlags
	extract.Options
	labels string
}

func newKubeExtractCmd(a *app.App) *cobra.Command {
	var f extractFlags
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFolder, app.ArgObject, app.ArgMore).FlagTakes("namespace", app.ArgNamespaces).
			CommonFlags("namespace from rev clean include-secrets"),
		Use: "extract DIR [RESOURCE [NAME...] | RESOURCE/NAME...]", Short: "Write objects to files, ready to be applied", Long: kubeExtractHelp,
		Example: "  etcdkit kube extract team-a --from backup.db -n team-a --clean\n" +
			"  etcdkit kube extract web --rev 5000 -n shop --clean deployments/web configmaps\n" +
			"  etcdkit kube extract shop --from @main -n shop --clean all",
		Args: app.Named(cobra.MinimumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			return f.ShowIntact(ctx, a, f.From, func() error {
				report, err := f.run(ctx, a, args[0], args[1:])
				if err != nil {
					return err
				}
				if n := len(report.Incomplete); n > 0 {
					err = cli.CannotTell(fmt.Errorf("%s could not be written completely", output.Count(n, "object")))
				}
				return errors.Join(a.Print(extractView(report, f.again(ctx, a, cmd, args, report))), err)
			})
		}),
	}
	f.Bind(cmd, true)
	fs := cmd.Flags()
	fs.StringSliceVarP(&f.Namespaces, "namespace", "n", nil, "write only objects in these namespaces (default all objects)")
	fs.StringVarP(&f.labels, "selector", "l", "", "write only objects whose labels match, such as app=web,tier!=cache")
	fs.BoolVar(&f.Clean, "clean", false, "write objects that can be applied to a cluster")
	fs.BoolVar(&f.IncludeSecrets, "include-secrets", false, "write Secrets with their values, in files that only you can read")
	fs.BoolVar(&f.NewVolumes, "new-volumes", false, "with --clean: let claims request new, empty volumes instead of the old ones")
	settings.Filled(fs, "namespace")
	return app.Formats(cmd, output.Simple, output.JSON, output.YAML)
}

func (f *extractFlags) run(ctx context.Context, a *app.App, dir string, targets []string) (_ *extract.Report, err error) {
	if f.NewVolumes && !f.Clean {
		return nil, cli.Usagef("--new-volumes requires --clean")
	}
	f.Labels, err = objects.ParseLabelSelector(f.labels)
	if err != nil {
		return nil, cli.Usage(err)
	}
	if parent := filepath.Dir(filepath.Clean(dir)); !isFolder(parent) { // people type the arguments of kubectl get
		return nil, cli.Usage(hint.With(fmt.Errorf("the directory %s does not exist", parent), "%s", folderFirst(dir, targets)))
	}
	f.NeedsSecrets = f.IncludeSecrets
	source, err := f.OpenObjects(ctx, a, f.From)
	if err != nil {
		return nil, sources.JudgeOpening(f.From, err)
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	catalog, err := objects.NewCatalog(ctx, source.Keys, source.Prefixes, source.Revision, func(err error) { a.Warn("%v", err) })
	if err != nil {
		return nil, sources.JudgeSource(err)
	}
	if err := f.selectTargets(ctx, source, catalog, targets); err != nil {
		return nil, sources.JudgeSource(sources.AdviseResource(adviseFolder(catalog, dir, targets, err)))
	}
	report, err := extract.Run(ctx, source.Reader, catalog, dir, f.Options)
	if err == nil && source.File != nil {
		sources.NoteLog(ctx, a, source.File)
	}
	return report, f.judge(source.AdviseMissing(ctx, adviseSeveral(catalog, err)))
}

// folderFirst returns the command with a folder before the arguments that were given.
func folderFirst(first string, others []string) string {
	return "the first argument is the directory to write to:" + hint.Command(append([]string{"etcdkit", "kube", "extract", "DIR", first}, others...)...)
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// selectTargets finds the resources and objects that the arguments name: as in kube get, or as
// resources and RESOURCE/NAME mixed.
func (f *extractFlags) selectTargets(ctx context.Context, source *sources.Objects, catalog *objects.Catalog, args []string) error {
	var targets []objects.Target
	if !strings.Contains(strings.Join(args, ""), "/") && len(args) > 0 {
		var err error
		targets, err = objects.ParseTargets(args)
		if err != nil {
			return cli.Usage(err)
		}
		args = nil
	}
	for _, arg := range args {
		target, err := objects.ParseTarget(arg)
		if err != nil {
			return cli.Usage(err)
		}
		targets = append(targets, target)
	}
	for _, t := range targets {
		resources, err := source.FindResourcesIn(ctx, catalog, t.Resource)
		if err != nil {
			return err
		}
		for _, r := range resources {
			f.Targets = append(f.Targets, extract.Target{GroupResource: r.GroupResource, Name: t.Name})
		}
	}
	return nil
}

// adviseFolder adds a hint if a resource is unknown because the folder is missing before the
// resources.
func adviseFolder(catalog *objects.Catalog, dir string, targets []string, err error) error {
	if _, notResource := catalog.Find(dir); notResource != nil || !errors.Is(err, objects.ErrUnknownResource) {
		return err
	}
	return hint.With(err, "%s", folderFirst(dir, targets))
}

// adviseSeveral adds a hint if the name of a missing object is that of a resource.
func adviseSeveral(catalog *objects.Catalog, err error) error {
	missing, ok := errors.AsType[*objects.MissingError](err)
	if !ok {
		return err
	}
	other, unknown := catalog.Find(missing.Selection.Name)
	if unknown != nil {
		return err
	}
	return hint.With(err, "to select several resources, separate them with commas: %s,%s", missing.Selection.Resource.GroupResource, other.GroupResource)
}

// judge gives an error of [extract.Run] its exit code.
func (f *extractFlags) judge(err error) error {
	_, inDir := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, extract.ErrNoObjects):
		return sources.NoObjects()
	case errors.Is(err, extract.ErrPrefixes):
		return cli.Usage(hint.With(err, "select one with --etcd-prefix"))
	case inDir: // the source is fine
		return err
	}
	return sources.JudgeSource(err)
}

// again returns the command that also writes the objects that are missing because they are
// secret, or "" if there are none. Its folder is a new one.
func (f *extractFlags) again(ctx context.Context, a *app.App, cmd *cobra.Command, args []string, r *extract.Report) string {
	if !r.KeysMissing && !r.SecretsMissing {
		return ""
	}
	line := append([]string{"etcdkit", "kube", "extract", strings.TrimRight(args[0], "/") + "-complete"}, args[1:]...)
	if f.From == "" {
		line = slices.Insert(line, 1, a.Global.ConnectionArgs()...)
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) {
		value := flag.Value.String()
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		switch {
		case !flag.Changed, flag.Name == "encryption-config", flag.Name == "include-secrets":
		case flag.Name == "from" && f.Pinned != "":
			line = append(line, "--from="+f.Pinned)
		case flag.Value.Type() == "bool" && value == "true":
			line = append(line, "--"+flag.Name)
		default:
			line = append(line, "--"+flag.Name+"="+value)
		}
	})
	config := f.Config
	if config == "" && r.KeysMissing {
		config = sources.AutoConfig
		if err := f.FindConfigs(ctx, a); err != nil {
			config = "FILE"
		}
	}
	if config != "" {
		line = append(line, "--encryption-config="+config)
	}
	return hint.ShellLine(append(line, "--include-secrets")...)
}

// extractView shows what was written, what was not, and how to apply the files. again is the
// command that writes the rest.
func extractView(r *extract.Report, again string) output.Result {
	routine := len(r.Incomplete) == 0 && !r.Clean // the report of --clean has instructions
	return output.Result{JSON: r, Routine: routine, Simple: func(w io.Writer) {
		line := func(format string, args ...any) { // names in a hostile file may contain line breaks
			fmt.Fprintln(w, output.Printable(fmt.Sprintf(format, args...)))
		}
		line("wrote %s of revision %d to %s", output.Count(r.Written, "object"), r.Revision, r.Dir)
		for _, p := range r.Incomplete {
			line("MISSING %s: %s", p.Object, p.Reason)
		}
		if again != "" {
			fmt.Fprint(w, "\nTo write the missing objects, too:\n\n")
			if r.KeysMissing && strings.Contains(again, "=FILE ") {
				line("  # FILE is the EncryptionConfiguration of the API server")
			}
			output.Command(w, "  "+output.Printable(again))
			fmt.Fprintln(w)
		}
		for _, reason := range slices.Sorted(maps.Keys(r.LeftOut)) {
			line("omitted, %s: %s", reason, countResources(r.LeftOut[reason]))
		}
		if r.Owned > 0 {
			line("removed the owner references of %s, because the owners get new UIDs", output.Count(r.Owned, "object"))
		}
		for _, f := range r.Finalizers {
			line("%s keeps its finalizers, so it can only be deleted while their controllers run: %s", f.Object, strings.Join(f.Names, ", "))
		}
		for _, claim := range r.EmptyClaims {
			line("claim %s gets a new, EMPTY volume", claim)
		}
		showVolumes(w, r.Volumes)
		steps := r.Steps
		for _, name := range slices.Backward(r.MissingNamespaces) {
			line("the source does not contain the namespace %s, only objects in it", name)
			steps = append([]string{hint.ShellLine("kubectl", "create", "namespace", name)}, steps...)
		}
		if len(steps) > 0 {
			fmt.Fprintf(w, "\nApply the files in this order:\n\n  %s\n", strings.Join(steps, "\n  "))
		}
	}}
}

func countResources(counts map[string]int) string {
	var parts []string
	for _, resource := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s (%d)", resource, counts[resource]))
	}
	return strings.Join(parts, ", ")
}

func showVolumes(w io.Writer, volumes []extract.Volume) {
	if len(volumes) == 0 {
		return
	}
	fmt.Fprint(w, "\netcd does not have the data of these volumes. Check that their disks still exist:\n\n")
	var rows [][]string
	for _, v := range volumes {
		rows = append(rows, []string{v.Name, v.Claim, v.ReclaimPolicy, v.Handle})
	}
	output.Columns(w, []string{"VOLUME", "CLAIM", "RECLAIM POLICY", "DISK"}, rows)
}
