package rescue

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// sortSources puts the newest member first, so that the order of the arguments decides nothing but the history.
func (r *rescue) sortSources() {
	end := func(s *source) raftlog.Position {
		if s.log == nil {
			return raftlog.Position{}
		}
		return s.log.Last
	}
	slices.SortStableFunc(r.sources, func(a, b *source) int {
		return cmp.Or(end(b).Compare(end(a)), cmp.Compare(b.appliedIndex(), a.appliedIndex()), cmp.Compare(a.memberID(), b.memberID()), cmp.Compare(a.path, b.path))
	})
}

func (r *rescue) filesWhere(holds func(*file) bool) (files []*file) {
	for _, s := range r.sources {
		for _, f := range s.files {
			if holds(f) {
				files = append(files, f)
			}
		}
	}
	return files
}

func (r *rescue) memberFiles() []*file {
	return r.filesWhere(func(f *file) bool { return f.source.isMember })
}

// relatedFiles returns the files that are known to have the history.
func (r *rescue) relatedFiles() []*file {
	return r.filesWhere(func(f *file) bool { return f.source.isMember || f.isRelated })
}

func hasRecords(files []*file) bool {
	return slices.ContainsFunc(files, func(f *file) bool { return len(f.records) > 0 })
}

// agreement counts the revisions that two groups of files have in common.
type agreement struct{ equal, different int }

// compareFiles ignores differences that a torn value explains, or a free page from before a restore.
func compareFiles(own, others []*file) (a agreement) {
	counts := func(rec *record) bool { return !rec.isTorn && (!rec.isLoose || len(rec.file.leaves) == 0) }
	for _, f := range own {
		for _, other := range others {
			for i := range f.records {
				rec := &f.records[i]
				for _, same := range copiesOf(other.records, rec.rev) {
					mayBeTorn := rec.key == same.key && (rec.isLong || same.isLong)
					switch {
					case rec.equals(&same):
						a.equal++
					case counts(rec) && counts(&same) && !mayBeTorn:
						a.different++
					}
				}
			}
		}
	}
	return a
}

// isLinked reports whether the WAL of a source has the history, although it has no entry in common with the joined ones.
func (r *rescue) isLinked(ctx context.Context, joined []*raftlog.Log, s *source) (bool, error) {
	own := r.memberFiles()
	found := compareFiles(own, s.files)
	switch {
	case found.different > 0 && found.different >= found.equal:
		return false, nil
	case len(joined) == 0 && (found.equal > 0 || !hasRecords(own)):
		return true, nil
	}
	// Common records are not enough, because a restore keeps them. The member that is ahead must have a write of the other.
	behind, ahead := join([]*raftlog.Log{s.log}), own
	if known := join(joined); len(joined) > 0 && known.tip.Index < behind.tip.Index {
		behind, ahead = known, s.files
	}
	w, err := readWritten(ctx, behind.steps)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(ahead, func(f *file) bool {
		index := f.state.ConsistentIndex
		isContinued := (behind.at(index+1) != nil && index < w.firstPut) || w.refersTo(f)
		return w.putsAnyOf(f) || (len(joined) == 0 && isContinued && slices.Contains(f.state.MemberIDs(), s.log.MemberID))
	}), nil
}

// checkBelonging says why a backup, or the database of a member without a WAL, is not known to have the history of
// the first source, or returns "".
func (r *rescue) checkBelonging(b *base, w *window) (string, error) {
	known, err := r.sharesMember(b.state)
	if err != nil || !known {
		return "it is from another cluster than " + r.first.path + ", or from before a restore", err
	}
	if w.hasPuts() && (!b.isMatched || !b.isConfirmed) {
		return "its last writes are not those in the WAL, so it has another history", nil
	}
	if b.isMatched {
		b.file.isRelated = true
		return "", nil
	}
	upTo, after := r.history.split(b.index)
	found := compareFiles(r.memberFiles(), []*file{b.file})
	isBeforeAllWrites := (len(upTo) == len(w.entries) && len(upTo) > 0) || (len(upTo) == 0 && len(after) > 0 && after[0].Index == b.index+1)
	isKnown := found.equal > 0 || r.written.refersTo(b.file)
	if len(upTo) > 0 && !isBeforeAllWrites { // common records are not enough: a restore begins a new WAL, and keeps the records
		isKnown = r.written.putsAnyOf(b.file) && (found.equal > 0 || len(after) > 0)
	}
	unknown := "nothing shows that it has the history of " + r.first.path
	switch {
	case found.different > 0 && (!isBeforeAllWrites || found.different >= found.equal):
		return "its records differ from those in " + r.first.path + ", so it has another history", nil
	case isKnown || isBeforeAllWrites:
		b.file.isRelated = isKnown && found.different == 0
	case !hasRecords(r.memberFiles()) && len(upTo) == 0: // it is all that is left
		b.doubt = b.name + " is used, but " + unknown
	default:
		return unknown + "; to use it anyway, restore it", nil
	}
	return "", nil
}

// adoptDamaged decides whether the records of a file without a WAL and without a usable tree are of the history.
func (r *rescue) adoptDamaged(f *file) error {
	if len(f.holes) == 0 && !f.isRefuted && len(f.state.Damage) == 0 {
		return nil
	}
	known, err := r.sharesMember(f.state)
	if err != nil || (!known && len(f.state.Members) > 0) {
		return err
	}
	found := compareFiles(r.memberFiles(), []*file{f})
	upTo, _ := r.history.split(f.state.ConsistentIndex)
	f.isRelated = found.different == 0 && (r.written.putsAnyOf(f) || (found.equal > 0 && len(upTo) == 0))
	if i := slices.IndexFunc(r.Unused, func(u Finding) bool { return u.Path == f.path }); f.isRelated && i >= 0 {
		r.damage(f.path, r.Unused[i].What)
		r.Unused = slices.Delete(r.Unused, i, i+1)
	}
	return nil
}

// sharesMember reports whether a database contains or leads to a member of the history, or whether no such member is known.
func (r *rescue) sharesMember(state *mvccdb.State) (bool, error) {
	var known []uint64
	for _, l := range r.history.logs {
		if l.MemberID != 0 {
			known = append(known, l.MemberID)
		}
	}
	for _, f := range r.memberFiles() {
		known = append(known, f.state.MemberIDs()...)
	}
	_, after := r.history.split(state.ConsistentIndex)
	later := *state
	var err error
	later.Members, err = membersAfter(state.Members, after)
	if err != nil {
		return false, err
	}
	ids := append(later.MemberIDs(), state.MemberIDs()...)
	return len(known) == 0 || slices.ContainsFunc(ids, func(id uint64) bool { return slices.Contains(known, id) }), nil
}
