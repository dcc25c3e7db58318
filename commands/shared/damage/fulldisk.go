package damage

import (
	"context"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

const freeSpace = `if etcd has exited with "no space left on device", no data is lost: free space on the disk of the WAL, ` +
	"but delete nothing in the data directory, and start etcd"

// mayLackOnlyRoom reports whether a full disk explains everything that is wrong with a data directory. Only then may
// the advice be to start etcd, because a start destroys the evidence of other damage.
func mayLackOnlyRoom(ctx context.Context, source rescue.Source) bool {
	parts, _ := datadir.Find(source.Path) // reading a part reports that it is missing
	l, err := wal.Read(ctx, parts.WAL(source.WALDir))
	if err != nil {
		return false
	}
	defer l.Close()
	if !l.EndsAsOnFullDisk() {
		return false
	}
	if state, _ := stateOf(ctx, parts.Database()); state.ConsistentIndex > l.Last.Index {
		return false // the next segment has existed
	}
	found, err := rescue.Diagnose(ctx, source)
	return err == nil && len(found) <= len(l.Faults)
}
