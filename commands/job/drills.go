package job

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// removeKilledDrills deletes the decrypted databases that killed drills have left. It waits only briefly, because a
// directory of another job may be on a disk that hangs.
func removeKilledDrills(ctx context.Context, d jobs.Directory) {
	const patience = 10 * time.Second
	directories := d.DrillDirectories()
	waiting, end := context.WithTimeout(ctx, patience)
	defer end()
	go func() {
		defer end()
		for _, directory := range directories {
			verify.RemoveKilledDrills(directory)
		}
	}()
	<-waiting.Done()
}
