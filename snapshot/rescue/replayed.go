package rescue

import "slices"

// If etcd starts with a damaged tree, it applies the last entries of the WAL again, and adds their records to the end of
// the tree. We call these records replayed. They have wrong revisions, and some are of requests that had failed. They are
// never needed, because the WAL has their requests.
//
// What we do depends on how much the records show:
//
//   - If they show where a replay has begun, dropReplayed leaves out all records from there on.
//   - If they show only that a file may have one (mayHaveReplayed), its records stay, but the file is not sound. trackAfter
//     then distrusts each of its records that does not continue the versions of its key.
//   - If two entries have made the same revision (firstDisputedEntry), the later revisions no longer show which of two
//     records is newer, so the order of the entries decides.

// replayedSince returns the revision from which on the tree of a file may have replayed records, or 0 if nothing shows one.
//
// Only the end of the tree, after its last record that no entry requests, can be replayed. A record there shows a replay if
// it is misplaced. The replay may have begun earlier, but not before a record whose revision a client has read.
func (f *file) replayedSince(w *written) (int64, error) {
	var end []*record
	for i := range f.records {
		rec := &f.records[i]
		if rec.isLoose {
			continue
		}
		switch mayBeRequested, err := w.mayHaveRequested(rec); {
		case err != nil:
			return 0, err
		case !mayBeRequested:
			end = nil
		case len(end) > 0, w.hasRequestOf(rec): // before such a record, the entries may be lost, like that of the last value
			end = append(end, rec)
		}
	}
	first := slices.IndexFunc(end, f.misplacement(w))
	if first < 0 {
		return 0, nil
	}
	for first > 0 && !w.wasRead(end[first-1]) {
		first--
	}
	return end[first].rev.Main, nil
}

// mayHaveRequested reports whether an entry can have made a record. An API server puts the same value again and again,
// and only the lease shows which of these requests a record belongs to.
func (w *written) mayHaveRequested(rec *record) (bool, error) {
	if rec.isDeletion || !w.mayHavePut(rec) {
		return rec.isDeletion, nil
	}
	stored, err := rec.load()
	return stored.Lease == 0 || w.keptLease[rec.key] || slices.Contains(w.leases[rec.key], stored.Lease), err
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
func (e *evidence) dropReplayed(f *file, w *written) error {
	since, err := f.replayedSince(w)
	if since == 0 {
		return err
	}
	e.records = slices.DeleteFunc(slices.Clone(e.records), func(rec record) bool {
		isAtEnd := !rec.isLoose && rec.rev.Main >= since
		isReplayed := rec.file == f && (isAtEnd || w.isTooLow(&rec))
		if isReplayed {
			e.replayed[rec.key] = max(e.replayed[rec.key], w.onlyPutOf(&rec))
		}
		return isReplayed
	})
	return nil
}

// mayHaveReplayed reports whether etcd may have applied entries to a damaged tree of a file, although the misplacement of
// no record shows it.
func (s *salvage) mayHaveReplayed(f *file) bool { return s.hasStartedMixed(f) || s.hasAppliedTwice(f) }

// hasStartedMixed reports whether a new term has begun in a mixed tree since the last write. etcd may then have applied
// the last entries to that tree, and a request that has failed there has left no record.
func (s *salvage) hasStartedMixed(f *file) bool {
	last := s.history.at(s.written.lastWrite)
	return f.isMixed && last != nil && f.state.Term > last.Term
}

// hasAppliedTwice reports whether a file has records of two entries at one revision. etcd has then started with a damaged
// tree. A tree with a lost page is not compared with the WAL, so nothing else refutes it.
func (s *salvage) hasAppliedTwice(f *file) bool {
	for copies := range eachRevision(s.records) {
		if len(copies) > 1 && len(s.written.entriesOf(copies, f)) > 1 {
			return true
		}
	}
	return false
}

// firstDisputedEntry returns the first entry whose revision another entry has made too, or 0. etcd has then applied the
// entries from there on twice, once to a damaged tree, and the revisions do not show which record is newer.
func (s *salvage) firstDisputedEntry() uint64 {
	if d := s.divergence; d != nil && !slices.Contains(s.sound, d.winner) {
		return d.index
	}
	for copies := range eachRevision(s.records) {
		if entries := s.written.entriesOf(copies, s.files...); len(entries) > 1 {
			return entries[0]
		}
	}
	return 0
}

// entriesOf returns the entries, in their order, that are known to have made the records in some files.
func (w *written) entriesOf(records []record, files ...*file) (entries []uint64) {
	for i := range records {
		if index := w.onlyPutOf(&records[i]); index > 0 && slices.Contains(files, records[i].file) {
			entries = append(entries, index)
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries)
}
