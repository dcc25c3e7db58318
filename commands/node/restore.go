package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/restorecmd"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

const restoreHelp = `Makes this node a working cluster of one member. SOURCE is a backup, a point in time of
a change log, a snapshot file, or a data directory, also the node's own. Name,
peer URL, directories and owner come from the node. The old data stays as
member.old-TIME. The other nodes follow with "node rejoin".

Begin with --dry-run, which checks the whole source, counts what comes back, is
lost and is reverted, and then reports running members. The command refuses while
an etcd or an API server answers on another node: run "node stop" there. A node
that does not answer at all must be named with --lost.

If latest is from after a loss of data, or a change log continues it, the command
refuses before it stops anything, and prints a command for each choice.

It also refuses if etcd could not start with the source, or the API server could
not read its Secrets. A source that shares no member name, peer URL or history
with the data of this node needs --continues or --force. A data directory whose
keys contradict its WAL needs a rescue, or --force. Certificates that have
expired or lack this node's address must be reissued. The command restarts the
controller manager and the scheduler, and waits until the API server is ready.

The cluster gets a new ID, and continues the backups of the one that it replaces.
The revision is bumped above all that the old data and the repository show, so
that no client misses a write.`

// maxBump leaves room for the revision of any source, so that no bump fails after etcd has been stopped.
const maxBump int64 = 1e18

// restoreOptions are the flags of the commands that make a new cluster.
type restoreOptions struct {
	options
	from              restorecmd.Flags
	lost, continues   []string
	apiServersStopped bool
	bumpText          string
	bumpBy            int64 // 0 for auto and none

	access []string // the given flags that open the source

	pinned *restorecmd.Pinned
	// checked and contents are nil until the source was read.
	checked  *restore.Restored
	contents *node.Contents

	compares bool         // the plan says what the source changes
	changes  *changesView // nil until then
}

func newRestoreCmd(a *app.App) *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).Takes(app.ArgSource).FlagTakes("lost", app.ArgText).FlagTakes("bump-revision", app.ArgText).
			CommonFlags("dry-run lost continues identity").ActsOnNode(),
		Use: "restore SOURCE", Short: "Make this node a new cluster from a backup or its own data", Long: restoreHelp + sharedHelp,
		Example: "  etcdkit node restore @main/latest --dry-run\n  etcdkit node restore @main/@end --identity backup.key\n  etcdkit node restore /var/lib/etcd --lost cp2,cp3",
		Args:    app.Named(cobra.ExactArgs(1)),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		if err := refuseRemote(a); err != nil {
			return err
		}
		if err := o.parseBump(); err != nil {
			return err
		}
		o.access = sources.AccessFlags(cmd.Flags())
		found, err := discover(a)
		if err != nil {
			return err
		}
		if !found.Operable() {
			return byHand(found, found.ToRestore(append([]string{"SOURCE"}, o.access...)...))
		}
		return o.onMachine(ctx, a, found, node.Restore, func(m *node.Machine) error { return o.restore(ctx, a, m, args[0]) })
	})
	o.bind(cmd)
	cmd.Flags().BoolVar(&o.apiServersStopped, "api-servers-stopped", false, "confirm that all API servers are stopped, where etcd has a machine of its own")
	cmd.Flags().StringVar(&o.bumpText, "bump-revision", "auto", "least number by which to bump the revision, or none to let the revision go back")
	return cmd
}

func (o *restoreOptions) bind(cmd *cobra.Command) {
	o.options.bind(cmd)
	o.from.Bind(cmd)
	cmd.Flags().StringSliceVar(&o.lost, "lost", nil, "names of the nodes that do not answer, and are certainly off or gone")
	flagvalue.BindContinues(cmd.Flags(), &o.continues)
}

func (o *restoreOptions) parseBump() (err error) {
	if o.bumpText == "auto" || o.bumpText == "none" {
		return nil
	}
	o.bumpBy, err = strconv.ParseInt(o.bumpText, 10, 64)
	if err != nil || o.bumpBy < 0 || o.bumpBy > maxBump {
		return cli.Usagef("invalid --bump-revision %q: want auto, none, or a number from 0 to %d", o.bumpText, maxBump)
	}
	return nil
}

func (o *restoreOptions) restore(ctx context.Context, a *app.App, m *node.Machine, text string) error {
	job, err := o.begin(ctx, a, m, node.Restore, text)
	if err != nil {
		return err
	}
	if o.bumpBy > job.Bump && job.IsDone(distro.RestoreData) {
		err := errors.New("the unfinished restore has already written its data, without this --bump-revision")
		return cli.Guard(hint.With(err, "omit the flag to finish that restore, or give it up first:\n%s", hint.Indent+node.AbandonCommand))
	}
	job.Bump = max(job.Bump, o.bumpBy)
	job.NoBump = job.Bump == 0 && (job.NoBump || o.bumpText == "none")
	isOwn := o.isDataOf(m)
	if isOwn && o.from.SourceWALDir == "" {
		o.from.SourceWALDir = m.WALDir
	}
	o.compares = !isOwn && (o.dryRun || !a.Global.Yes)
	isChanging := isOwn && damage.InUse(m.DataDir)
	if !job.IsDone(distro.RestoreData) && !isChanging {
		if err := o.inspect(ctx, a, m); err != nil {
			return err
		}
	}
	p, refusal := m.PlanRestore(ctx, job, o.source(a, m, job))
	if p == nil {
		return refusal
	}
	if refusal != nil && !o.dryRun {
		warnOf(a, p) // before the operator stops the other nodes
		return refusal
	}
	if !job.IsDone(distro.RestoreData) {
		p.Warnings = append(p.Warnings, o.warnings(job, isChanging)...)
	}
	if err := o.confirmAPIServers(ctx, a, m, p); err != nil {
		return err
	}
	if err := o.planSuccession(a, p); err != nil {
		return err
	}
	source := o.view()
	source.revisionChange = o.revisionChange(ctx, m, job)
	return errors.Join(o.run(ctx, a, m, p, source), refusal)
}

// begin returns the job of this command. Only its first run resolves the source.
func (o *restoreOptions) begin(ctx context.Context, a *app.App, m *node.Machine, procedure node.Procedure, text string) (*node.Job, error) {
	job, err := m.Begin(ctx, procedure, text)
	if err != nil {
		return nil, err
	}
	job.Lost, job.Continues = union(job.Lost, o.lost), union(job.Continues, o.continues)
	if job.Pinned != nil {
		o.pinned = new(restorecmd.Pinned)
		if err := json.Unmarshal(job.Pinned, o.pinned); err != nil {
			return nil, hint.With(err, "give up the %s:\n%s", job, hint.Indent+node.AbandonCommand)
		}
		// The job may have read the file already, and would then report a restore of content that it has never seen.
		if err := o.from.RefuseChanged(ctx, a, o.pinned); err != nil {
			return nil, hint.With(err, "to restore what the file holds now, give up the %s:\n%s\nthen run the same command again", job, hint.Indent+node.AbandonCommand)
		}
		a.Note("finishing the %s, from %s; to select the source again, first run:\n%s", job, o.pinned.Source, hint.Indent+node.AbandonCommand)
		return job, nil
	}
	o.pinned, err = o.from.Pin(ctx, a, text)
	if err != nil {
		return nil, err
	}
	job.Pinned, err = json.Marshal(o.pinned)
	return job, err
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// isDataOf reports whether the source is the data that the node's etcd uses.
func (o *restoreOptions) isDataOf(m *node.Machine) bool {
	dir, findErr := datadir.Find(o.pinned.Source)
	source, sourceErr := os.Stat(dir.Member)
	own, ownErr := os.Stat(datadir.At(m.DataDir).Member)
	return errors.Join(findErr, sourceErr, ownErr) == nil && os.SameFile(source, own)
}

func (o *restoreOptions) warnings(job *node.Job, isChanging bool) (all []string) {
	if isChanging {
		all = append(all, "etcd is using "+o.pinned.Source+", so it is read and checked only after the stop")
	}
	if o.pinned.DataDir && len(job.Peers) > len(job.Lost) {
		all = append(all, "another node may have newer data; compare copies of all surviving directories first:"+hint.Command("etcdkit", "db", "rank", o.pinned.Source, "COPY"))
	}
	return all
}

// confirmAPIServers asks about the API servers that this machine cannot find. --yes is no answer to that.
func (o *restoreOptions) confirmAPIServers(ctx context.Context, a *app.App, m *node.Machine, p *node.Plan) error {
	if m.APIServer.Manager != distro.Unmanaged || !o.mayBeKubernetes(ctx, m, p.Job) {
		return nil
	}
	p.Next = append(p.Next, hint.Step{Why: "on each machine with an API server, start it", Command: m.Advice.Start})
	const unknown = "this machine has no API server, and cannot check those that use its etcd"
	switch {
	case o.apiServersStopped || len(p.Job.Done) > 0:
		return nil
	case o.dryRun:
		p.Warnings = append(p.Warnings, unknown+": stop them before the restore, and confirm that with --api-servers-stopped")
		return nil
	case !a.Global.Yes:
		if yes, err := a.Ask("are all API servers that use this etcd stopped?"); err == nil && yes {
			return nil
		}
	}
	return cli.Guard(hint.With(errors.New(unknown), "on each of their machines, run:\n%s\nthen add --api-servers-stopped, also if there are none", hint.Indent+m.Advice.Stop))
}

// mayBeKubernetes reports whether the source, or the data that it replaces, may be that of Kubernetes.
func (o *restoreOptions) mayBeKubernetes(ctx context.Context, m *node.Machine, job *node.Job) bool {
	if o.checked != nil && o.checked.Kubernetes != "" {
		return true
	}
	stores, isKnown := m.StoresKubernetes(ctx)
	isSourceInPlace := o.isDataOf(m) || job.IsDone(distro.PlaceData)
	isSourceKnown := o.checked != nil || (isKnown && isSourceInPlace)
	return stores || !isSourceKnown
}

// source returns the pinned source for package node.
func (o *restoreOptions) source(a *app.App, m *node.Machine, job *node.Job) node.Source {
	s := node.Source{Contents: o.contents, Write: func(ctx context.Context, target node.Target) (node.Written, error) {
		if o.checked == nil { // etcd was using it until now
			if err := o.inspect(ctx, a, m); err != nil {
				return node.Written{}, err
			}
		}
		return o.write(ctx, a, job, target)
	}}
	s.IsOwnData, s.WasReadBy = o.isDataOf(m), o.wasReadBy
	s.Paths = []string{o.pinned.Source, o.from.SourceWALDir}
	if o.checked != nil {
		s.Members = o.checked.Report.State.Members
	}
	return s
}

// wasReadBy reports whether an earlier job had the same source, under whatever name.
func (o *restoreOptions) wasReadBy(job *node.Job) bool {
	var earlier restorecmd.Pinned
	return json.Unmarshal(job.Pinned, &earlier) == nil && o.pinned.IsSame(&earlier)
}

func (o *restoreOptions) write(ctx context.Context, a *app.App, job *node.Job, to node.Target) (node.Written, error) {
	r, err := o.from.Restore(ctx, a, o.pinned, restore.Options{
		DataDir: to.DataDir, WALDir: to.WALDir, Name: to.Name, PeerURLs: to.PeerURLs, Owner: to.Owner,
		InitialCluster: to.InitialCluster, Token: to.Token, Bump: o.bump(job, to),
	})
	if err != nil {
		return node.Written{}, err
	}
	if r.Revision < max(to.HighestRevision, o.pinned.Highest) {
		a.Warn("the revision goes back to %d, so restart all clients that watch: they would miss writes", r.Revision)
	}
	for _, alarm := range r.Report.State.Alarms {
		a.Warn("the source has the alarm %s, so etcd refuses writes; when it runs, follow the advice of:%s", alarm.Type, hint.Command("etcdkit", "health"))
	}
	claim := continuation.Restore{
		DataDir: to.DataDir, ClusterID: r.ClusterID, Replaced: to.OldClusterID, ReplacedDB: to.OldDatabase,
		Continues: job.Continues, BackupTime: o.pinned.BackupTime, Now: a.Now(),
	}
	return node.Written{ClusterID: r.ClusterID, Revision: r.Revision}, continuation.Record(ctx, claim)
}

// bump passes every revision that a client may have seen. The usual bump on top covers the writes that only other members had.
// The operator can raise it, or turn it off.
func (o *restoreOptions) bump(job *node.Job, to node.Target) restore.Bump {
	if job.NoBump {
		return restore.Bump{}
	}
	own := o.checked.SourceRevision
	passing := uint64(max(own, to.HighestRevision, o.pinned.Highest)-own) + restore.UsualBump
	return restore.Bump{By: max(uint64(job.Bump), passing), Compacted: true}
}

// revisionChange says for the plan what happens to the revision. It returns "" if it stays, or if the source has not been read.
func (o *restoreOptions) revisionChange(ctx context.Context, m *node.Machine, job *node.Job) string {
	if o.checked == nil {
		return ""
	}
	to := node.Target{HighestRevision: m.HighestRevision(ctx)}
	reached := max(to.HighestRevision, o.pinned.Highest)
	switch revision := o.checked.SourceRevision + int64(o.bump(job, to).By); {
	case revision < reached:
		return fmt.Sprintf("goes back from %d to %d, so clients that watch need a restart; to prevent that, omit --bump-revision none", reached, revision)
	case revision > o.checked.SourceRevision:
		return fmt.Sprintf("is bumped to %d or more; older ones count as compacted", revision)
	}
	return ""
}

func (o *restoreOptions) view() *sourceView {
	v := &sourceView{Name: o.pinned.Source, Revision: o.pinned.Revision, Time: o.pinned.Taken, Changes: o.changes}
	if o.checked != nil {
		v.Checked, v.Revision, v.Keys = true, o.checked.SourceRevision, o.checked.Report.LiveKeys
	}
	return v
}
