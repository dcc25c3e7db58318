package rescue

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// enough is the number of keys that must show the same thing where one or two can be chance. A client can be out of
// date about a key, and it can send an old request again.
const enough = 3

// otherHistory ends the reason for a file that contradicts the history.
const otherHistory = ", so it has another history"

// reference is the members with which a database file is compared to find its tie.
type reference struct {
	path    string // names the first member in messages
	history *history
	written *written
	files   []*file
}

func newReference(ctx context.Context, members []*source) (*reference, error) {
	h := join(logsOf(members))
	w, err := readWritten(ctx, h.steps)
	return &reference{path: members[0].path, history: h, written: w, files: filesOf(members)}, err
}

// tieOf returns the tie of a file, and the reason if it is foreign.
func (r *reference) tieOf(ctx context.Context, f *file) (t tie, why string, err error) {
	others := *r
	others.files = slices.DeleteFunc(slices.Clone(r.files), func(own *file) bool { return own == f })
	t, why, err = others.tieToLog(f)
	if t != foreign || err != nil {
		return t, why, err
	}
	if isRestored, err := others.wasRestored(ctx, f); isRestored || err != nil {
		return restored, "", err
	}
	return foreign, cmp.Or(others.adviceForBackup(f), why), nil
}

// tieToLog decides whether a member of the history has written a file.
//
// Common records are not enough for that, because a restore keeps the records and begins a new WAL. So a file that claims
// to contain puts of the WAL must have one of them. A file that is older than all these puts, or newer than the whole
// WAL, is left to tieByRecords.
func (r *reference) tieToLog(f *file) (t tie, why string, err error) {
	if isShared, err := r.sharesMember(f.state); err != nil || !isShared {
		return foreign, "it is from another cluster than " + r.path + ", or from before a restore", err
	}
	index := f.state.ConsistentIndex
	last := r.history.at(index)
	if last != nil && last.committed && contradictsTerm(f.state, last.Term) {
		return foreign, "its last entry is not the one in the WAL" + otherHistory, nil
	}
	isNewerThanWAL := len(r.history.steps) > 0 && index > r.history.tip.Index
	containsPuts := r.written.firstPut > 0 && index >= r.written.firstPut
	if containsPuts && !isNewerThanWAL {
		if !r.hasPutOfWAL(f) {
			return foreign, "its last writes are not those in the WAL" + otherHistory, nil
		}
		return sameLog, "", nil
	}
	return r.tieByRecords(f, isNewerThanWAL)
}

// tieByRecords decides the tie of a file that the puts of the WAL cannot decide alone. Its members and its term have
// passed tieToLog. A contradiction rejects the file. Otherwise it needs one sign that it belongs to the history.
func (r *reference) tieByRecords(f *file, isNewerThanWAL bool) (t tie, why string, err error) {
	unknown := "nothing shows that it has the history of " + r.path + "; to use it anyway, restore it"
	equal, isContradicted := r.compareRecords(f)
	if len(r.history.steps) == 0 && !isContradicted {
		isContradicted, err = r.lacksOldKeys(f)
		if err != nil {
			return foreign, "", err
		}
	}
	index := f.state.ConsistentIndex
	hasIndex := index > 0 // 0 means that the index is lost, and not that the file precedes entry 1
	isContinued := r.history.at(index) != nil || r.history.at(index+1) != nil
	switch {
	case isContradicted, slices.ContainsFunc(r.files, f.isUndoneIn):
		return foreign, "its records differ from those in " + r.path + otherHistory, nil
	case isNewerThanWAL && !r.hasPutOfWAL(f):
		return foreign, unknown, nil
	case isNewerThanWAL, equal > 0, r.isReadByClients(f):
		return sameLog, "", nil
	case hasIndex && isContinued:
		// This is the weakest sign: the WAL goes on where the file ends, and nothing contradicts the file. A true backup from
		// before the first put of the WAL may have no other sign if the database is lost, so it is accepted. A backup of
		// another cluster with the same member IDs can pass too. docs/reference/rescue.md lists this limit.
		return sameLog, "", nil
	case !hasRecords(r.files):
		return unchecked, "", nil
	}
	return foreign, unknown, nil
}

// termOf returns the term of the last entry in a database, or 0. etcd 3.4 does not update the one that a restore has written.
func termOf(state *mvccdb.State) uint64 {
	if version := state.ClusterVersion; version == "" || version == "3.4.0" {
		return 0
	}
	return state.Term
}

func contradictsTerm(state *mvccdb.State, term uint64) bool {
	return termOf(state) != 0 && termOf(state) != term
}

// sharesMember reports whether a database has or gets a member of the history, or whether one side knows no members.
func (r *reference) sharesMember(state *mvccdb.State) (bool, error) {
	var known []uint64
	for _, l := range r.history.logs {
		if l.MemberID != 0 {
			known = append(known, l.MemberID)
		}
	}
	for _, f := range r.files {
		known = append(known, f.state.MemberIDs()...)
	}
	if len(known) == 0 || len(state.Members) == 0 {
		return true, nil
	}
	_, after := r.history.split(state.ConsistentIndex)
	later, err := membersAfter(state.Members, after)
	ids := state.MemberIDs()
	for _, m := range later {
		ids = append(ids, m.ID)
	}
	return slices.ContainsFunc(ids, func(id uint64) bool { return slices.Contains(known, id) }), err
}

// hasPutOfWAL reports whether a file has a value that one of the entries up to its index puts.
//
// An API server renews its lease with the same value again and again, before and after a restore. So a repeated value
// counts only if these entries put no others.
func (r *reference) hasPutOfWAL(f *file) bool {
	revisions := map[uint64]int64{}
	isRepeated := map[uint64]bool{}
	for _, each := range append(slices.Clone(r.files), f) {
		for i := range each.records {
			if rec := &each.records[i]; r.written.hasPut(rec) {
				other, isKnown := revisions[rec.hash]
				isRepeated[rec.hash] = isRepeated[rec.hash] || (isKnown && other != rec.rev.Main)
				revisions[rec.hash] = rec.rev.Main
			}
		}
	}
	all, unique := map[uint64]bool{}, map[uint64]bool{}
	for hash, entries := range r.written.puts {
		if entries.First <= f.state.ConsistentIndex {
			all[hash] = true
			if entries.First == entries.Last && !isRepeated[hash] {
				unique[hash] = true
			}
		}
	}
	wanted := unique
	if len(unique) == 0 {
		wanted = all
	}
	return slices.ContainsFunc(f.records, func(rec record) bool { return !rec.isDeletion && wanted[rec.hash] })
}

// compareRecords counts the records that a file shares with the members, and reports whether they contradict it.
//
// Two trees of one history have the same change at each revision. A loose record shows a contradiction only if an entry
// puts it, because a restore keeps the free pages of the old cluster. A long value that differs shows none, because it
// may be torn.
func (r *reference) compareRecords(f *file) (equal int, isContradicted bool) {
	for _, member := range r.files {
		for i := range member.records {
			rec := &member.records[i]
			for _, same := range copiesOf(f.records, rec.rev) {
				isOfHistory := !rec.isLoose || r.written.onlyPutOf(rec) > 0
				isLong := rec.isLong || same.isLong
				mayBeTorn := rec.isTorn || (rec.key == same.key && isLong)
				switch {
				case rec.equals(&same):
					equal++
				case isOfHistory && !same.isLoose && !mayBeTorn:
					isContradicted = true
				}
			}
		}
	}
	return equal, isContradicted
}

// lacksOldKeys reports whether a backup lacks most keys that, according to later records of the members, it must have.
// Each record says at which revision its key was created. Without a WAL, this is the only evidence against a backup of
// another cluster, if one page of that cluster has got into the database.
func (r *reference) lacksOldKeys(f *file) (bool, error) {
	if !f.isSummed() {
		return false, nil
	}
	live := liveRecords(f)
	isOld := map[uint64]bool{}
	for _, member := range r.files {
		_, later := divide(member.records, f.newest)
		for i := range later {
			stored, err := later[i].load()
			if err != nil {
				return false, err
			}
			if 0 < stored.CreateRevision && stored.CreateRevision <= f.newest {
				isOld[later[i].key] = true
			}
		}
	}
	lacking := 0
	for key := range isOld {
		if live[key] == nil {
			lacking++
		}
	}
	return 2*lacking > len(isOld), nil
}

// isUndoneIn reports whether a backup has a lower revision than the file of a member, and yet is not an earlier state of it.
// It is then from before a restore. Its index is higher, or it lacks a record that the member still has from before it,
// although compactions only remove records.
func (f *file) isUndoneIn(member *file) bool {
	if !f.isSummed() || f.newest >= member.newest {
		return false
	}
	if f.state.ConsistentIndex > member.state.ConsistentIndex && !member.isMixed && !member.hasUnreadablePage {
		return true
	}
	return f.lacksRecordOf(member)
}

func (f *file) lacksRecordOf(member *file) bool {
	return slices.ContainsFunc(member.records, func(rec record) bool { return !rec.isLoose && f.lacks(&rec) })
}

// isReadByClients reports whether the transactions of the WAL expect the last versions of the keys in a file.
func (r *reference) isReadByClients(f *file) bool {
	first := map[uint64]int64{} // the first revision that is expected of a key
	for _, e := range slices.Backward(r.written.expected) {
		if e.revision <= f.newest {
			first[e.key] = e.revision
		}
	}
	right, wrong := 0, len(first)
	for _, rec := range slices.Backward(f.records) {
		if revision, isExpected := first[rec.key]; isExpected && !rec.isLoose {
			if revision == rec.rev.Main {
				right++
				wrong--
			}
			delete(first, rec.key)
		}
	}
	return right >= enough && right > wrong
}
