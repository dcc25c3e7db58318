package app

import (
	"context"
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// DefragGuard returns a maintain.Tools.GuardDefrag for the member of this node, or nil if there is nothing to refuse.
// etcd writes the defragmented copy into its data directory, so it replaces whichever database is there now.
func (a *App) DefragGuard(ctx context.Context) func(cluster.Member) error {
	if a.Global.Force {
		return nil
	}
	node := a.OwnNode(ctx)
	hidden := thisnode.FindHiddenDatabase(a.Machine, node, a.Now())
	if hidden == nil {
		return nil
	}
	return func(m cluster.Member) error {
		if !node.IsLocal(m.Endpoint) && !cluster.HasURL(m.ClientURLs, node.LocalURL) && !cluster.SharesURL(m.PeerURLs, node.PeerURLs) {
			return nil
		}
		err := fmt.Errorf("%w: a defragmentation of %s can overwrite data: %s", maintain.ErrRefused, m.Label(), hidden.Evidence)
		return hint.With(err, "%s\n--force defragments anyway", hidden.Advice)
	}
}
