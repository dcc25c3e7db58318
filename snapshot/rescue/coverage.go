package rescue

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// coverage knows at which revisions the lack of a record means something.
//
// A leaf is written as a whole. So if two records are neighbors in a leaf, a compaction has removed all revisions between
// them, and each key that was put there has been changed or deleted since. The same holds between two leaves of a tree,
// unless the tree is mixed. Neither holds if etcd has started with a tree that hides keys, and has added to its leaves.
// So only a sound file shows a lack: one that nothing refutes.
//
// For example, a tree has lost the branch above the revisions 100 to 199, and one of its loose leaves has the records
// 110 and 120. Then 111 to 119 are emptied. They and all revisions outside the hole are known. 110 and 120 are recorded,
// and with the known ones they are settled. Nothing is known of 100 to 109.
type coverage struct {
	sound []*file // the newest first
	// emptied are the revisions between neighbors in a leaf that no tree covers.
	emptied spans
	// known are the revisions that the trees cover, or that are emptied. All their lasting records were read.
	known spans
	// settled are those, and the revisions that have a record in a sound file.
	settled spans
	// recorded are the revisions that have a record in any file.
	recorded spans
	// explained are the revisions that are not reported as lost.
	explained spans
	// isLasting has the hashes of the lasting records, see lastingRecords.
	isLasting map[uint64]bool
	// walBegins is the revision of the first anchor. A copy takes less time than a WAL covers, so the stale pages of a
	// mixed tree were written after this revision.
	walBegins int64
}

func (s *salvage) findCoverage(ctx context.Context, refuted []*file) (c coverage, err error) {
	c.walBegins = unbounded
	if len(s.anchors) > 0 {
		c.walBegins = s.anchors[0].revision
	}
	lasting, err := s.lastingRecords()
	if err != nil {
		return c, err
	}
	c.isLasting = map[uint64]bool{}
	for _, rec := range lasting {
		c.isLasting[rec.hash] = true
	}
	for _, f := range s.files {
		if slices.Contains(refuted, f) || s.mayHaveReplayed(f) {
			continue
		}
		emptied, err := f.emptiedSpans(ctx)
		if err != nil {
			return c, err
		}
		if s.hidesKeys(f, emptied, lasting) {
			continue
		}
		c.sound = append(c.sound, f)
		c.emptied = union(c.emptied, emptied)
		if f.isMixed {
			c.explained = union(c.explained, f.covered.before(c.walBegins))
		} else {
			c.known = union(c.known, f.covered)
		}
	}
	c.recorded = recordedIn(s.records, s.files)
	c.explained = union(c.explained, c.known, wholeIn(s.records))
	c.known = union(c.known, c.emptied)
	c.settled = union(c.known, recordedIn(s.records, c.sound))
	return c, nil
}

// recordedIn returns the revisions whose first record is in one of some files.
func recordedIn(records []record, files []*file) (all spans) {
	for i := range records {
		if rec := &records[i]; rec.rev.Sub == 0 && slices.Contains(files, rec.file) {
			all = all.add(only(rec.rev.Main))
		}
	}
	return all
}

// wholeIn returns the revisions of which all records were probably read. One request can delete many keys, so a deletion
// before a hole may be continued in it.
func wholeIn(records []record) (all spans) {
	for len(records) > 0 {
		first := records[0].rev
		own, rest := divide(records, first.Main)
		precedesHole := len(rest) == 0 || rest[0].rev.Main > first.Main+1
		if mayContinue := precedesHole && own[len(own)-1].isDeletion; first.Sub == 0 && !mayContinue {
			all = all.add(only(first.Main))
		}
		records = rest
	}
	return all
}

// emptiedSpans returns the revisions between the neighbors in each leaf of a file, as far as its tree does not show them.
func (f *file) emptiedSpans(ctx context.Context) (all spans, err error) {
	const elementSize = 16 // bytes of the header of a record in its leaf
	if f.isSummed() || f.hasForeignLeaves() {
		return nil, nil
	}
	var previous mvccdb.Record
	err = f.EachRecord(ctx, func(r *mvccdb.Record, _ mvccdb.Ending) {
		between := span{previous.Rev.Main + 1, r.Rev.Main - 1}
		areNeighbors := r.Offset == previous.Offset+elementSize
		isShownByTree := !f.isMixed && f.covered.contain(between)
		if areNeighbors && between.first <= between.last && !isShownByTree {
			all = append(all, between)
		}
		previous = *r
	})
	return union(all), err
}

// hasForeignLeaves reports whether a file has changes of two keys at one revision. Some of its leaves are from another
// cluster then, and lack our records for that reason.
func (f *file) hasForeignLeaves() bool {
	for copies := range eachRevision(f.records) {
		if changeSeveralKeys(copies) {
			return true
		}
	}
	return false
}

// lastingRecords returns the anchors whose key no later entry changes. No compaction can have removed them.
func (s *salvage) lastingRecords() (lasting []*record, err error) {
	for _, a := range s.anchors[min(1, len(s.anchors)):] { // the first one may be older, see knownSince
		rest := from(s.records, mvccdb.Revision{Main: a.revision})
		rec := &rest[slices.IndexFunc(rest, func(rec record) bool { return rec.hash == a.hash })]
		if s.written.lastPut[rec.key] != a.index {
			continue
		}
		stored, err := rec.load()
		if err != nil {
			return nil, err
		}
		if !s.written.mayDelete(stored.Key, stored.Lease, a.index) {
			lasting = append(lasting, rec)
		}
	}
	return lasting, nil
}

// hidesKeys reports whether a file lacks more lasting records than the missing entries can have changed. Its tree has
// stale pages then that leave no other trace, such as a stale last leaf beside a blank one.
func (s *salvage) hidesKeys(f *file, emptied spans, lasting []*record) bool {
	if f.isSummed() || len(lasting) == 0 {
		return false
	}
	lacking := uint64(0)
	for _, rec := range lasting {
		if emptied.contain(only(rec.rev.Main)) || (!f.isMixed && f.lacks(rec)) {
			lacking++
		}
	}
	return lacking > s.history.missing(s.anchors[0].index, s.lastKnownIndex())
}

// treeThatLacks returns a sound file whose tree shows that a compaction has removed a record, or nil.
func (c *coverage) treeThatLacks(rec *record) *file {
	for _, f := range c.sound {
		if !f.isMixed && f.lacks(rec) {
			return f
		}
	}
	return nil
}

// newestTreeWith returns the newest sound file whose tree has a record, or nil.
func (c *coverage) newestTreeWith(rec *record) *file {
	for _, f := range c.sound {
		if f.hasInTree(rec) {
			return f
		}
	}
	return nil
}

// currentUntil returns the revision up to which no compaction has removed a later change of a record. A compaction
// removes the older records of a key first, so a tree with the record has all later ones too, except in its holes.
func (c *coverage) currentUntil(rec *record, tree *file) int64 {
	switch {
	case tree == nil:
		return rec.rev.Main
	case tree.isMixed:
		return max(rec.rev.Main, min(tree.newest, c.walBegins))
	}
	return tree.newest
}
