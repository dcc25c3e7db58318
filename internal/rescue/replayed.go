package rescue

import "slices"

// If etcd starts with a damaged tree, it applies the last entries of the WAL again, and adds their records to the end of
// the tree. We call these records replayed. They have wrong revisions, and some are of requests that had failed. They are
// never needed, because the WAL has their requests.

// replayedSince returns the revision from which on the tree of a file may have replayed records, or 0 if nothing shows one.
//
// Only the end of the tree, after its last value that no entry puts, can be replayed. A record there shows a replay if it
// is misplaced. The replay may have begun earlier, but not before a record whose revision a client has read.
func (f *file) replayedSince(w *written) int64 {
	var end []*record
	for i := range f.records {
		switch rec := &f.records[i]; {
		case rec.isLoose:
		case !rec.isDeletion && !w.mayHavePut(rec):
			end = nil
		case len(end) > 0, w.hasRequestOf(rec): // before such a record, the entries may be lost, like that of the last value
			end = append(end, rec)
		}
	}
	first := slices.IndexFunc(end, f.misplacement(w))
	if first < 0 {
		return 0
	}
	for first > 0 && !w.wasRead(end[first-1]) {
		first--
	}
	return end[first].rev.Main
}

// misplacement returns a function that reports whether a record of the tree cannot have its true revision.
//
// The records of a true history form one series of anchors. If a file has a record outside that series, either this
// record is replayed, or the series ends with replayed records, and the outlier is a true record on a free page.
func (f *file) misplacement(w *written) func(*record) bool {
	series := findAnchors(f.records, w)
	isOutlier := func(rec *record) bool {
		index := w.onlyPutOf(rec)
		// A request that has failed can repeat a value from before the WAL, so an outlier before the series shows nothing.
		return index > 0 && rec.rev.Main > series[0].revision && !hasAnchor(series, index, rec.rev.Main)
	}
	loose := slices.IndexFunc(f.records, func(rec record) bool { return rec.isLoose && isOutlier(&rec) })
	followsLooseOutlier := func(rec *record) bool {
		if loose < 0 {
			return false
		}
		outlier := &f.records[loose]
		return rec.rev.Main >= outlier.rev.Main || w.onlyPutOf(rec) >= w.onlyPutOf(outlier)
	}
	return func(rec *record) bool { return w.isTooLow(rec) || isOutlier(rec) || followsLooseOutlier(rec) }
}

// hasRequestOf reports whether the WAL has the request of a record for certain, or at least a deletion of its key.
func (w *written) hasRequestOf(rec *record) bool {
	return w.onlyPutOf(rec) > 0 || (rec.isDeletion && w.deleted[rec.key] > 0)
}

// isTooLow reports whether a client had read the revision of a record before the entry that has made the record.
func (w *written) isTooLow(rec *record) bool {
	index := w.onlyPutOf(rec)
	return index > 0 && rec.rev.Main <= w.highestReadUpTo(index)
}

// dropReplayed removes the records of a file that may be replayed, and notes their keys.
func (e *evidence) dropReplayed(f *file, w *written) {
	since := f.replayedSince(w)
	if since == 0 {
		return
	}
	e.records = slices.DeleteFunc(slices.Clone(e.records), func(rec record) bool {
		isAtEnd := !rec.isLoose && rec.rev.Main >= since
		isReplayed := rec.file == f && (isAtEnd || w.isTooLow(&rec))
		if isReplayed {
			e.replayed[rec.key] = max(e.replayed[rec.key], w.onlyPutOf(&rec))
		}
		return isReplayed
	})
}
