package rescue

import (
	"cmp"
	"fmt"
	"slices"
)

// divergence means that members have applied the same entries with different results. A bug of etcd can cause that, and
// so can a start with a damaged database. The records of both sides must not be blended, so one side is left out.
type divergence struct {
	revision int64  // the first one at which two trees have different writes of the WAL
	index    uint64 // the earlier one of these entries
	winner   *file
	losers   []*file
	// since is the first revision whose records are left out. The sides may have parted before a compaction, so nothing
	// of the losers is used if the winner needs nothing.
	since int64
	// isDamage means that the WAL refutes the trees of all losers.
	isDamage bool
}

// findDivergence returns nil if no two trees have different writes of the WAL at one revision.
//
// A tree that the WAL does not refute wins, and then the side with more copies. Otherwise the side wins that has carried
// out the earlier entry, because a missing key makes far more transactions fail than succeed.
func findDivergence(records []record, w *written, refuted []*file) (d *divergence) {
	var losers []*file
	for copies := range eachRevision(records) {
		if !slices.ContainsFunc(copies, func(rec record) bool { return rec.hash != copies[0].hash }) {
			continue
		}
		rivals := slices.DeleteFunc(slices.Clone(copies), func(rec record) bool {
			return rec.isLoose || !w.hasPut(&rec) || slices.Contains(losers, rec.file)
		})
		slices.SortStableFunc(rivals, func(a, b record) int {
			return cmp.Or(trueFirst(!slices.Contains(refuted, a.file), !slices.Contains(refuted, b.file)),
				cmp.Compare(votes(copies, &b), votes(copies, &a)), cmp.Compare(w.puts[a.hash].First, w.puts[b.hash].First))
		})
		for _, rec := range rivals {
			winner := rivals[0]
			if rec.hash == winner.hash || rec.file == winner.file {
				continue
			}
			losers = append(losers, rec.file)
			if d == nil {
				d = &divergence{revision: rec.rev.Main, index: min(w.puts[rec.hash].First, w.puts[winner.hash].First)}
			}
			d.winner = winner.file
		}
	}
	if d == nil {
		return nil
	}
	d.losers = losers
	d.isDamage = !slices.ContainsFunc(losers, func(f *file) bool { return !slices.Contains(refuted, f) })
	if d.winner.hasUnreadablePage || slices.Contains(refuted, d.winner) {
		d.since = d.revision
	}
	return d
}

// votes counts the copies that equal a record.
func votes(copies []record, rec *record) (n int) {
	for i := range copies {
		if copies[i].equals(rec) {
			n++
		}
	}
	return n
}

func (d *divergence) excludes(rec record) bool {
	return rec.rev.Main >= d.since && slices.Contains(d.losers, rec.file)
}

// doubtOf says why an outcome may be the state of only one side, or returns "". A checksum is better evidence than a
// tree that the WAL refutes.
func (d *divergence) doubtOf(o *outcome) string {
	if d == nil || o.report.Revision < d.revision {
		return ""
	}
	if d.isDamage && o.base.isSummed {
		return ""
	}
	return "the members have diverged, so the result follows " + d.winner.path + ", and lists the keys in which they differ; " +
		"to rescue one side alone, name only its directories"
}

func (r *rescue) reportDivergence(d *divergence) {
	for _, f := range d.losers {
		r.damage(f.path, fmt.Sprintf("it has diverged from %s: they have different writes at revision %d", d.winner.path, d.revision))
	}
}

// listDivergedKeys lists the keys whose last values differ between both sides. A refuted tree is known to lack keys, so
// only the keys that it has count.
func (r *rescue) listDivergedKeys(d *divergence) error {
	winner := liveRecords(d.winner)
	for _, f := range d.losers {
		loser := liveRecords(f)
		sides := []map[uint64]*record{loser, winner}
		if slices.Contains(r.refuted, f) {
			sides = sides[:1]
		}
		for _, side := range sides {
			for key, rec := range side {
				areInBoth := loser[key] != nil && winner[key] != nil
				if areInBoth && loser[key].hash == winner[key].hash {
					continue
				}
				stored, err := rec.load()
				if err != nil {
					return err
				}
				r.lose(Doubtful, string(stored.Key))
			}
		}
	}
	return nil
}

// liveRecords returns the last record of each key that exists in the tree of a file.
func liveRecords(f *file) map[uint64]*record {
	live := map[uint64]*record{}
	for i := range f.records {
		switch rec := &f.records[i]; {
		case rec.isLoose:
		case rec.isDeletion:
			delete(live, rec.key)
		default:
			live[rec.key] = rec
		}
	}
	return live
}
