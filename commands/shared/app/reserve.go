package app

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/etcddisk"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// recoversMark is set by Recovers.
const recoversMark = "etcdkit_recovers"

// Recovers declares that a command, and each one below it, is part of a recovery. Nothing may hold that up, so it only
// warns if it takes the disk space that a running etcd needs.
func (m Marks) Recovers() Marks {
	m[recoversMark] = "true"
	return m
}

// IsRecovery reports whether cmd, or its group, is declared with Recovers.
func IsRecovery(cmd *cobra.Command) bool {
	return cmd != nil && (cmd.Annotations[recoversMark] != "" || IsRecovery(cmd.Parent()))
}

func (a *App) etcdDisks() *etcddisk.Finder {
	return &etcddisk.Finder{Root: a.Machine, NodeDirs: func() (data, wal string) {
		node := a.Global.Node() // whatever cluster is selected
		return a.Machine.Path(node.DataDir), a.Machine.Path(cmp.Or(node.WALDir, node.DataDir))
	}}
}

// FreeForEtcd returns how many bytes the etcd that runs in a data directory can still write.
func (a *App) FreeForEtcd(dir string) (int64, error) {
	return freespace.Of(dir, a.etcdDisks().EtcdOn(dir))
}

// withRoom returns a context with the rules for the room that the writers of a command may take.
func (a *App) withRoom(ctx context.Context, cmd *cobra.Command) context.Context {
	if a.Dialect != cli.Native {
		return freespace.WithoutEstimates(ctx)
	}
	if a.Global.IgnoreSpace {
		return ctx
	}
	r := &freespace.Reserve{EtcdOn: a.etcdDisks().EtcdOn}
	if IsRecovery(cmd) {
		r.Warn = func(e *freespace.ReserveError) {
			a.Warn("%v; continuing, because this is a recovery. Free space on that disk soon, or etcd may stop", e)
		}
	}
	return freespace.WithReserve(ctx, r)
}

// offerIgnoreSpace adds the override to the next step of a write that the reserve has stopped.
func offerIgnoreSpace(err error) error {
	if _, ok := errors.AsType[*freespace.ReserveError](err); !ok {
		return err
	}
	return hint.Append(err, "--ignore-space writes anyway, but etcd stops if its disk becomes full")
}
