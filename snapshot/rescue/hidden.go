package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// If a part of a tree has replaced its root, the tree is valid and has no hole, and the records that it hides look
// compacted. The WAL shows that only for keys that clients use. These checks look for the hidden records in the free pages.

// checkEnd finds an older part that has replaced the root. The last revision of a tree has a record, unless it was a
// deletion that a compaction has removed. If nothing shows such a deletion, no free page may have a later record.
func (c *comparison) checkEnd(ctx context.Context) (string, error) {
	if c.newest.Main == c.revision || c.file.isSummed() {
		return "", nil
	}
	mayBeDeletion, hasHidden := false, false
	err := eachRequest(ctx, c.window, func(_ step, request wal.Request) error {
		mayBeDeletion = mayBeDeletion || canDelete(request)
		return nil
	})
	if err != nil || mayBeDeletion {
		return "", err
	}
	err = c.file.EachRecord(ctx, func(r *mvccdb.Record, _ mvccdb.Ending) {
		mayBeDeletion = mayBeDeletion || (r.Tombstone && r.Rev.Main == c.revision)
		hasHidden = hasHidden || (c.newest.Main < r.Rev.Main && r.Rev.Main <= c.revision)
	})
	if mayBeDeletion || !hasHidden {
		return "", err
	}
	return fmt.Sprintf("its records end at revision %d, and no write confirms its revision %d: a page is stale", c.newest.Main, c.revision), err
}

// canDelete reports whether a request can delete a key.
func canDelete(request wal.Request) bool {
	return request.V3.GetLeaseRevoke() != nil || slices.ContainsFunc(request.Writes(), func(w wal.Write) bool { return w.Put == nil })
}

// checkBeginning finds a newer part that has replaced the root. A free branch then has the root as a later child, and a
// free leaf has an older key whose deletion nothing shows. A compaction of all older records leaves the same branch, so
// both are needed.
func (c *comparison) checkBeginning(ctx context.Context) (string, error) {
	if c.file.isSummed() {
		return "", nil
	}
	if isPart, err := c.file.BeginsSubtree(ctx, c.oldest, &c.inUse); err != nil || !isPart {
		return "", err
	}
	isHidden := map[uint64]bool{}
	err := c.file.EachRecord(ctx, func(r *mvccdb.Record, _ mvccdb.Ending) {
		key := idOf(r.Key)
		isOlder := r.Rev.Compare(c.oldest) < 0 && !r.Tombstone && len(r.Key) > 0
		hidden, isKnown := isHidden[key]
		isHidden[key] = (hidden || !isKnown) && isOlder && !c.written.mayDelete(r.Key, r.Lease, 1)
	})
	for _, hidden := range isHidden {
		if hidden {
			return fmt.Sprintf("it lacks all keys before revision %d: a part of the tree has replaced its root", c.oldest.Main), err
		}
	}
	return "", err
}
