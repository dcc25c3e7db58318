package kube

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/histories"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeHistoryHelp = `Shows every revision of an object that is still stored: when it was created, updated
and deleted, by which field manager, and the old and new value of each changed
field. -o wide includes long values, and --diff shows unified diffs of the YAML.
The values in Secrets are never shown.

API servers compact etcd every five minutes, so a live cluster has few revisions.
With --from, history also reads the write-ahead log of a data directory, or all
backups of a repository (REPO/ or @NAME) and its change log. The output shows
where revisions are missing.

etcd does not store who deleted an object, or when. The writes before and after a
deletion limit its time; the audit log of the API server has the time and the user.

Repeated updates of the same fields by the same manager are one line; --all shows
each of them. -o json omits nothing. --limit N shows the last N lines of --all, and
reads only as many backups and as much of the change log as these need.

Exit codes: 0 shown; 1 the object was not found; 2 wrong usage; 4 a source or a
revision cannot be read.`

type historyFlags struct {
	histories.Options
	diff  bool
	all   bool
	limit int
}

func newKubeHistoryCmd(a *app.App) *cobra.Command {
	var o historyFlags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgOneObject, app.ArgMore).Lists().
			CommonFlags("namespace diff from rev limit"),
		Use: "history RESOURCE NAME | RESOURCE/NAME | KEY", Short: "Show what changed in an object, when, and by whom", Long: kubeHistoryHelp,
		Example: "  etcdkit kube history deployment web -n payments\n  etcdkit kube history configmap/app --from @main --diff",
		Args:    app.Named(cobra.RangeArgs(1, 2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			targets, err := objects.ParseTargets(args)
			if err != nil {
				return cli.Usage(err)
			}
			if len(targets) != 1 || (targets[0].Name == "" && targets[0].Key == "") {
				return cli.Usagef("want one object, such as deployment/web")
			}
			if o.limit < 0 {
				return cli.Usagef("invalid --limit %d: must be at least 1", o.limit)
			}
			if strings.Contains(o.Namespace, ",") {
				return cli.Usagef("invalid --namespace %q: want one namespace, because the history is that of one object", o.Namespace)
			}
			return o.run(ctx, a, targets[0])
		}),
	}
	o.Bind(cmd, true)
	cmd.Flags().Lookup("rev").Usage = "show the history up to this revision (default the latest revision)"
	cmd.Flags().StringVarP(&o.Namespace, "namespace", "n", "default", "namespace of the object")
	cmd.Flags().BoolVar(&o.all, "all", false, "show each of several updates of the same fields by the same manager")
	cmd.Flags().IntVar(&o.limit, "limit", 0, "show only this many of the newest entries, each update as one (default all)")
	cmd.Flags().BoolVar(&o.diff, "diff", false, "show the changes as unified diffs of the YAML")
	cmd.Flags().StringVar(&o.WALDir, "wal-dir", "", "directory of the write-ahead log if it is outside the data directory in --from")
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	settings.Filled(cmd.Flags(), "namespace", "wal-dir")
	settings.DefaultNamespace(cmd.Flags())
	return cmd
}

func (o *historyFlags) run(ctx context.Context, a *app.App, target objects.Target) error {
	r := &histories.Reader{Options: &o.Options, App: a, Target: target}
	r.History.Limit, r.History.NoPatches = o.limit, !o.diff
	if err := r.ReadAll(ctx); err != nil {
		return app.Unread(err)
	}
	found := r.History.Selection
	gr := found.Resource.GroupResource.String()
	events := r.History.Events(path.Join(gr, found.Namespace, found.Name))
	if len(events) == 0 {
		err := fmt.Errorf("%s/%s was not found%s", gr, found.Name, r.Where())
		if r.Instead != "" {
			return hint.With(err, "%s", r.Instead)
		}
		return hint.With(err, "older revisions may be in backups or in a data directory; name one with --from")
	}
	shown := events
	if o.limit > 0 {
		shown = events[max(len(events)-o.limit, 0):]
	}
	v := histories.ViewOf(shown, o.diff)
	err := v.UnreadError(r.Unread)
	v.All = o.all || o.limit > 0 || o.diff || a.Format == output.JSON || a.Format == output.YAML
	v.Omit(r.History.Len()-len(shown), r.Stopped())
	printErr := a.Print(v.Result(a.Wide()))
	if printErr == nil {
		r.NoteRecovery(events)
	}
	return errors.Join(printErr, sources.AdviseEncrypted(err, v.Encrypted, o.Config))
}
