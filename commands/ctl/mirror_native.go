package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const mirrorHelp = `Copies the keys under --prefix to another cluster, then copies each change until
a signal ends the command. The keys keep their prefix, unless --dest-prefix or
--no-dest-prefix is set. Leases are not copied.

With --checkpoint, the next run resumes where this run stopped. A checkpoint
file is valid for one pair of clusters and prefixes. It is refused if the source
was restored to an older revision. If the changes since the checkpoint are
compacted, the command compares all keys again.

Keys that exist only at the destination are kept, unless --delete-extra is set.
The command asks for confirmation before it overwrites the whole keyspace or
Kubernetes objects at the destination. It refuses a first copy that does not fit
the quota of the destination (--ignore-space overrides that). If --dest-user may
only write, the command warns instead of asking, and writes all keys.

Each transaction of the source is one transaction at the destination. If it has
more than --max-txn-ops changes or 1 MiB, or the destination refuses its size,
it is split and no longer atomic.

If a cluster does not answer, the command reconnects and resumes. It fails after
--give-up-after.

  etcdkit make-mirror --prefix /app/ --checkpoint app.mirror https://other:2379

Exit codes: 1 failed; 2 wrong usage; 5 refused: wrong checkpoint, restored
source, too little quota, or not confirmed; 129, 130, 131, 143 ended by a
signal, checkpoint written.`

// nativeMirror contains the options that upstream's make-mirror lacks.
type nativeMirror struct {
	checkpoint  string
	deleteExtra bool
	giveUp      time.Duration
}

func (n *nativeMirror) bind(fs *pflag.FlagSet) {
	fs.StringVar(&n.checkpoint, "checkpoint", "", "file that stores the progress, so that the next run can resume")
	fs.BoolVar(&n.deleteExtra, "delete-extra", false, "delete keys that exist only at the destination, after a confirmation that shows their number")
	fs.DurationVar(&n.giveUp, "give-up-after", 5*time.Minute, "fail if a cluster has not answered for this long; 0 to wait forever")
}

func runNativeMirror(ctx context.Context, t *tree, args []string, opts mirrorOptions) error {
	if len(args) != 1 {
		return badArgs("make-mirror takes one destination argument")
	}
	if err := opts.check(); err != nil {
		return err
	}
	from, err := t.client(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	defer from.Close()
	dest, err := opts.destination(t, args[0])
	if err != nil {
		return err
	}
	if err := cmp.Or(dest.CheckEndpoints(), dest.CheckFiles()); err != nil {
		return cli.Usage(aboutDestination(err))
	}
	to, err := etcd.Dial(ctx, dest)
	if err != nil {
		return aboutDestination(err)
	}
	defer to.Close()
	m := &mirror.Mirror{
		From: from, To: to, Prefix: opts.prefix, DestPrefix: opts.target(), Rev: opts.rev,
		Checkpoint: opts.native.checkpoint, MaxTxnOps: int(max(opts.maxTxnOps, 1)), DeleteExtra: opts.native.deleteExtra,
		ConfirmDelete: func(n int) error {
			return t.Confirm(fmt.Sprintf("delete %s that the source does not have from the destination?", output.Count(n, "key")))
		},
		Timeout: t.Global.CommandTimeout, GiveUp: opts.native.giveUp, Note: t.Note,
	}
	answered := t.Waiting(time.Second, "both clusters to answer")
	resumes, err := m.Prepare(ctx)
	answered()
	if err != nil {
		return t.mirrorError(ctx, dest, err)
	}
	if m.CopiesFirst() {
		if err := t.guardMirrorQuota(ctx, m, dest); err != nil {
			return t.mirrorError(ctx, dest, err)
		}
	}
	if !resumes {
		if err := t.guardMirror(ctx, to, opts.target()); err != nil {
			return err
		}
	}
	err = m.Run(ctx)
	if first := m.NeedsOfDestination(); first > 0 && errors.Is(err, rpctypes.ErrNoSpace) {
		return noSpaceInSource(first)
	}
	return t.mirrorError(ctx, dest, err)
}

func (o *mirrorOptions) check() error {
	switch {
	case o.noDestPrefix && o.destPrefix != "":
		return cli.Usagef("--dest-prefix and --no-dest-prefix cannot be used together")
	case o.rev < 0:
		return cli.Usagef("invalid --rev %d: must not be negative", o.rev)
	}
	return nil
}

// noSpaceInSource says how to end NOSPACE in a destination that is also the source, and keep the changes from a revision on.
func noSpaceInSource(first int64) error {
	return hint.With(errors.New("the destination is also the source, and has raised alarm NOSPACE: "+rpctypes.ErrNoSpace.Error()),
		"do not run alarm recover, which would discard the changes from revision %d on. "+
			"Raise --quota-backend-bytes on all members, or discard only older revisions:%s%s\nthen disarm the alarm, and run this command again:%s", first,
		hint.Command("etcdkit", "compaction", "--physical", fmt.Sprint(max(first-1, 1))), hint.Command("etcdkit", "defrag", "--cluster"), hint.Command("etcdkit", "alarm", "disarm"))
}

// target returns the prefix at the destination.
func (o *mirrorOptions) target() string {
	if o.destPrefix == "" && !o.noDestPrefix {
		return o.prefix
	}
	return o.destPrefix
}

// mirrorError adds the exit code and a next step to the errors of a mirror.
func (t *tree) mirrorError(ctx context.Context, dest etcd.Config, err error) error {
	atDestination := func(args ...string) string {
		return hint.Command(slices.Concat([]string{"etcdkit"}, t.destinationFlags(dest), args)...)
	}
	failed, isDestination := errors.AsType[*mirror.DestinationError](err)
	switch {
	case errors.Is(err, rpctypes.ErrNoSpace): // only the destination gets writes
		return hint.With(errors.New("the destination has raised alarm NOSPACE, and refuses all writes: "+rpctypes.ErrNoSpace.Error()),
			"free space there and disarm the alarm, then run this command again:%s", atDestination("alarm", "recover", "--dry-run"))
	case isDestination && etcd.Is(failed.Err, rpctypes.ErrPermissionDenied):
		return hint.With(errors.New(err.Error()), "the user at the destination must be permitted to write the keys, and with --delete-extra to read them; list its permissions:%s",
			atDestination("user", "get", cmp.Or(dest.UserName(), "USER"), "--detail"))
	case errors.Is(err, mirror.ErrLost):
		// Not wrapped: connection errors are explained with the source's endpoints,
		// and this error may be about the destination.
		return hint.With(errors.New(err.Error()), "to resume, run the command again with the same --checkpoint")
	case errors.Is(err, mirror.ErrWentBack):
		return cli.Guard(hint.With(err, "the source was restored: check both clusters, then delete the checkpoint file and run the command again"))
	case errors.Is(err, mirror.ErrCheckpoint):
		return cli.Guard(hint.With(err, "use a separate checkpoint file for each mirror"))
	case isDestination && hint.Of(err) == "" && ctx.Err() == nil:
		return aboutDestination(etcd.Diagnose(ctx, dest, failed.Err))
	}
	return err
}

// aboutDestination keeps only the text of err. Connection errors are explained with
// the source's endpoints, and this one is about the destination. So it also names the flags of the destination.
func aboutDestination(err error) error {
	flags := strings.NewReplacer("--endpoints", "<destination>", "--cacert", "--dest-cacert", "--cert", "--dest-cert", "--key", "--dest-key",
		"--user and --password-file", "--dest-user", "--user", "--dest-user", "--password", "--dest-password")
	text := errors.New("destination: " + flags.Replace(err.Error()))
	if next := hint.Of(err); next != "" {
		return hint.With(text, "%s", flags.Replace(next))
	}
	return text
}

// guardMirror asks for confirmation before keys are overwritten in the whole keyspace
// or among Kubernetes objects. An empty destination needs no confirmation.
func (t *tree) guardMirror(ctx context.Context, to *clientv3.Client, prefix string) error {
	bounded, cancel := t.Timeout(ctx)
	defer cancel()
	key, opts := keyRange([]string{prefix}, true, false)
	resp, err := to.Get(bounded, key, append(opts, clientv3.WithCountOnly())...)
	if etcd.Is(err, rpctypes.ErrPermissionDenied) {
		t.Remind("the user at the destination may not read its keys, so it was not checked which keys are overwritten")
		return nil
	}
	if err != nil {
		return fmt.Errorf("destination: %w", err)
	}
	op := clientv3.OpGet(key, opts...) // for the checks below, never sent
	what := ""
	switch {
	case resp.Count == 0:
	case wholeKeyspace(op):
		what = "the whole keyspace"
	default:
		check := newWriteCheck(to, t.Global.CommandTimeout, nil)
		check.lookAround(ctx, op)
		what, err = kubeWords(check.kubePrefixIn(ctx, op))
		if err != nil {
			return fmt.Errorf("destination: %w", err)
		}
	}
	if what == "" {
		return nil
	}
	return t.Confirm(fmt.Sprintf("overwrite %s of the destination cluster %s: %s?", output.Count(int(resp.Count), "key"), output.ID(resp.Header.ClusterId), what))
}
