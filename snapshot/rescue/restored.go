package rescue

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// wasRestored reports whether the history begins with a restore of this backup. Its IDs and its index are those
// of the old cluster, so only its keys can show that.
//
// Most keys are the same in all backups of the old cluster. A later one has the mistake that the restore has undone, and
// an earlier one has keys that were deleted. So one key that certainly was different after the restore rejects a backup.
// An earlier one in which no such key is found does no harm: it is a past state, like any backup that the WAL does not reach.
//
// If the members have lost all restored keys, and no client has compared one, nothing tells the backups apart. Only the
// operator knows then, and says so by copying the backup over the database. applySteps keeps the result from being called true.
func (r *reference) wasRestored(ctx context.Context, f *file) (bool, error) {
	if !r.history.isRestored() || !f.isSummed() {
		return false, nil
	}
	begun, err := r.revisionsAtRestore(ctx, f.newest)
	if err != nil {
		return false, err
	}
	live, same := liveRecords(f), 0
	for key, revision := range begun {
		switch rec := live[key]; {
		case rec == nil && revision == 0:
		case rec != nil && revision == 0:
			if mayBeGone, err := r.mayDeleteUnnamed(rec); !mayBeGone {
				return false, err
			}
		case rec == nil || rec.rev.Main != revision:
			return false, nil
		default:
			same++
		}
	}
	// If etcd has started with an empty database, the member has none of these records, and others at their revisions.
	sharing := slices.DeleteFunc(slices.Clone(r.files), func(member *file) bool {
		return !slices.ContainsFunc(member.records, func(rec record) bool { return !rec.isLoose && f.hasInTree(&rec) && !r.written.hasPut(&rec) })
	})
	if len(sharing) == 0 {
		return same >= enough || f.isInstalled, nil
	}
	_, isContradicted := r.compareRecords(f)
	return !isContradicted && !slices.ContainsFunc(sharing, f.lacksRecordOf), nil
}

// mayDeleteUnnamed reports whether an entry can delete the key of a record without naming it: with its lease, or in a
// range. The first request for the key may then have created it again.
func (r *reference) mayDeleteUnnamed(rec *record) (bool, error) {
	stored, err := rec.load()
	if err != nil {
		return false, err
	}
	return r.written.revoked[stored.Lease] > 0 || r.written.ranges.cover(string(stored.Key), 1), nil
}

// adviceForBackup says how to use a backup that may be the restored one, or returns "".
func (r *reference) adviceForBackup(f *file) string {
	hasRestoredKeys := func(member *file) bool {
		return slices.ContainsFunc(member.records, func(rec record) bool { return !rec.isDeletion && !r.written.mayHavePut(&rec) })
	}
	if !r.history.isRestored() || !f.isSummed() || slices.ContainsFunc(r.files, hasRestoredKeys) {
		return ""
	}
	return "the WAL begins with a restore, but nothing shows that this backup was restored; if you know that it was, " +
		"put it as a plain snapshot file in the place of member/snap/db in a copy of " + r.path + ", and rescue that copy"
}

// revisionsAtRestore returns the mod revisions that keys certainly had when the WAL began, with 0 for a key that did not
// exist. That is what the first request for a key expects, if the second one shows that it has succeeded, because it
// expects a new revision.
func (r *reference) revisionsAtRestore(ctx context.Context, newest int64) (map[uint64]int64, error) {
	n := 0
	for n < len(r.history.steps) && r.history.steps[n].Index == uint64(n+1) {
		n++
	}
	first, requests, certain := map[uint64]int64{}, map[uint64]int{}, map[uint64]int64{}
	err := eachRequest(ctx, r.history.steps[:n], func(_ step, request wal.Request) error {
		for _, w := range request.Writes() {
			key := idOf(w.Key)
			requests[key]++
			switch {
			case requests[key] == 1:
				first[key] = w.Expected
			case requests[key] > 2 || first[key] == wal.AnyRevision:
			case w.Expected > max(first[key], newest):
				certain[key] = first[key]
			}
		}
		return nil
	})
	return certain, err
}
