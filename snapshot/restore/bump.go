package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// UsualBump is the size of the automatic bump. It is a constant, because each member is restored separately, and all must get
// the same revision. If it depended on the clock, members could differ without an error.
const UsualBump = 1_000_000_000

// Bump selects whether a restore bumps the revision. After a bump, clients cannot
// mistake restored data for data that they have already seen.
type Bump struct {
	// Auto bumps the revision by UsualBump, and marks older revisions as compacted. By and Compacted are then ignored.
	Auto      bool
	By        uint64
	Compacted bool // mark all revisions up to the new one as compacted
}

// fixed returns the bump as a number.
func (b Bump) fixed() Bump {
	if b.Auto {
		return Bump{By: UsualBump, Compacted: true}
	}
	return b
}

// BumpPast returns the bump that takes a revision safely past one that clients have seen.
//
// The members are restored one by one, each may know another revision, and all must get the same one. So the bump is
// a multiple of the usual one. The distance is rounded to the nearest multiple, because it is nearly always close to
// one: to 0 at a first restore, and to the earlier bump at a second one. The usual bump on top covers the writes that
// nothing shows.
func BumpPast(revision, seen int64) uint64 {
	distance := uint64(max(seen-revision, 0))
	return (distance+UsualBump/2)/UsualBump*UsualBump + UsualBump
}

// BehindError means that a bump would leave the revision below Options.Served.
type BehindError struct {
	Served, Restored int64
	Enough           uint64 // the bump for all members
}

func (e *BehindError) Error() string {
	return fmt.Sprintf("the revision would go back from %d to %d, so clients that still watch would miss writes", e.Served, e.Restored)
}

// behind returns nil unless a bump leaves a revision below the served one. Without a bump, the revision goes back on purpose.
func (b Bump) behind(revision, served int64) *BehindError {
	by := b.fixed().By
	if by == 0 || served <= revision || uint64(served-revision) <= by {
		return nil
	}
	return &BehindError{Served: served, Restored: revision + int64(by), Enough: BumpPast(revision, served)}
}

// ServedRevision returns the highest revision that clients may have got from the member in a data directory, or from one that
// was set aside there. It returns 0 if nothing can be read.
func ServedRevision(ctx context.Context, dataDir string) (highest int64) {
	for _, dir := range datadir.Generations(dataDir) {
		dir.ReadDatabase(func(damaged *mvccdb.DamagedFile) {
			if len(damaged.Trees) == 0 || !isNeverStarted(ctx, damaged.Trees[0]) {
				highest = max(highest, damaged.HighestRevision(ctx))
			}
		})
	}
	return highest
}

// isNeverStarted reports whether a database is still as a restore with a bump has left it. A member publishes its client URLs
// before it serves.
func isNeverStarted(ctx context.Context, db *mvccdb.DB) bool {
	state, err := db.State(ctx)
	if err != nil || slices.ContainsFunc(state.Members, func(m mvccdb.Member) bool { return len(m.ClientURLs) > 0 }) {
		return false
	}
	last, err := db.LastRecord(ctx)
	return err == nil && last != nil && len(last.Key) == 0
}
