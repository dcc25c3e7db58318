package ctl

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const compactionHelp = `Deletes the history of all keys before a revision. The values at that revision
and all later ones are kept. With --physical, the command waits until the old
revisions are removed from the database file, without a timeout while the member
answers.

  etcdkit compaction 123456 --physical

Exit codes: 0 compacted; 1 failed, or the revision is already compacted or does
not exist yet; 2 wrong usage.`

func newCompactionCmd(t *tree) *cobra.Command {
	var physical bool
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Unguarded).Takes(app.ArgText),
		Use:         "compaction [options] <revision>",
		Short:       "Delete old revisions of all keys",
		Long:        t.details(compactionHelp),
		GroupID:     groupKV,
		RunE:        t.run(func(ctx context.Context, args []string) error { return runCompaction(ctx, t, args, physical) }),
	}
	cmd.Flags().BoolVar(&physical, "physical", false, "wait until the old revisions are removed from the database file")
	return t.offer(cmd)
}

func runCompaction(ctx context.Context, t *tree, args []string, physical bool) error {
	if len(args) != 1 {
		return badArgs("compaction command needs 1 argument")
	}
	rev, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		if t.upstream() {
			return err
		}
		return cli.Usagef("invalid revision %q: want a number", args[0])
	}
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := t.compact(ctx, client, rev, physical); err != nil {
		return t.withRevision(ctx, client, err)
	}
	if t.upstream() {
		_, err = fmt.Fprintln(t.Out, "compacted revision", rev)
		return err
	}
	return t.print(result{
		native: struct {
			Revision int64 `json:"compactedRevision"`
		}{rev},
		simple: lines("compacted revision " + args[0]), routine: true,
	})
}

// withRevision adds the current revision to the error of a request beyond it, natively.
func (t *tree) withRevision(ctx context.Context, client *clientv3.Client, err error) error {
	if t.upstream() || !etcd.Is(err, rpctypes.ErrFutureRev) {
		return err
	}
	ctx, cancel := t.Timeout(ctx)
	defer cancel()
	resp, getErr := client.Get(ctx, "\x00", clientv3.WithCountOnly())
	if getErr != nil {
		return err
	}
	return hint.With(err, "the current revision is %d", resp.Header.Revision)
}

// compact sends the request. Natively, a physical compaction has no timeout while
// the cluster shows signs of life.
func (t *tree) compact(ctx context.Context, client *clientv3.Client, rev int64, physical bool) error {
	var opts []clientv3.CompactOption
	if physical {
		opts = append(opts, clientv3.WithCompactPhysical())
	}
	ask := func(ctx context.Context) error {
		_, err := client.Compact(ctx, rev, opts...)
		return err
	}
	if t.upstream() || !physical {
		return t.bounded(ctx, ask)
	}
	return maintain.Attended(ctx, client, 0, ask)
}
