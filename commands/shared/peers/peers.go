// Package peers finds the other members for a command whose own node does not answer.
package peers

import (
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/node"
)

// Endpoints returns the client URLs of the other members that answer. It returns nil unless discovery has selected the member of this node.
// Each must have that member in its list: an old address may lead to another cluster now, such as one that has started empty.
func Endpoints(ctx context.Context, a *app.App) []string {
	conn, err := a.Connection()
	own := a.Global.Found
	if err != nil || a.Global.Typed("endpoints") || !slices.Equal(conn.Endpoints, []string{own.LocalURL}) {
		return nil
	}
	isOwn := func(m *pb.Member) bool { return health.SharesURL(m.GetPeerURLs(), own.PeerURLs) }
	others := node.Peers(ctx, own)
	endpoints := make([]string, len(others))
	var wg sync.WaitGroup
	for i, peer := range others {
		wg.Go(func() {
			for _, endpoint := range peer.ClientURLs {
				if members, err := a.ListMembers(ctx, conn.At(endpoint)); err == nil && slices.ContainsFunc(members, isOwn) {
					endpoints[i] = endpoint
					return
				}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(endpoints, func(endpoint string) bool { return endpoint == "" })
}
