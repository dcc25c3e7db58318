package archive

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/internal/store"
)

// AwaitSecondAfterIdle waits until the second has ended in which the Idle of a cluster was stored. now is the time of an
// object that was just stored.
//
// Deprecated: Readers always read the Idle, so a writer need not wait.
func AwaitSecondAfterIdle(ctx context.Context, repo store.Store, clusterID string, now time.Time) {
	const tick = 20 * time.Millisecond                      // the times of files lag behind the clock
	asking, cancel := context.WithTimeout(ctx, time.Second) // the answer is needless after that time
	defer cancel()
	idle, err := repo.Stat(asking, Folder(clusterID)+idleName)
	if err != nil {
		return
	}
	if wait := idle.Modified.Truncate(time.Second).Add(time.Second).Sub(now); wait > 0 && wait <= 2*time.Second { // else a clock was set back
		_ = sleep.For(ctx, wait+tick) // the next request reports a cancellation
	}
}

// Newest returns the segment with which the log of a cluster ends, of any lineage, or nil if there is no
// log. revision is that of the cluster.
//
// Deprecated: Use Log.NewestIn, which prefers the lineage of the latest backup.
func Newest(ctx context.Context, repo store.Store, clusterID string, revision int64) (*Manifest, error) {
	objects, err := repo.List(ctx, Folder(clusterID))
	if err != nil {
		return nil, fmt.Errorf("find the end of the change log: %w", err)
	}
	return (&Log{Repository: repo, ClusterID: clusterID}).NewestIn(ctx, objects, revision)
}
