package app

import (
	"context"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
)

// OwnDisk is the disk of the member on this host.
type OwnDisk struct {
	MemberID    uint64
	Dir         string
	Free, InUse int64 // bytes of the disk, and of the database
}

// OwnDisk returns the disk of the member on this host, or nil if it is unknown. It asks the member for its ID, because
// several members can advertise its URL.
func (a *App) OwnDisk(ctx context.Context, access ask.Access) *OwnDisk {
	node := a.OwnNode(ctx)
	if node.DataDir == "" || node.LocalURL == "" {
		return nil
	}
	free, err := a.FreeForEtcd(node.DataDir)
	if err != nil {
		return nil
	}
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	client, err := access.Dial(ctx, node.LocalURL)
	if err != nil {
		return nil // the command reports the member
	}
	defer client.Close()
	status, err := client.Status(ctx, node.LocalURL)
	if err != nil {
		return nil
	}
	return &OwnDisk{MemberID: status.Header.GetMemberId(), Dir: node.DataDir, Free: free, InUse: status.DbSizeInUse}
}
