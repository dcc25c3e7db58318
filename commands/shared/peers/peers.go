// Package peers finds the other members for a command whose own node does not answer.
package peers

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
)

// Endpoints returns the client URLs of the other members that answer. It returns nil unless an endpoint is the member of this node.
func Endpoints(ctx context.Context, a *app.App) []string {
	conn, err := a.Connection()
	if err != nil || !a.Relation(ctx).UsesEtcdOfNode() {
		return nil
	}
	return ondisk.Files{Root: a.Machine, Node: a.OwnNode(ctx)}.ServingPeers(ctx, func(endpoint string) ([]*pb.Member, error) {
		return a.ListMembers(ctx, conn.At(endpoint))
	})
}
