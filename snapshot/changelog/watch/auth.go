package watch

import (
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// authReader reads the revision of users and roles. This request goes through raft, and members with etcd 3.4 crash on it, also
// after each restart. A member with 3.5 can have such peers during an upgrade.
type authReader struct {
	client Client
	isSafe bool // all members have at least 3.5
}

// read returns the state of users and roles. version is that of the member.
func (a *authReader) read(ctx context.Context, version string) (mvccdb.Auth, error) {
	conn := a.client.ActiveConnection()
	if !a.isSafe && strings.HasPrefix(version, "3.5.") {
		// This validation changes nothing. It only succeeds if the whole cluster has 3.5, which no other gRPC request shows.
		request := &etcdserverpb.DowngradeRequest{Action: etcdserverpb.DowngradeRequest_VALIDATE, Version: "3.4"}
		if _, err := etcdserverpb.NewMaintenanceClient(conn).Downgrade(ctx, request); err != nil {
			return mvccdb.Auth{}, err
		}
		a.isSafe = true
	}
	status, err := etcdserverpb.NewAuthClient(conn).AuthStatus(ctx, &etcdserverpb.AuthStatusRequest{})
	return mvccdb.Auth{AuthRevision: status.GetAuthRevision(), AuthEnabled: status.GetEnabled()}, err
}
