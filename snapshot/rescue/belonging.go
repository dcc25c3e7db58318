package rescue

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// related is the sources that are of the history of the first one. No later step sees any other source.
type related struct {
	history *history
	written *written
	sources []*source // the newest first, so that the order of the arguments decides nothing but the history
	files   []*file   // in the same order
	ties    map[*file]tie
	unused  []Finding
}

// tie says how a database file is tied to the history.
type tie int

const (
	foreign   tie = iota
	sameLog       // the index in the file is that of an entry of the history
	restored      // the history begins with a restore of this backup
	unchecked     // there is nothing to compare it with, and it is all that is left
)

// relate decides which sources are of the history. It first joins the WALs, and then compares each other source with
// these members.
func relate(ctx context.Context, all []*source) (*related, error) {
	members, unused, err := joinMembers(ctx, all)
	if err != nil {
		return nil, err
	}
	known, err := newReference(ctx, members)
	if err != nil {
		return nil, err
	}
	r := &related{history: known.history, written: known.written, ties: map[*file]tie{}, unused: unused}
	for _, s := range all {
		isMember := slices.Contains(members, s)
		if s.log != nil && !isMember {
			continue
		}
		belongs := isMember
		why := "it has neither a database nor a WAL"
		for _, f := range s.files {
			var t tie
			t, why, err = known.tieOf(ctx, f)
			if err != nil {
				return nil, err
			}
			if isMember && t != restored {
				t = sameLog
			}
			r.ties[f] = t
			belongs = belongs || t != foreign
		}
		if belongs {
			r.sources = append(r.sources, s)
		} else {
			r.unused = append(r.unused, Finding{s.path, why})
		}
	}
	slices.SortStableFunc(r.sources, func(a, b *source) int {
		return cmp.Or(b.end().Compare(a.end()), cmp.Compare(r.appliedIndexOf(b), r.appliedIndexOf(a)), cmp.Compare(a.memberID(), b.memberID()), cmp.Compare(a.path, b.path))
	})
	r.files = slices.DeleteFunc(filesOf(r.sources), func(f *file) bool { return r.ties[f] == foreign })
	return r, nil
}

func filesOf(sources []*source) (files []*file) {
	for _, s := range sources {
		files = append(files, s.files...)
	}
	return files
}

// end returns the last entry in the WAL of a source, or zero.
func (s *source) end() wal.Position {
	if s.log == nil {
		return wal.Position{}
	}
	return s.log.Last
}

// indexOf returns the last entry of the history that a file claims to contain.
func (r *related) indexOf(f *file) uint64 {
	if t := r.ties[f]; t == restored || t == foreign {
		return 0
	}
	return f.state.ConsistentIndex
}

// appliedIndexOf returns the highest such entry in the files of a source.
func (r *related) appliedIndexOf(s *source) (index uint64) {
	for _, f := range s.files {
		index = max(index, r.indexOf(f))
	}
	return index
}

// lastKnownIndex returns the index of the last entry of which any source knows.
func (r *related) lastKnownIndex() uint64 {
	last := max(r.history.tip.Index, r.history.commit)
	for _, s := range r.sources {
		last = max(last, r.appliedIndexOf(s), s.snapIndex)
	}
	return last
}

// joinMembers returns the first source with those whose WALs continue it, and says why it leaves out the other WALs.
func joinMembers(ctx context.Context, all []*source) (members []*source, unused []Finding, err error) {
	members = []*source{all[0]}
	waiting := slices.DeleteFunc(slices.Clone(all[1:]), func(s *source) bool { return s.log == nil })
	for len(waiting) > 0 {
		i, why, err := nextToJoin(ctx, members, waiting)
		if err != nil {
			return nil, nil, err
		}
		if why == "" {
			members = append(members, waiting[i])
		} else {
			unused = append(unused, Finding{waiting[i].path, why})
		}
		waiting = slices.Delete(waiting, i, i+1)
	}
	return members, unused, nil
}

// nextToJoin selects a waiting source, and says why its WAL cannot be joined, or "". A common request is the best
// evidence, so those sources come first. Each of them can connect further ones.
func nextToJoin(ctx context.Context, members, waiting []*source) (i int, why string, err error) {
	for i, s := range waiting {
		isShared := false
		for _, log := range logsOf(members) {
			shared, conflict := compareLogs(log, s.log)
			if conflict != "" {
				return i, "it has another history than " + log.Dir + ": " + conflict, nil
			}
			isShared = isShared || shared
		}
		if isShared {
			return i, "", nil
		}
	}
	for i, s := range waiting {
		if isLinked, err := linksByDatabase(ctx, members, s); isLinked || err != nil {
			return i, "", err
		}
	}
	return 0, "nothing shows that it has the history of " + members[0].path, nil
}

func logsOf(sources []*source) (logs []*wal.Log) {
	for _, s := range sources {
		if s.log != nil {
			logs = append(logs, s.log)
		}
	}
	return logs
}

// linksByDatabase reports whether a source is of the history although its WAL has no entry in common with it, like a
// member that was down for long. A database of the side that is ahead must then be tied to the WAL of the other side.
// If the members have no WAL, their databases are compared with that of the source.
func linksByDatabase(ctx context.Context, members []*source, s *source) (bool, error) {
	logs := logsOf(members)
	if len(logs) == 0 && !hasRecords(filesOf(members)) {
		return true, nil
	}
	withLog, others := []*source{s}, members
	if len(logs) > 0 && join(logs).tip.Index < s.log.Last.Index {
		withLog, others = others, withLog
	}
	known, err := newReference(ctx, withLog)
	if err != nil {
		return false, err
	}
	for _, f := range filesOf(others) {
		t, _, err := known.tieOf(ctx, f)
		if err != nil {
			return false, err
		}
		isFirstBackup := t == restored && len(logs) == 0
		if t == sameLog || isFirstBackup {
			return true, nil
		}
	}
	return false, nil
}

func hasRecords(files []*file) bool {
	return slices.ContainsFunc(files, func(f *file) bool { return len(f.records) > 0 })
}
