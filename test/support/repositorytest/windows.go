package repositorytest

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Windows returns what a stored log can restore from intact bases that are not stored. Of their revisions, bases need only
// Latest. objects is a listing of the log. Unless overlaps is nil, a window ends at a fork.
func Windows(ctx context.Context, repo store.Store, cluster string, objects []store.Object, bases []timeline.Backup, overlaps changelog.Overlaps) ([]changelog.Window, error) {
	factReader, depth := changelog.NewFactReader(repo, cluster, objects, overlaps), timeline.Stored
	if overlaps != nil {
		depth = timeline.Restorable
	}
	for {
		facts := factReader.Facts()
		for i, b := range bases {
			b.Known, b.Intact, b.Quorum, b.Earliest, b.Order = true, true, true, b.Latest, time.Unix(int64(i), 0)
			facts.Backups = append(facts.Backups, &b)
		}
		known := timeline.New(facts)
		need := known.NeedForWindows(depth)
		if need.IsEmpty() {
			return factReader.Describe(known.Windows()...), nil
		}
		if err := factReader.Read(ctx, need); err != nil {
			return nil, err
		}
	}
}
