package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

const restoreHelp = `Restores a snapshot file, a backup, or a data directory with its whole WAL, for
one member of a new cluster. A failed restore leaves nothing behind. Without a
repository, latest, an ID and @MOMENT refer to the default repository. If latest
is from after a loss of data, or a change log continues it, the command refuses,
and prints a command for each choice.

Restore all members from the same snapshot and with the same --initial-cluster;
--dry-run prints their commands. The revision is bumped, which makes clients
discard their caches. The bump also passes the revisions that the repository
shows of earlier restores. The default token is derived from the snapshot and
the bump, so members with different data cannot join.

--to-revision, --to-time and REPO/@MOMENT restore an earlier state: any in a
change log (see snapshot list), or one since the last compaction of a snapshot
(see db info). Each member must get the same revision; --dry-run prints it.

--files-to writes the files that were saved with the backup below a new directory.
Without --data-dir and the flags of a member, no data directory is restored.
The directory then also gets a plain snapshot with the bump: for a distribution that
restores itself, such as k3s, a source without files, a point in time, or --compact.

Exit codes: 0 restored; 1 failed; 2 wrong usage; 5 refused: a target directory
is not empty or in use, the member belongs on another node, you must choose a
source in place of latest, a larger --bump-revision is required, or the keys of
a data directory contradict its WAL (--force overrides that).`

type restoreOptions struct {
	dataDir, walDir, token string
	member                 restoreplan.Identity
	compacted              bool
	mmapSize               uint64
	from                   *Flags
	bumpText, owner        string
	moveAside, plan        bool
	compact, disableAuth   bool
	noMembers              bool // no flag gives peer URLs
	noDataDir              bool // --data-dir is not set
	noCluster              bool // --initial-cluster is not set
	point                  restorePoint
	flags                  *pflag.FlagSet
	node                   distro.Node // if the data directory is that of its etcd
	filesTo                string
	onlyFiles              bool     // see wantsOnlyFiles
	given                  []string // the given flags of the command that also apply to another backup
	damaged                []string // backups that turned out to be damaged
}

// NewCmd returns snapshot restore.
func NewCmd(a *app.App) *cobra.Command {
	o := restoreOptions{from: &Flags{}}
	cmd := &cobra.Command{
		Annotations: app.ChangesStoredDataWith("move-aside").Recovers().Takes(app.ArgSource).
			CommonFlags("data-dir dry-run name initial-cluster identity move-aside").
			FlagGroup("New member", "data-dir name initial-cluster initial-advertise-peer-urls dry-run move-aside owner wal-dir").
			FlagGroup("What to restore", "to-revision to-time files-to any-quorum older-ok source-wal-dir identity trust").
			FlagGroup("New history", "bump-revision mark-compacted initial-cluster-token unknown-lease-ttl compact disable-auth"),
		Use:   "restore SOURCE [--data-dir DIR]",
		Short: "Restore a snapshot to a data directory",
		Long:  restoreHelp,
		Example: `  etcdkit snapshot restore backup.db --data-dir /var/lib/etcd
  etcdkit snapshot restore latest --data-dir /var/lib/etcd --dry-run
  etcdkit snapshot restore @main/@2026-01-31T12:00:00Z --data-dir /var/lib/etcd
  etcdkit snapshot restore @main/820d451d --data-dir /var/lib/etcd
  etcdkit snapshot restore @main/@end --data-dir /var/lib/etcd --dry-run
  etcdkit snapshot restore s3://backups/prod/latest --files-to /root/files
  etcdkit snapshot restore backup.db --data-dir /var/lib/etcd --dry-run \
    --initial-cluster m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380`,
		Args: func(cmd *cobra.Command, args []string) error {
			return cobra.ExactArgs(1)(cmd, sources.JoinBackup(args))
		},
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		o.flags = cmd.Flags()
		o.given = slices.DeleteFunc(sources.OwnFlags(cmd), func(arg string) bool { return arg == "--older-ok" })
		o.member.IsNamed = o.flags.Changed("name")
		o.noCluster = o.member.Cluster == ""
		o.noMembers = o.noCluster && o.member.PeerURLs == ""
		o.onlyFiles = o.wantsOnlyFiles()
		if err := refuseEmpty(cmd.Flags()); err != nil {
			return err
		}
		return runRestore(ctx, a, o, sources.JoinBackup(args)[0])
	})
	o.bind(cmd.Flags())
	o.from.bind(cmd)
	app.Must(cmd.MarkFlagDirname("data-dir"))
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	return app.Formats(cmd, output.Standard()...)
}

func (o *restoreOptions) bind(fs *pflag.FlagSet) {
	fs.StringVar(&o.dataDir, "data-dir", "", "data directory to create (default NAME.etcd in the current directory)")
	fs.StringVar(&o.walDir, "wal-dir", "", "WAL directory of the new member (default inside --data-dir)")
	fs.StringVar(&o.member.Name, "name", restoreplan.DefaultName, "name of this member")
	fs.Uint64Var(&o.mmapSize, "initial-memory-map-size", backend.InitialMmapSize, "initial size of the database's memory map in bytes; 0 for the default")
	fs.BoolVar(&o.compacted, "mark-compacted", false, "mark older revisions as compacted; required if --bump-revision is a number")
	fs.StringVar(&o.member.Cluster, "initial-cluster", "", "all members of the new cluster, as NAME=PEERURL,... (default this member; with --dry-run, the old voters)")
	fs.StringVar(&o.token, "initial-cluster-token", "", "token of the new cluster (default derived from the snapshot)")
	fs.StringVar(&o.member.PeerURLs, "initial-advertise-peer-urls", "", "peer URLs of this member (default those in --initial-cluster, of this node, or of the only old member)")
	fs.StringVar(&o.bumpText, "bump-revision", "auto",
		"how much to bump the revision: a number, none, or auto (one billion with --mark-compacted; more after an earlier bump)")
	fs.StringVar(&o.filesTo, "files-to", "", "new or empty directory for the files that were saved with the backup")
	fs.StringVar(&o.owner, "owner", "", "owner of the restored files, as USER or USER:GROUP")
	fs.BoolVar(&o.moveAside, "move-aside", false, "rename an existing member directory to member.old-TIME")
	fs.BoolVar(&o.compact, "compact", false, "drop the history of all keys and disarm NOSPACE, for a member that is over its quota")
	fs.BoolVar(&o.disableAuth, "disable-auth", false, "turn authentication off, if the password of root is lost; users and roles stay")
	fs.BoolVar(&o.plan, "dry-run", false, "only print the restore commands for all members")
	o.point.bind(fs)
}

func runRestore(ctx context.Context, a *app.App, o restoreOptions, text string) (err error) {
	a.SaveMemory()
	if err := a.RefuseExpectedCluster(); err != nil {
		return err
	}
	o.takeFromNode(a)
	opts, err := o.options(a)
	if err != nil {
		return err
	}
	if err := o.refuseWrongNode(a, opts); err != nil {
		return err
	}
	from, err := o.from.resolve(ctx, a, text, sources.Databases|sources.Pipe)
	if err != nil {
		return err
	}
	if err := o.point.apply(&opts, from.Moment, a.Now()); err != nil {
		return err
	}
	defer func() { err = o.from.explain(ctx, a, err, from) }()
	var notes []string
	for {
		src, err := o.from.open(ctx, a, from, repository.OpenOptions{Moment: o.point.selected(), Damaged: o.damaged, IdentityOptional: o.plan})
		if err != nil {
			return repository.AdviseClusterCommand(err, []string{"etcdkit", "snapshot", "restore"}, from.Text, o.given, a.Global.ClusterTyped())
		}
		src.opened.Notes = slices.DeleteFunc(src.opened.Notes, func(note string) bool { return slices.Contains(notes, note) })
		notes = append(notes, src.opened.Notes...)
		if o.onlyFiles {
			err = errors.Join(restoreOnlyFiles(ctx, a, o, opts, src), src.close())
		} else {
			err = o.adviseBump(restoreFrom(ctx, a, o, opts, src), src)
		}
		if err == nil {
			return nil
		}
		if !src.opened.OlderOK || !verify.IsDamage(err) {
			return src.adviseOlder(err, o.given)
		}
		o.damaged = append(o.damaged, src.Name)
	}
}

// restoreFrom restores an opened source, or prints the plan for it, and closes it.
func restoreFrom(ctx context.Context, a *app.App, o restoreOptions, opts restore.Options, src *source) error {
	if err := o.from.refuseToChoose(src); err != nil {
		return errors.Join(err, src.close())
	}
	relative := o.point.selected().RequiresLog()
	if err := o.point.resolve(&opts, src); err != nil {
		return errors.Join(err, src.close())
	}
	if err := src.settleBump(ctx, a, o, &opts); err != nil {
		return errors.Join(err, src.close())
	}
	opts.Served = max(restoreplan.ServedRevision(ctx, opts, o.plan), o.servedOnNode(ctx, a, opts, src))
	defer func() { warnAll(a, src.warnings) }()
	src.printNotes(ctx, a)
	if !o.plan || a.Format != output.Simple { // the text of a plan has these steps
		warnOwnRestore(a, a.Global.NodeAt(opts.DataDir))
	}
	if o.plan {
		return errors.Join(showPlan(ctx, a, o, opts, src), src.close())
	}
	files, err := src.extractFiles(ctx, a, o)
	if err != nil {
		return errors.Join(err, src.close())
	}
	if o.lacksPeerURL() {
		opts.OnlyMember = func(old []restore.Member) restore.Member { return o.host().ContinuedMember(o.member, old) }
	}
	r, err := src.run(ctx, a, opts, "restoring")
	if err := finishFiles(files, errors.Join(err, src.close())); err != nil {
		return err
	}
	if o.lacksPeerURL() {
		opts.Name, opts.PeerURLs, opts.InitialCluster = r.Name, r.PeerURLs, restoreplan.ClusterOf(r.Name, strings.Join(r.PeerURLs, ","))
	}
	o.notePlace(a, r)
	o.warnAfter(a, src, r)
	if len(restore.Members(opts)) > 1 && (!src.isPinned() || relative) {
		src.adviseOthers(a, o)
	}
	warnSingle := sync.OnceFunc(func() { warnSingleMember(a, o, &r.Report.State, src.shown(a.OutTTY, src.pinned.Text)) })
	defer warnSingle() // for formats without steps
	v := restoredViewOf(r)
	v.start = restoreplan.StartHere(opts, &r.Report.State)
	v.members, v.withLog = len(restore.Members(opts)), r.Rewound != nil && r.Rewound.Applied > 0
	v.node, v.instead = a.Global.NodeAt(opts.DataDir), o.stepsInstead(a, src, v.members, r.Report.State.Members)
	v.pod = distro.PodOf(v.start.PeerURLs, a.Getenv)
	v.alone = o.isAloneByDefault(&r.Report.State)
	v.connection, v.addTLS = connectionTo(a, v.start.Endpoints())
	v.Start, v.Files = v.start.Line(), files
	v.backup, v.check = src.nextBackup(a, o), src.nextCheck(a, o, r)
	if v.check != nil {
		v.backup = append(v.backup, "--continues", src.opened.Manifest.ClusterID)
	}
	v.DataTime, v.now = src.dataTime(v.NewestRevision > v.SourceRevision), a.Now()
	return a.Print(output.Result{JSON: v, Routine: true, Simple: func(w io.Writer) {
		v.facts(w)
		warnSingle() // before the user starts the member, and late enough to stay on the screen
		if v.alone {
			fmt.Fprintln(w)
		}
		v.nextSteps(w)
	}})
}

// warnAfter prints what the user must know about the restored data.
func (o *restoreOptions) warnAfter(a *app.App, src *source, r *restore.Restored) {
	if r.Passed > 0 {
		a.Note("the old data has reached revision %d, so this restore uses %s", r.Passed, bumpFlags(r.BumpedBy))
	}
	src.warnAbout(a, r, &o.point)
	if o.disableAuth {
		a.Warn("authentication is off, so every client that can connect has full access. After the start, set a password and turn it on:%s%s",
			hint.Command("etcdkit", "user", "passwd", "root"), hint.Command("etcdkit", "auth", "enable"))
	}
	src.warnSmallBump(a, r.SourceRevision, r.BumpedBy)
}

// refuseEmpty returns an error for a flag with an empty value. In a script, an unset
// variable would otherwise silently select another cluster.
func refuseEmpty(fs *pflag.FlagSet) error {
	for _, name := range []string{"data-dir", "wal-dir", "source-wal-dir", "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls", "bump-revision", "owner", "files-to"} {
		if f := fs.Lookup(name); f.Changed && f.Value.String() == "" {
			return cli.Usage(hint.With(fmt.Errorf("--%s is empty", name), "set a value, or omit the flag to use its default"))
		}
	}
	return nil
}

// options converts the flags to options.
func (o *restoreOptions) options(a *app.App) (restore.Options, error) {
	if o.plan && o.filesTo != "" {
		return restore.Options{}, cli.Usagef("--dry-run and --files-to cannot be used together: a dry run changes nothing")
	}
	member, err := o.member.Complete(o.plan)
	if err != nil {
		return restore.Options{}, cli.Usage(err)
	}
	o.member = member
	if o.dataDir == "" && !o.onlyFiles {
		o.dataDir = o.member.Name + ".etcd"
		o.noDataDir = true
		if !o.plan { // see planOnNode
			a.Note("--data-dir is not set, so the data directory is %s in the current directory", o.dataDir)
		}
	}
	opts := restore.Options{
		DataDir: o.dataDir, WALDir: o.walDir, Name: o.member.Name, PeerURLs: strings.Split(o.member.PeerURLs, ","),
		InitialCluster: o.member.Cluster, Token: o.token, SkipHashCheck: o.from.SkipHashCheck, MmapSize: o.mmapSize, Log: a.Logger(), Now: a.Now,
	}
	bump, err := o.parseBump()
	if err != nil {
		return opts, err
	}
	opts.Bump, opts.MoveAside, opts.CheckToken = bump, o.moveAside, true
	opts.RaiseBump = bump.Auto && len(restore.Members(opts)) == 1 && !restore.IsToken(o.token)
	opts.Compact, opts.DisableAuth = o.compact, o.disableAuth
	if o.owner != "" {
		opts.Owner, err = restoreplan.ParseOwner(o.owner)
		if err != nil {
			return opts, cli.Usage(err)
		}
	}
	if err := restore.CheckCluster(opts); err != nil {
		return opts, cli.Usage(hint.With(err, "--name must be one of the names in --initial-cluster, with the same peer URLs"))
	}
	return opts, nil
}
