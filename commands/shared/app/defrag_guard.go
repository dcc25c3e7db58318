package app

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Node returns the node that the connection has discovered. If the user has chosen the endpoints, it looks for one, which
// may belong to another cluster.
func (a *App) Node() distro.Node {
	if a.Global.Found.Name != "" {
		return a.Global.Found
	}
	return a.Global.Node()
}

// DefragGuard returns a maintain.Tools.GuardDefrag for the member of this node, or nil if there is nothing to refuse.
// etcd writes the defragmented copy into its data directory, so it replaces whichever database is there now.
func (a *App) DefragGuard() func(cluster.Member) error {
	if a.Global.Force {
		return nil
	}
	node := a.Node()
	hidden := thisnode.FindHiddenDatabase(a.Machine, node, a.Now())
	if hidden == nil {
		return nil
	}
	return func(m cluster.Member) error {
		if !cluster.HasURL([]string{node.LocalURL}, m.Endpoint) && !cluster.HasURL(m.ClientURLs, node.LocalURL) && !cluster.SharesURL(m.PeerURLs, node.PeerURLs) {
			return nil
		}
		err := fmt.Errorf("%w: a defragmentation of %s can overwrite data: %s", maintain.ErrRefused, m.Label(), hidden.Evidence)
		return hint.With(err, "%s\n--force defragments anyway", hidden.Advice)
	}
}
