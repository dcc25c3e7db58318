package app

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// worksWithKine reports whether a command gives true answers through kine. All others refuse, because kine has no
// members, leader, alarms or snapshots, and answers some of their requests with zeros.
func worksWithKine(cmd *cobra.Command) bool {
	return slices.Contains([]string{
		"get", "put", "txn", "watch", "compaction", "lease grant", "member list",
		"kube get", "kube describe", "kube events", "kube api-resources", "kube extract", "kube writers", "secrets scan",
	}, PathOf(cmd))
}

// watchForKine runs a command. If it needs etcd and kine answers, the command is canceled before it can draw conclusions.
func (a *App) watchForKine(ctx context.Context, cmd *cobra.Command, run func(context.Context) error) error {
	if a.Dialect != cli.Native {
		return run(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.kine = &etcd.KineWatch{}
	if !worksWithKine(cmd) {
		a.kine.Refuse = func() { cancel(etcd.ErrKine) }
	}
	if a.conn != nil {
		a.conn.Kine = a.kine
	}
	err := run(ctx)
	if errors.Is(context.Cause(ctx), etcd.ErrKine) {
		return a.kineRefusal()
	}
	return err
}

// refuseFoundKine returns an error if discovery has found kine, and the command needs etcd.
func (a *App) refuseFoundKine() error {
	if a.Global.Kine == nil || a.kine == nil || a.kine.Refuse == nil {
		return nil
	}
	return a.kineRefusal()
}

// kineRefusal says why the command does not apply, and what does.
func (a *App) kineRefusal() error {
	err, backup := fmt.Errorf("this command needs etcd: %w", etcd.ErrKine), "use the tools of the database behind kine"
	if found := a.Global.Kine; found != nil {
		err, backup = fmt.Errorf("this command needs etcd, but %s on this node has kine, over %s", found.Node.Name, found.Database), found.Backup
	}
	err = hint.With(err, "get, kube get and secrets scan work through kine\nto back it up: %s\nto check it, ask the API server:%s",
		backup, hint.Command("kubectl", "get", "--raw", "/readyz/etcd"))
	if a.changesCluster {
		return cli.Guard(err)
	}
	return cli.CannotTell(err)
}
