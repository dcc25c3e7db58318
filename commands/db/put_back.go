package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

const putBackHelp = `Writes the keys with a prefix from SOURCE into the live cluster, for example after
they were deleted by mistake. It shows their number and asks first; without a
terminal, it requires --yes.

Only keys that do not exist are written. --overwrite also replaces those with
another value, after it has saved them to a file that put-back can read. A key is
skipped if somebody writes it meanwhile, or if its lease is gone. The keys get
new revisions. After a failure, run the command again.

If SOURCE is from another cluster than the one that other commands use, you must
select one of the two, with --context or --endpoints.

Keys of Kubernetes are refused without --force, because they would bypass the API
server: use "etcdkit kube extract". Keys that do not fit the quota of etcd are
refused without --ignore-space.

` + sources.Help + `
SOURCE can also be "live" with --rev, or a file from "get -o json".

Exit codes: 0 done, or nothing to write; 1 failed, or SOURCE has no such keys; 2
wrong usage; 3 SOURCE is damaged; 4 SOURCE is unreadable; 5 refused or not
confirmed.`

type putBackOptions struct {
	sources.Flags
	prefix, saveTo    string
	overwrite, dryRun bool
}

func newDBPutBackCmd(a *app.App) *cobra.Command {
	var o putBackOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgSourceOrLive).FlagTakes("prefix", app.ArgSourceKey).FlagTakes("save-to", app.ArgFile).
			CommonFlags("prefix rev dry-run overwrite"),
		Use: "put-back SOURCE --prefix PREFIX", Short: "Write deleted keys back into the live cluster", Long: putBackHelp,
		Example: "  etcdkit db put-back @main/latest --prefix /app/ --dry-run\n  etcdkit db put-back live --rev 4711 --prefix /app/\n" +
			"  etcdkit db put-back dump.json --prefix '' --overwrite",
		Args: cobra.ExactArgs(1),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		if err := o.check(args[0]); err != nil {
			return err
		}
		return o.run(ctx, a, cmd, args[0])
	})
	o.Bind(cmd)
	o.BindTimeout(cmd)
	fs := cmd.Flags()
	fs.StringVar(&o.prefix, "prefix", "", "write the keys with this prefix; '' for all keys")
	fs.Int64Var(&o.Revision, "rev", 0, "read SOURCE at this revision (default the latest revision)")
	fs.BoolVar(&o.overwrite, "overwrite", false, "also replace keys that exist with another value")
	fs.StringVar(&o.saveTo, "save-to", "", "new file for the keys that --overwrite replaces (default replaced-TIME.json)")
	fs.BoolVar(&o.dryRun, "dry-run", false, "only list the keys that would be created and replaced")
	settings.Filled(fs, "save-to")
	return cmd
}

func (o *putBackOptions) check(source string) error {
	switch {
	case !o.FlagSet.Changed("prefix"):
		return cli.Usage(hint.With(errors.New("--prefix is required"), "for all keys, write --prefix ''"))
	case o.Revision < 0:
		return cli.Usagef("--rev %d: a revision cannot be negative", o.Revision)
	case o.saveTo != "" && !o.overwrite:
		return cli.Usagef("--save-to requires --overwrite")
	case sources.LiveOr(source) == "" && o.Revision == 0:
		return cli.Usage(hint.With(errors.New("live requires --rev, a revision before the keys were lost"),
			"find the revision that deleted one of the keys:%s", hint.Command("etcdkit", "db", "history", "live", "KEY")))
	}
	return nil
}

func (o *putBackOptions) run(ctx context.Context, a *app.App, cmd *cobra.Command, source string) (err error) {
	if err := checkRepositoryCluster(a, cmd); err != nil {
		return err
	}
	from, err := o.open(ctx, a, source)
	if err != nil {
		return sources.JudgeOpening(sources.LiveOr(source), err)
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	if err := checkBackupCluster(a, cmd, o.SavedBy(from)); err != nil {
		return err
	}
	to, err := o.OpenKeys(ctx, a, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	p := &mirror.PutBack{From: keyspace.Side{Source: from.Source, Range: keyspace.Range{Prefix: o.prefix, Revision: o.Revision}}, To: to.Live}
	known, err := knownPrefixes(ctx, a, from)
	if err != nil {
		return sources.JudgeSource(err)
	}
	replaced := &replacedKeys{path: o.saveTo, discard: o.dryRun}
	defer replaced.abandon()
	if o.overwrite {
		if replaced.path == "" {
			replaced.path = "replaced-" + a.Now().UTC().Format("20060102T150405.000Z") + ".json"
		}
		p.SaveReplaced = func(key *keyspace.Record) error { return replaced.add(ctx, key) }
	}
	if err := p.Plan(ctx); err != nil {
		return sources.JudgeSource(err)
	}
	if from.File != nil {
		sources.NoteLog(ctx, a, from.File)
	}
	if err := o.checkPlan(ctx, a, source, p, known); err != nil {
		return err
	}
	saveFirst := o.adviseSavingFirst(ctx, a, cmd, source, from)
	if err := checkQuota(ctx, a, p.Load, saveFirst); err != nil {
		return err
	}
	if o.dryRun || p.Created+p.Replaced == 0 {
		return a.Print(putBackResult(a, p, o.dryRun, ""))
	}
	if err := a.Confirm(fmt.Sprintf("create %s and replace %d in %s?", output.Count(p.Created, "key"), p.Replaced, to.Name)); err != nil {
		return err
	}
	saved, err := replaced.keep()
	if err != nil {
		return err
	}
	err = p.Write(ctx)
	if etcd.Is(err, rpctypes.ErrNoSpace) {
		makeRoom := "free space and disarm the alarm, then run this command again to write the other keys:" + hint.Command("etcdkit", "alarm", "recover", "--dry-run")
		err = hint.With(fmt.Errorf("etcd has raised alarm NOSPACE, and refuses all writes: %w", err), "%s", cmp.Or(saveFirst, makeRoom))
	}
	err = hint.With(err, "run the command again to write the other keys")
	return errors.Join(a.Print(putBackResult(a, p, false, saved)), err)
}

// adviseSavingFirst returns the advice for a lack of room if a compaction of the cluster would destroy the source, and
// otherwise "". It has no command that compacts, because pasted lines also run after a failed save.
func (o *putBackOptions) adviseSavingFirst(ctx context.Context, a *app.App, cmd *cobra.Command, source string, from *sources.Keyspace) string {
	if o.Revision == 0 || (from.Live == nil && !isRunningMember(ctx, a, source, from)) {
		return ""
	}
	file := fmt.Sprintf("revision-%d.db", o.Revision)
	again := append([]string{"etcdkit", "db", "put-back", file}, sources.OwnFlags(cmd)...)
	if a.Global.Force {
		again = append(again, "--force")
	}
	return "do not compact yet, because that would discard these keys. Save a snapshot, and use it as the source; that command says how to make room:" +
		hint.Command("etcdkit", "snapshot", "save", file) + hint.Command(again...)
}

// isRunningMember reports whether a source may be the files of a running member of the selected cluster.
func isRunningMember(ctx context.Context, a *app.App, source string, from *sources.Keyspace) bool {
	if from.File == nil || !damage.InUse(source) {
		return false
	}
	state, stateErr := from.File.State(ctx)
	conn, err := a.Connection()
	if stateErr != nil || err != nil {
		return true
	}
	members, err := a.ListMembers(ctx, conn)
	return err != nil || slices.ContainsFunc(members, func(m *pb.Member) bool {
		return slices.ContainsFunc(state.Members, func(stored mvccdb.Member) bool { return stored.ID == m.GetID() })
	})
}

// open opens a dump, or any other source.
func (o *putBackOptions) open(ctx context.Context, a *app.App, source string) (*sources.Keyspace, error) {
	file, err := regular.Open(source)
	if err == nil {
		defer file.Close()
	}
	isDump := err == nil && keyspace.IsDump(file) && sources.SnapshotOfManifest(source) == ""
	if sources.LiveOr(source) == "" || !isDump {
		return o.OpenKeys(ctx, a, sources.LiveOr(source))
	}
	if o.Revision != 0 {
		return nil, cli.Usagef("--rev cannot be used with a dump, which has no history")
	}
	if info, err := file.Stat(); err == nil && info.Size() > keyspace.MaxDump {
		return nil, cli.Usage(hint.With(fmt.Errorf("%s is larger than %s", source, output.Bytes(keyspace.MaxDump)), "use a snapshot instead"))
	}
	dump, err := keyspace.ReadDump(file, a.Global.Conn.MaxValueInput())
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("%s: %w", source, err))
	}
	if dump.More {
		a.Warn("%s was written with a limit, so keys are missing from it", source)
	}
	return &sources.Keyspace{Source: dump, Name: source, Close: func() error { return nil }}, nil
}

// knownPrefixes returns the prefixes of Kubernetes that this node and a stored source have.
func knownPrefixes(ctx context.Context, a *app.App, from *sources.Keyspace) ([]string, error) {
	if from.Live != nil || a.Global.Force {
		return a.OwnNode(ctx).KeyPrefixes, nil
	}
	found, _, err := from.Kubernetes(ctx) // the plan also judges the keys themselves
	return slices.Concat(a.OwnNode(ctx).KeyPrefixes, found), err
}

// checkPlan refuses a source without the keys, and keys of Kubernetes.
func (o *putBackOptions) checkPlan(ctx context.Context, a *app.App, source string, plan *mirror.PutBack, known []string) error {
	if plan.Created+plan.Replaced+plan.Same+plan.Different+len(plan.NoLease) == 0 {
		return hint.With(fmt.Errorf("%s has no keys with the prefix %q", source, o.prefix), "check the prefix, or use a backup or a revision from before the keys were lost")
	}
	if a.Global.Force {
		return nil
	}
	guarded, prefix, err := plan.Kubernetes(ctx, known)
	if guarded == 0 || err != nil {
		return err
	}
	extract := []string{"etcdkit", "kube", "extract", "recovered", "--clean", "-n", "NAMESPACE"}
	if sources.LiveOr(source) != "" {
		extract = append(extract, "--from", source)
	}
	if o.Revision != 0 {
		extract = append(extract, "--rev", fmt.Sprint(o.Revision))
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to write %s of Kubernetes below %s without --force", output.Count(guarded, "key"), prefix),
		"a write to etcd bypasses the API server; write the objects to files for kubectl apply instead:%s", hint.Command(append(extract, sources.AccessFlags(o.FlagSet)...)...)))
}

// checkQuota refuses writes that do not fit the quota.
func checkQuota(ctx context.Context, a *app.App, load etcd.Load, insteadOfCompaction string) error {
	if load.Bytes == 0 {
		return nil
	}
	quota, err := a.Quota(ctx)
	if err != nil {
		return err
	}
	quota.InsteadOfCompaction = insteadOfCompaction
	return quota.Admit(ctx, load)
}

// replacedKeys is the file for what --overwrite replaces. It appears only before the first write.
type replacedKeys struct {
	path    string
	discard bool
	file    *wholefile.File
	dump    *keyspace.DumpWriter
}

func (r *replacedKeys) add(ctx context.Context, key *keyspace.Record) (err error) {
	if r.discard {
		return nil
	}
	if r.file == nil {
		if _, err := os.Lstat(r.path); err == nil {
			return cli.Usage(hint.With(fmt.Errorf("%s exists", r.path), "name a new file with --save-to"))
		}
		r.file, err = wholefile.Create(r.path)
		if err != nil {
			return hint.With(fmt.Errorf("save the keys that would be replaced: %v", err), "name another file with --save-to") //nolint:errorlint // not about SOURCE
		}
		r.dump = keyspace.NewDumpWriter(freespace.NewMeter(ctx, filepath.Dir(r.path)).Writer(r.file))
	}
	return r.dump.Add(key)
}

// keep completes the file, and returns its name, or "" if no key is replaced.
func (r *replacedKeys) keep() (string, error) {
	if r.file == nil {
		return "", nil
	}
	if err := r.dump.Close(); err != nil {
		return "", fmt.Errorf("save the keys that would be replaced: %w", err)
	}
	file := r.file
	r.file = nil
	return r.path, file.Keep()
}

func (r *replacedKeys) abandon() {
	if r.file != nil {
		_ = r.file.Discard() // the command has failed already
	}
}
