package utl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/damage"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// Sources opens backups in repositories for a restore.
type Sources interface {
	// Bind defines the flags for access to repositories.
	Bind(cmd *cobra.Command)
	// Open opens a source. It adds the options of the flags for access.
	Open(ctx context.Context, source string, opts repository.OpenOptions) (*repository.Opened, error)
	// Qualify adds the default repository to a source that is only a backup, such as latest.
	Qualify(source string) (string, error)
	// Split splits a source REPO/@MOMENT. For any other source, moment is not set.
	Split(source string) (repo string, moment repository.Moment, err error)
	// Signing returns the keys that must have signed a source.
	Signing() (repository.Signing, error)
}

const restoreHelp = `Restores a snapshot file, a backup, or a data directory with its whole WAL, for
one member of a new cluster. A failed restore leaves nothing behind. Without a
repository, latest, an ID and @MOMENT refer to the default repository.

Restore all members from the same snapshot and with the same --initial-cluster;
--plan prints their commands. For Kubernetes, the revision is bumped, which makes
clients discard their caches. The default token is derived from the snapshot and
the bump, so members with different data cannot join.

--to-revision, --to-time and REPO/@MOMENT restore an earlier state: any in a
change log (see snapshot list), or one since the last compaction of a snapshot
(see db info). Each member must get the same revision; --plan prints it.

--files-to writes the files that were saved with the backup below a new folder.
Without --data-dir and the flags of a member, nothing else is restored; a backup
without files, or of a distribution that restores itself, such as k3s, then also
yields the plain snapshot file.

Exit codes: 0 restored; 1 failed; 2 wrong usage; 5 refused: a target directory
is not empty or in use, or skipping the change log was not confirmed.`

const (
	defaultName    = "default"
	defaultPeerURL = "http://localhost:2380"
)

type restoreOptions struct {
	dataDir, walDir, name, cluster, token, peers string
	skipHash, compacted                          bool
	mmapSize, bump                               uint64

	// Native only.
	bumpText, owner      string
	sourceWALDir         string
	moveAside, plan      bool
	compact, disableAuth bool
	noMembers            bool // no flag gives peer URLs
	noCluster            bool // --initial-cluster is not set
	point                restorePoint
	flags                *pflag.FlagSet
	filesTo              string
	onlyFiles            bool     // see wantsOnlyFiles
	given                []string // the given flags of the command that also apply to another backup
	damaged              []string // backups that turned out to be damaged
}

func newRestoreCmd(t *tree, sources Sources) *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource).
			CommonFlags("data-dir plan name initial-cluster identity move-aside").
			FlagGroup("New member", "data-dir name initial-cluster initial-advertise-peer-urls plan move-aside owner wal-dir").
			FlagGroup("What to restore", "to-revision to-time files-to any-quorum older-ok source-wal-dir identity trust").
			FlagGroup("New history", "bump-revision mark-compacted initial-cluster-token unknown-lease-ttl compact disable-auth"),
		Use:   "restore <filename> --data-dir {output dir} [options]",
		Short: t.text("Restores an etcd member snapshot to an etcd directory", "Restore a snapshot to a data directory"),
	}
	cmd.RunE = t.run(func(ctx context.Context, args []string) error {
		o.flags = cmd.Flags()
		o.given = slices.DeleteFunc(OwnFlags(cmd), func(arg string) bool { return arg == "--older-ok" })
		o.noCluster = o.cluster == ""
		o.noMembers = o.noCluster && o.peers == ""
		o.onlyFiles = o.wantsOnlyFiles()
		if err := t.refuseEmpty(cmd.Flags()); err != nil {
			return err
		}
		return runRestore(ctx, t, sources, o, args)
	})
	o.bind(t, cmd.Flags())
	app.Must(cmd.MarkFlagDirname("data-dir"))
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	if t.upstream() {
		o.bindUpstream(cmd.Flags())
		return cmd
	}
	o.bindNative(cmd.Flags())
	app.Must(cmd.MarkFlagDirname("source-wal-dir"))
	if sources != nil {
		sources.Bind(cmd)
	}
	cmd.Use = "restore SOURCE [--data-dir DIR]"
	return t.native(cmd, restoreHelp, `  etcdkit snapshot restore backup.db --data-dir /var/lib/etcd
  etcdkit snapshot restore latest --data-dir /var/lib/etcd --plan
  etcdkit snapshot restore @main/@2026-01-31T12:00:00Z --data-dir /var/lib/etcd
  etcdkit snapshot restore @main/820d451d --data-dir /var/lib/etcd
  etcdkit snapshot restore @main/@end --data-dir /var/lib/etcd --plan
  etcdkit snapshot restore s3://backups/prod/latest --files-to /root/files
  etcdkit snapshot restore backup.db --data-dir /var/lib/etcd --plan \
    --initial-cluster m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380`, func(cmd *cobra.Command, args []string) error {
		return cobra.ExactArgs(1)(cmd, joinBackup(args))
	})
}

// joinBackup converts REPO NAME, as other snapshot commands accept it, to REPO/NAME.
func joinBackup(args []string) []string {
	if len(args) == 2 && args[0] != "" && (repository.IsShortID(args[1]) || (args[1] != "" && repository.ParsePlace(args[1]).Name == args[1])) {
		return []string{store.WithSlash(args[0]) + args[1]}
	}
	return args
}

func (o *restoreOptions) bind(t *tree, fs *pflag.FlagSet) {
	fs.StringVar(&o.dataDir, "data-dir", "", t.text("Path to the output data directory", "data directory to create (default NAME.etcd in the current folder)"))
	fs.StringVar(&o.walDir, "wal-dir", "", t.text("Path to the WAL directory (use --data-dir if none given)", "WAL directory of the new member (default inside --data-dir)"))
	fs.StringVar(&o.name, "name", defaultName, t.text("Human-readable name for this member", "name of this member"))
	fs.BoolVar(&o.skipHash, "skip-hash-check", false, t.text("Ignore snapshot integrity hash value (required if copied from data directory)", "do not check the SHA-256; required for a database file copied from a data directory"))
	fs.Uint64Var(&o.mmapSize, "initial-memory-map-size", backend.InitialMmapSize,
		t.text("Initial memory map size of the database in bytes. It uses the default value if not defined or defined to 0", "initial size of the database's memory map in bytes; 0 for the default"))
	fs.BoolVar(&o.compacted, "mark-compacted", false,
		t.text("Mark the latest revision after restore as the point of scheduled compaction (required if --bump-revision > 0, disallowed otherwise)", "mark older revisions as compacted; required if --bump-revision is a number"))
}

func (o *restoreOptions) bindUpstream(fs *pflag.FlagSet) {
	fs.StringVar(&o.cluster, "initial-cluster", defaultName+"="+defaultPeerURL, "Initial cluster configuration for restore bootstrap")
	fs.StringVar(&o.token, "initial-cluster-token", "etcd-cluster", "Initial cluster token for the etcd cluster during restore bootstrap")
	fs.StringVar(&o.peers, "initial-advertise-peer-urls", defaultPeerURL, "List of this member's peer URLs to advertise to the rest of the cluster")
	fs.Uint64Var(&o.bump, "bump-revision", 0, "How much to increase the latest revision after restore")
}

func (o *restoreOptions) bindNative(fs *pflag.FlagSet) {
	fs.StringVar(&o.cluster, "initial-cluster", "", "all members of the new cluster, as NAME=PEERURL,... (default this member; with --plan, the old voters)")
	fs.StringVar(&o.token, "initial-cluster-token", "", "token of the new cluster (default derived from the snapshot)")
	fs.StringVar(&o.peers, "initial-advertise-peer-urls", "", "peer URLs of this member (default those in --initial-cluster)")
	fs.StringVar(&o.bumpText, "bump-revision", "auto",
		"how much to bump the revision: a number, none, or auto (one billion with --mark-compacted for Kubernetes, else none)")
	fs.StringVar(&o.sourceWALDir, "source-wal-dir", "", "WAL directory of SOURCE, if SOURCE is a data directory (default inside SOURCE)")
	fs.StringVar(&o.filesTo, "files-to", "", "new or empty folder for the files that were saved with the backup")
	fs.StringVar(&o.owner, "owner", "", "owner of the restored files, as USER or USER:GROUP")
	fs.BoolVar(&o.moveAside, "move-aside", false, "rename an existing member directory to member.old-TIME")
	fs.BoolVar(&o.compact, "compact", false, "drop the history of all keys and disarm NOSPACE, for a member that is over its quota")
	fs.BoolVar(&o.disableAuth, "disable-auth", false, "turn authentication off, if the password of root is lost; users and roles stay")
	fs.BoolVar(&o.plan, "plan", false, "only print the restore commands for all members")
	o.point.bind(fs)
}

func runRestore(ctx context.Context, t *tree, sources Sources, o restoreOptions, args []string) (err error) {
	t.SaveMemory()
	if t.upstream() {
		return upstreamRestore(ctx, t, o, args)
	}
	if err := t.RefuseExpectedCluster(); err != nil {
		return err
	}
	args = joinBackup(args)
	if sources != nil {
		qualified, err := sources.Qualify(args[0])
		if err != nil {
			return err
		}
		args = []string{qualified}
	}
	source, err := o.point.takeFrom(sources, args[0])
	if err != nil {
		return err
	}
	opts, err := o.native(t)
	if err != nil {
		return err
	}
	defer func() { err = damage.Explain(ctx, t.App, err, rescue.Source{Path: source, WALDir: o.sourceWALDir}) }()
	var notes []string
	for {
		src, err := openRestoreSource(ctx, t, sources, source, o)
		if err != nil {
			return repository.AdviseClusterCommand(err, []string{"etcdkit", "snapshot", "restore"}, args[0], o.given, t.Global.ClusterTyped())
		}
		src.notes = slices.DeleteFunc(src.notes, func(note string) bool { return slices.Contains(notes, note) })
		notes = append(notes, src.notes...)
		if o.onlyFiles {
			err = errors.Join(restoreOnlyFiles(ctx, t, o, src), src.close())
		} else if err = restoreFrom(ctx, t, o, opts, src, args[0]); err == nil {
			src.later.warn(t, o)
		}
		if err == nil {
			return nil
		}
		if !src.olderOK || !verify.IsDamage(err) {
			return src.adviseOlder(err, o.given)
		}
		o.damaged = append(o.damaged, src.Name)
	}
}

// restoreFrom restores an opened source, or prints the plan for it, and closes it. arg is SOURCE as it was given.
func restoreFrom(ctx context.Context, t *tree, o restoreOptions, opts restore.Options, src *restoreSource, arg string) error {
	relative := o.point.selected().RequiresLog()
	if err := o.point.resolve(&opts, src); err != nil {
		return errors.Join(err, src.close())
	}
	if err := src.checkBump(opts, src.pinned == arg && !o.plan); err != nil {
		return errors.Join(err, src.close())
	}
	if err := src.later.confirm(t, o); err != nil {
		return errors.Join(err, src.close())
	}
	opts.Accept = src.accept
	defer func() { t.warn(src.warnings) }()
	for _, note := range src.notes {
		t.Note("%s", note)
	}
	warnOwnRestore(t, t.Global.NodeAt(opts.DataDir))
	if o.plan {
		return errors.Join(showPlan(ctx, t, o, opts, src), src.close())
	}
	files, err := src.extractFiles(ctx, t, o)
	if err != nil {
		return errors.Join(err, src.close())
	}
	update, done := t.meter("restoring " + arg)
	opts.Progress = update
	r, err := restore.Run(ctx, src.Source, opts)
	done()
	if err := finishFiles(files, errors.Join(err, src.close())); err != nil {
		return restoreError(err)
	}
	for _, l := range r.LeftAlone {
		t.Warn("%s", l)
	}
	if damage := r.MetaDamage; damage != nil {
		t.Warn("%s: %v; restored from the other meta page; all other data is undamaged", arg, damage)
	}
	warnOfGaps(t, arg, r.Report)
	if at := r.Rewound; at != nil {
		t.warn(o.point.warnings(at.Revision, at.UnknownTTLs, at.OldUsers))
	}
	if o.disableAuth {
		t.Warn("authentication is off, so every client that can connect has full access. After the start, set a password and turn it on:%s%s",
			hint.Command("etcdkit", "user", "passwd", "root"), hint.Command("etcdkit", "auth", "enable"))
	}
	if warning := ownerWarning(r); warning != "" {
		t.Warn("%s", warning)
	}
	src.warnSmallBump(t, r.SourceRevision, r.BumpedBy)
	if len(restore.Members(opts)) > 1 && (src.pinned != arg || relative) {
		src.adviseOthers(t, o)
	}
	warnSingle := sync.OnceFunc(func() { warnSingleMember(t, o, &r.Report.State, src.shown(t.OutTTY, src.pinned)) })
	defer warnSingle() // for formats without steps
	v := restoredViewOf(r)
	v.start = withClientURLs(startHere(opts), opts, &r.Report.State)
	v.members, v.withLog = len(restore.Members(opts)), r.Rewound != nil && r.Rewound.Applied > 0
	v.node = t.Global.NodeAt(opts.DataDir)
	v.alone = o.isAloneByDefault(&r.Report.State)
	v.Start, v.Files = v.start.Line(), files
	v.backup, v.check = src.nextBackup(t, o), src.nextCheck(t, o, r)
	v.DataTime, v.now = src.dataTime(v.NewestRevision > v.SourceRevision), t.Now()
	return t.print(output.Result{JSON: v, Routine: true, Simple: func(w io.Writer) {
		v.facts(w)
		warnSingle() // before the user starts the member, and late enough to stay on the screen
		if v.alone {
			fmt.Fprintln(w)
		}
		v.nextSteps(w)
	}})
}

func (t *tree) warn(warnings []string) {
	for _, warning := range warnings {
		t.Warn("%s", warning)
	}
}

// refuseEmpty returns an error for a flag with an empty value. In a script, an unset
// variable would otherwise silently select another cluster.
func (t *tree) refuseEmpty(fs *pflag.FlagSet) error {
	if t.upstream() {
		return nil
	}
	for _, name := range []string{"data-dir", "wal-dir", "source-wal-dir", "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls", "bump-revision", "owner", "files-to"} {
		if f := fs.Lookup(name); f.Changed && f.Value.String() == "" {
			return cli.Usage(hint.With(fmt.Errorf("--%s is empty", name), "set a value, or omit the flag to use its default"))
		}
	}
	return nil
}

// restoreError gives the error of a restore its exit code.
func restoreError(err error) error {
	if errors.Is(err, restore.ErrNotEmpty) || errors.Is(err, restore.ErrInUse) {
		return cli.Guard(err)
	}
	return err
}

// native converts the flags of etcdkit's restore to options.
func (o *restoreOptions) native(t *tree) (restore.Options, error) {
	if o.plan && o.filesTo != "" {
		return restore.Options{}, cli.Usagef("--plan and --files-to cannot be used together: a plan changes nothing")
	}
	if _, err := types.NewURLs(strings.Split(o.peers, ",")); err != nil && o.peers != "" {
		return restore.Options{}, cli.Usagef("invalid --initial-advertise-peer-urls %q: want https://HOST:2380", o.peers)
	}
	if o.cluster == "" {
		if o.peers == "" {
			o.peers = defaultPeerURL
		}
		o.cluster = clusterOf(o.name, o.peers)
	}
	members, err := types.NewURLsMap(o.cluster)
	if err != nil {
		return restore.Options{}, cli.Usage(hint.With(fmt.Errorf("--initial-cluster: %w", err), "want NAME=PEERURL for each member, such as m1=https://10.0.0.1:2380"))
	}
	names := slices.Sorted(maps.Keys(members))
	if o.plan && o.name == defaultName && members[o.name] == nil {
		o.name = names[0] // a plan includes all members, so the name does not matter
	}
	if members[o.name] == nil {
		err := fmt.Errorf("member %q is not in --initial-cluster", o.name)
		return restore.Options{}, cli.Usage(hint.With(err, "--name must be one of %s", strings.Join(names, ", ")))
	}
	if o.peers == "" {
		o.peers = strings.Join(members[o.name].StringSlice(), ",")
	}
	if o.dataDir == "" && !o.onlyFiles {
		o.dataDir = o.name + ".etcd"
		t.Note("--data-dir is not set, so the data directory is %s in the current folder", map[bool]string{true: "NAME.etcd", false: o.dataDir}[o.plan])
	}
	opts := o.common(t)
	bump, err := o.parseBump()
	if err != nil {
		return opts, err
	}
	opts.Bump, opts.MoveAside, opts.CheckToken = bump, o.moveAside, true
	opts.Compact, opts.DisableAuth = o.compact, o.disableAuth
	if err := o.point.apply(&opts, t.Now()); err != nil {
		return opts, err
	}
	if o.owner != "" {
		opts.Owner, err = parseOwner(o.owner)
		if err != nil {
			return opts, cli.Usage(err)
		}
	}
	if err := restore.CheckCluster(opts); err != nil {
		return opts, cli.Usage(hint.With(err, "--name must be one of the names in --initial-cluster, with the same peer URLs"))
	}
	return opts, nil
}

func (o *restoreOptions) common(t *tree) restore.Options {
	return restore.Options{
		DataDir: o.dataDir, WALDir: o.walDir, Name: o.name, PeerURLs: strings.Split(o.peers, ","),
		InitialCluster: o.cluster, Token: o.token, SkipHashCheck: o.skipHash, MmapSize: o.mmapSize, Log: t.log(), Now: t.Now,
	}
}

// clusterOf returns the --initial-cluster value of a cluster with one member.
func clusterOf(name, peers string) string {
	var all []string
	for url := range strings.SplitSeq(peers, ",") {
		all = append(all, name+"="+url)
	}
	return strings.Join(all, ",")
}
