package rescue

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// dropMisapplied removes the records that etcd may have written when it started with a tree that lacks keys. Its
// transactions took the wrong branch then. The WAL has all these writes, so the trace decides about them anew.
func (s *salvage) dropMisapplied() error {
	for _, f := range s.files {
		if f.isSummed || f.newestInTree() < f.state.CompactRevision() { // etcd has added nothing to it
			continue
		}
		wrong, err := s.findMisapplied(f)
		if err != nil {
			return err
		}
		sound := s.lastHiddenUpdate(f)
		if wrong > 0 && wrong <= sound.index {
			sound = anchor{}
		}
		if wrong > 0 && !f.isRefuted && !f.mayLackBeginning() {
			sound = anchor{index: wrong - 1}
		}
		near := s.history.at(max(wrong, sound.index))
		if near == nil {
			continue
		}
		f.isRefuted = f.isRefuted || wrong > 0
		s.records = slices.DeleteFunc(slices.Clone(s.records), func(rec record) bool {
			if rec.file != f || rec.rev.Main <= sound.revision || rec.isLoose {
				return false
			}
			index := s.written.puts[rec.hash].First
			if rec.isDeletion {
				index = s.written.deleted[rec.key]
			}
			// The start begins a new term, whose writes clients have based on what etcd served then.
			isReplayed := index > sound.index && index <= f.state.ConsistentIndex && s.history.at(index).Term <= near.Term
			return isReplayed && s.history.missing(min(index, near.Index), max(index, near.Index)) == 0
		})
		s.anchors = findAnchors(s.records, s.written)
	}
	return nil
}

// lastHiddenUpdate returns the last successful update in a file of a key that its tree would hide. It precedes a start
// with this tree.
func (s *salvage) lastHiddenUpdate(f *file) (last anchor) {
	if n := len(f.holes); !f.mayLackBeginning() || (n > 0 && f.holes[n-1].end != f.leaves[0].first) { // etcd rarely starts with holes
		return anchor{}
	}
	revisions := map[uint64]int64{}
	for _, a := range findAnchors(f.records, s.written) {
		revisions[a.index] = a.revision
	}
	for _, e := range s.written.expected {
		if revision := revisions[e.index]; e.revision < f.leaves[0].first.Main && revision > 0 && f.isInTree(revision, e.key) {
			last = anchor{index: e.index, revision: revision}
		}
	}
	return last
}

func (f *file) isInTree(revision int64, key uint64) bool {
	return slices.ContainsFunc(copiesOf(f.records, mvccdb.Revision{Main: revision}), func(rec record) bool { return rec.key == key && !rec.isLoose })
}

// findMisapplied returns the first entry whose record in the tree of a file cannot be true, or 0: another entry has
// made its revision, it has made another one itself, or it creates a key that exists.
func (s *salvage) findMisapplied(f *file) (index uint64, err error) {
	isSuspect := f.isRefuted || f.isMixed || f.mayLackBeginning()
	byKey := map[uint64][]*record{}
	for i := range s.records {
		if rec := &s.records[i]; !rec.isDeletion && isSuspect && (s.written.has(rec) || rec.isSummed()) {
			byKey[rec.key] = append(byKey[rec.key], rec)
		}
	}
	for i := range f.records {
		rec := &f.records[i]
		entries := s.written.puts[rec.hash]
		if rec.isLoose || rec.isDeletion || entries.First == 0 || entries.First != entries.Last || s.written.kept[rec.key] {
			continue
		}
		for _, other := range copiesOf(s.records, rec.rev) {
			if (f.isRefuted || f.mayLackBeginning() || other.file == f) && other.hash != rec.hash && !other.isDeletion && s.written.has(&other) {
				return entries.First, nil
			}
		}
		stored, err := rec.load()
		if err != nil {
			return 0, err
		}
		if stored.Version > 1 || !isSuspect {
			continue
		}
		if isWrong, err := s.existsAt(entries.First, rec, byKey[rec.key]); isWrong || err != nil {
			return entries.First, err
		}
	}
	return 0, nil
}

// existsAt reports whether other records of a key show that an entry has not created it with this record.
func (s *salvage) existsAt(index uint64, created *record, others []*record) (bool, error) {
	for _, other := range slices.Backward(others) {
		since := s.written.puts[other.hash].First
		if since == 0 {
			since = other.file.state.ConsistentIndex + 1
			if slices.ContainsFunc(from(other.file.records, other.rev), func(rec record) bool { return rec.isDeletion && rec.key == other.key }) {
				continue
			}
		}
		if other.rev == created.rev || since > index || s.history.missing(since, index) > 0 {
			continue
		}
		stored, err := other.load()
		return other.hash == created.hash || !s.written.mayDelete(stored.Key, stored.Lease, since), err
	}
	return false, nil
}
