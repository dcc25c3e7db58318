package rescue

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// covers reports whether the tree of a file would have the record of a revision, unless a compaction has removed it.
func (f *file) covers(rev mvccdb.Revision) bool {
	if len(f.leaves) == 0 || (f.mayLackBeginning() && rev.Compare(f.leaves[0].first) < 0) {
		return false
	}
	return !f.isRefuted && rev.Main <= f.newestInTree() && !contains(f.holes, rev)
}

// mayLackBeginning reports whether a part of the tree may have replaced its root, which leaves no hole.
func (f *file) mayLackBeginning() bool {
	return !f.isSummed && len(f.leaves) > 0 && f.records[0].rev.Compare(f.leaves[0].first) < 0
}

// hasRemoved reports whether a compaction has removed a revision from the tree of a file. Its key was changed or
// deleted afterwards. If pages of other commits are in the tree, only the inside of a leaf shows that.
func (f *file) hasRemoved(rev mvccdb.Revision) bool {
	isShown := f.covers(rev) && ((!f.isMixed && len(f.leaves) > 1) || contains(f.leaves, rev))
	return isShown && !slices.ContainsFunc(copiesOf(f.records, rev), func(rec record) bool { return !rec.isLoose })
}

// refuteTrees finds the trees that lack more keys than missing entries can have deleted.
func (t *trace) refuteTrees() {
	for _, f := range t.files {
		if len(t.anchors) == 0 || f.isSummed {
			continue
		}
		first, lacking := t.anchors[0], uint64(0)
		for _, v := range t.keys {
			if v.exists() && v.record != nil && v.revision > first.revision && !v.isGuessed && f.hasRemoved(v.record.rev) {
				lacking++
			}
		}
		f.isRefuted = f.isRefuted || lacking > t.history.missing(first.index, t.lastKnownIndex())
	}
}

// unseen returns the parts of a range of revisions whose entries are not known.
func (t *trace) unseen(r Range) (parts []Range) {
	for _, seen := range t.seen {
		if seen.First > seen.Last || seen.Last < r.First || seen.First > r.Last {
			continue
		}
		if seen.First > r.First {
			parts = append(parts, Range{r.First, seen.First - 1})
		}
		r.First = seen.Last + 1
	}
	if r.First <= r.Last {
		parts = append(parts, r)
	}
	return parts
}

// listLostRevisions reports the revisions that have neither a record nor an entry, and that no tree shows to be
// compacted. It returns the last revision at which a compaction can have removed an unknown deletion.
func (t *trace) listLostRevisions(records []record, revision int64) (forgotten int64) {
	compact := t.compaction()
	previous, isOneHole := record{rev: mvccdb.Revision{Main: 1}, isLoose: true}, false
	add := func(rec record) {
		gap := Range{uint64(previous.rev.Main) + 1, uint64(rec.rev.Main) - 1}
		isCovered := slices.ContainsFunc(t.files, func(f *file) bool {
			isAmongEntries := len(t.anchors) > 0 && rec.rev.Main > t.anchors[0].revision // stale leaves are recent ones
			return (!f.isMixed || !isAmongEntries) && f.covers(successor(previous.rev)) && f.covers(mvccdb.Revision{Main: rec.rev.Main, Sub: rec.rev.Sub - 1})
		})
		switch {
		case rec.rev.Compare(successor(previous.rev)) <= 0:
			return
		case rec.rev.Sub > 0:
			gap = Range{min(gap.First, gap.Last+1), gap.Last + 1}
		case gap.First > gap.Last && !isCovered && !previous.isLoose && !rec.isLoose && contains(rec.file.holes, successor(previous.rev)):
			gap.First-- // the end of a transaction
		}
		for _, lost := range t.unseen(gap) {
			if int64(lost.First) <= compact {
				forgotten = min(int64(lost.Last), compact)
			}
			switch n := len(t.LostRevisions); {
			case isCovered:
			case isOneHole && int64(lost.First) <= compact && lost.First == gap.First, n > 0 && t.LostRevisions[n-1].Last+1 >= lost.First:
				t.LostRevisions[n-1].Last = lost.Last
			default:
				t.LostRevisions, isOneHole = append(t.LostRevisions, lost), true
			}
		}
	}
	for _, rec := range records {
		add(rec)
		previous, isOneHole = rec, isOneHole && (rec.isLoose || rec.file.isRefuted) && !t.written.has(&rec)
	}
	add(record{rev: mvccdb.Revision{Main: revision + 1}, isLoose: true})
	return forgotten
}

// compaction returns the last revision that may be compacted.
func (s *salvage) compaction() int64 {
	compact := s.written.compacted
	for _, f := range s.files {
		if f.state.ConsistentIndex == 0 && len(f.records) > 0 && s.written.compacted == 0 {
			return unbounded
		}
		compact = max(compact, f.state.CompactRevision())
	}
	return compact
}

// judgeKey reports what may be wrong with the last known version of a key, and whether the result gets it.
func (t *trace) judgeKey(key string, v *version, forgotten int64) (isKept bool) {
	switch {
	case v.isOutdated:
		defer t.lose(LostWrite, key)
	case v.isGuessed:
		t.lose(Doubtful, key)
	}
	if !v.exists() {
		return false
	}
	if rec := v.record; rec != nil && rec.rev.Main == v.revision && !v.isOutdated {
		n := len(t.LostRevisions)
		mayBeChanged := n > 0 && int64(t.LostRevisions[n-1].Last) > v.revision
		switch i := slices.IndexFunc(t.files, func(f *file) bool { return f.hasRemoved(rec.rev) }); {
		case i >= 0 && !mayBeChanged:
			return false
		case i >= 0 && !t.files[i].isMixed:
			t.lose(Doubtful, key)
			return false
		case i >= 0:
			forgotten = unbounded
		case !rec.isLoose && !rec.file.isRefuted && rec.file.newestInTree() >= forgotten:
			return true
		}
	}
	if v.revision < forgotten {
		t.Losses = append(t.Losses, Loss{Key: key, Kind: Doubtful, MayBeDeleted: true})
	}
	return true
}
