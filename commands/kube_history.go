package commands

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/progress"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const kubeHistoryHelp = `Shows every revision of an object that is still stored: when it was created, updated
and deleted, by which field manager, and the old and new value of each changed
field. -o wide includes long values, and --diff shows unified diffs of the YAML.
The values in Secrets are never shown.

API servers compact etcd every five minutes, so a live cluster has few revisions.
With --from, history also reads the write-ahead log of a data directory, or all
backups of a repository (REPO/ or @NAME) and its log of changes. The output shows
where revisions are missing.

etcd does not store who deleted an object, or when. The writes before and after a
deletion limit its time; the audit log of the API server has the time and the user.

Repeated updates of the same fields by the same manager are one line; --all shows
each of them. -o json omits nothing.

Exit codes: 0 shown; 1 the object was not found; 2 wrong usage; 4 a source or a
revision cannot be read.`

type kubeHistoryOptions struct {
	kubeFlags
	namespace string
	walDir    string
	diff      bool
	all       bool
	limit     int
}

func newKubeHistoryCmd(a *app.App) *cobra.Command {
	var o kubeHistoryOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgOneObject, app.ArgMore),
		Use:         "history RESOURCE NAME | RESOURCE/NAME | KEY", Short: "Show what changed in an object, when, and by whom", Long: kubeHistoryHelp,
		Example: "  etcdkit kube history deployment web -n payments\n  etcdkit kube history configmap/app --from @main --diff",
		Args:    app.Named(cobra.RangeArgs(1, 2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			targets, err := objects.ParseTargets(args)
			if err != nil {
				return cli.Usage(err)
			}
			if len(targets) != 1 || targets[0].Name == "" && targets[0].Key == "" {
				return cli.Usagef("want one object, such as deployment/web")
			}
			if o.limit < 0 {
				return cli.Usagef("invalid --limit %d: must be at least 1", o.limit)
			}
			if strings.Contains(o.namespace, ",") {
				return cli.Usagef("invalid --namespace %q: want one namespace, because the history is that of one object", o.namespace)
			}
			return o.run(ctx, a, targets[0])
		}),
	}
	o.bind(cmd, true)
	cmd.Flags().Lookup("rev").Usage = "show the history up to this revision (default the latest revision)"
	cmd.Flags().StringVarP(&o.namespace, "namespace", "n", "default", "namespace of the object")
	cmd.Flags().BoolVar(&o.all, "all", false, "show each of several updates of the same fields by the same manager")
	cmd.Flags().IntVar(&o.limit, "limit", 0, "show only this many of the newest entries (default all)")
	cmd.Flags().BoolVar(&o.diff, "diff", false, "show the changes as unified diffs of the YAML")
	cmd.Flags().StringVar(&o.walDir, "wal-dir", "", "folder of the write-ahead log if it is outside the data directory in --from")
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	config.Filled(cmd.Flags(), "namespace", "wal-dir")
	config.DefaultNamespace(cmd.Flags())
	return cmd
}

func (o *kubeHistoryOptions) run(ctx context.Context, a *app.App, target objects.Target) error {
	r := &historyReader{kubeHistoryOptions: o, app: a, target: target}
	if err := r.readAll(ctx); err != nil {
		return app.Unread(err)
	}
	found := r.history.Selection
	gr := found.Resource.GroupResource.String()
	events := r.history.Events(path.Join(gr, found.Namespace, found.Name))
	if len(events) == 0 {
		err := fmt.Errorf("%s/%s was not found%s", gr, found.Name, r.place())
		if r.elsewhere != "" {
			return hint.With(err, "%s", r.elsewhere)
		}
		return hint.With(err, "older revisions may be in backups or in a data directory; name one with --from")
	}
	v := historyOf(events, o.diff)
	err := v.unread(r.unread)
	v.all = o.all || o.diff || a.Format == output.JSON || a.Format == output.YAML
	v.shorten(o.limit)
	printErr := a.Print(v.result(a.Wide()))
	if printErr == nil {
		r.noteRecovery(events)
	}
	return errors.Join(printErr, adviseEncrypted(err, v.encrypted, o.config))
}

// untilTerminating returns the events of a deleted namespace up to the start of its deletion, or nil if that is unknown.
// Its objects are deleted after this event, and before the namespace itself.
func untilTerminating(events []objects.Event) []objects.Event {
	for i := len(events) - 2; i >= 0 && events[i].Action == objects.Updated; i-- {
		if slices.Contains(events[i].Fields, "metadata.deletionTimestamp") {
			return events[:i+1]
		}
	}
	return nil
}

// noteRecovery prints the command that extracts a deleted object, if its last state is stored.
func (r *historyReader) noteRecovery(events []objects.Event) {
	last, object := events[len(events)-1], r.history.Selection
	if last.Action != objects.Deleted || len(events) < 2 {
		return
	}
	resource := object.Resource.GroupResource.String()
	words := []string{"etcdkit", "kube", "extract", "recovered", resource + "/" + object.Name, "--clean"}
	if resource == "namespaces" {
		if events = untilTerminating(events); len(events) < 2 {
			return
		}
		last, words = events[len(events)-1], append(words[:4], "--clean", "-n", object.Name)
	} else if object.Namespace != "" {
		words = append(words, "-n", object.Namespace)
	}
	switch before := events[len(events)-2]; {
	case last.Source == logSource:
		words = append(words, "--from", fmt.Sprintf("%s/@%d", strings.TrimSuffix(r.from, "/"), last.Revision-1))
	case before.Revision == 0 || before.LogIndex != 0 || before.Action == objects.Deleted:
		return
	case before.Source == logSource:
		words = append(words, "--from", fmt.Sprintf("%s/@%d", strings.TrimSuffix(r.from, "/"), before.Revision))
	default:
		if r.from != "" {
			words = append(words, "--from", before.Source)
		}
		if last.Source == before.Source && last.Revision > 0 {
			words = append(words, "--rev", fmt.Sprint(last.Revision-1))
		}
	}
	if resource == "secrets" {
		words = append(words, "--include-secrets")
	}
	if r.consistency == "s" {
		words = append(words, "--consistency", "s")
	}
	if r.config != "" {
		words = append(words, "--encryption-config", r.config)
	}
	if r.set.Changed("etcd-prefix") {
		words = append(words, "--etcd-prefix", strings.Join(r.prefixes, ","))
	}
	r.app.Note("to recover the deleted object, write it to a file for kubectl apply:%s", hint.Command(append(words, utl.AccessFlags(r.set)...)...))
}

// historyReader reads the revisions of an object from one source or several.
type historyReader struct {
	*kubeHistoryOptions
	app     *app.App
	target  objects.Target
	history objects.History
	unread  int // number of sources that could not be read

	early    []*repository.Backup // backups without Kubernetes or without the resource
	earlyErr error                // of the first of them

	elsewhere string // the other namespaces in which an object of this name exists
	hasLog    bool   // the source is a repository with a log of changes
}

// readAll reads the source, or all backups if it is a repository.
func (r *historyReader) readAll(ctx context.Context) (err error) {
	if r.from, err = r.qualify(r.app, r.from); err != nil {
		return unreachable(err)
	}
	if r.walDir != "" {
		if kind, err := r.kind(r.from); r.from == "" || err == nil && kind != dataDirSource {
			return cli.Usagef("--wal-dir requires a data directory in --from")
		}
	}
	repo, moment, err := utl.SplitMoment(r.from, r.app.Now())
	if err != nil {
		return err
	}
	if r.from, err = r.expandID(ctx, r.app, r.from); err != nil {
		return unreachable(err)
	}
	place := repository.ParsePlace(r.from)
	if r.from != "" && place.Name == "" && !moment.IsSet() && r.revision == 0 {
		if kind, err := r.kind(r.from); err == nil && kind == backupSource {
			return r.readBackups(ctx, place)
		}
	}
	if _, err = r.read(ctx, r.from); err != nil && !lacksResource(err) || r.replayed == nil || place.Name != "" {
		return err
	}
	r.from = repo // hints add their own moment
	if logErr := r.readWindowBefore(ctx, r.replayed); logErr != nil || r.hasResource() {
		return logErr
	}
	return err
}

// place returns where the object was expected, for messages.
func (r *historyReader) place() string {
	if r.history.Selection.Namespace == "" {
		return ""
	}
	return " in namespace " + r.history.Selection.Namespace
}

// openSource opens a source. An opaque key needs neither the prefix of Kubernetes nor what decrypts its objects.
func (r *historyReader) openSource(ctx context.Context, source string) (*kubeSource, error) {
	if !r.history.Opaque {
		return r.openObjects(ctx, r.app, source)
	}
	keys, err := r.keys(ctx, r.app, source, progress.Discard)
	if err != nil {
		return nil, err
	}
	return &kubeSource{openKeys: keys, Reader: &objects.Reader{Keys: keys.Source, Revision: r.revision}}, nil
}

// read adds the revisions of a source. It returns the last revision of the object, 0 if it
// does not exist at the end of the source.
func (r *historyReader) read(ctx context.Context, source string) (last int64, err error) {
	s, err := r.openSource(ctx, source)
	if err != nil {
		return 0, sourceError(sourceName(source), err)
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r.prefixes = s.Prefixes // further backups have the same ones
	if !r.hasResource() {
		if err := r.choose(ctx, s); err != nil {
			return 0, err
		}
	}
	last, err = r.history.Add(ctx, sourceName(source), s.Taken, s.Reader)
	if errors.Is(err, objects.ErrPrefixes) {
		return 0, cli.Usage(hint.With(err, "select one with --etcd-prefix"))
	}
	if err != nil {
		return 0, sourceError(sourceName(source), err)
	}
	if last == 0 && !r.history.Opaque {
		r.elsewhere = s.elsewhere(ctx, r.history.Selection)
	}
	if s.File != nil && s.File.DataDir != "" {
		r.readLog(ctx, s)
	}
	return last, nil
}

func sourceName(source string) string {
	if source == "" {
		return "live"
	}
	return source
}

// readLog adds the requests in the write-ahead log of a data directory. Without them, the
// history is shorter, but correct.
func (r *historyReader) readLog(ctx context.Context, s *kubeSource) {
	for _, key := range r.history.Selection.Keys(s.Prefixes) {
		found, err := s.File.KeyRequests(ctx, r.walDir, []byte(key))
		if err != nil {
			r.app.Warn("changes may be missing, because the write-ahead log could not be read: %v", err)
			r.unread++
			return
		}
		requests := make([]objects.Request, len(found))
		for i, request := range found {
			requests[i] = objects.Request(request)
		}
		r.history.AddRequests(ctx, "write-ahead log", s.Reader, requests)
	}
}
