package mvccdb

import "context"

// Revision returns the revision at which etcd would start from the database, and whether any key has a record.
func (db *DB) Revision(ctx context.Context) (revision int64, hasRecords bool, err error) {
	state, err := db.State(ctx)
	if err != nil {
		return 0, false, err
	}
	last, err := db.LastRecord(ctx)
	if err != nil {
		return 0, false, err
	}
	revision = max(1, state.CompactRevision())
	if last != nil {
		revision = max(revision, last.Rev.Main)
	}
	return revision, last != nil, nil
}

// HighestRevision returns the highest revision that can be read, or 0.
func (w *DamagedFile) HighestRevision(ctx context.Context) (highest int64) {
	for _, db := range w.Trees {
		if revision, hasRecords, err := db.Revision(ctx); err == nil && hasRecords {
			return revision
		}
	}
	_ = w.EachRecord(ctx, func(r *Record, _ Ending) { highest = max(highest, r.ModRevision) }) // what is readable counts
	return highest
}
