package app

import (
	"cmp"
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

// reserveFor returns the reserve that the writers of a command keep, or nil.
func (a *App) reserveFor(cmd *cobra.Command) *freespace.Reserve {
	if a.Dialect != cli.Native || a.Global.IgnoreSpace {
		return nil
	}
	disks := &etcddisk.Finder{Root: a.Machine, NodeDirs: func() (data, wal string) {
		node := a.Global.Node() // whatever cluster is selected
		return a.Machine.Path(node.DataDir), a.Machine.Path(cmp.Or(node.WALDir, node.DataDir))
	}}
	r := &freespace.Reserve{IsUsedByEtcd: disks.IsUsed}
	if IsRecovery(cmd) {
		r.Warn = func(e *freespace.ReserveError) {
			a.Warn("%v; continuing, because this is a recovery. Free space on that disk soon, or etcd may stop", e)
		}
	}
	return r
}

// offerIgnoreSpace adds the override to the next step of a write that the reserve has stopped.
func offerIgnoreSpace(err error) error {
	if _, ok := errors.AsType[*freespace.ReserveError](err); !ok {
		return err
	}
	return hint.Append(err, "--ignore-space writes anyway, but etcd stops if its disk becomes full")
}
