package wal

import "slices"

// Valid returns the consecutive entries with which the log ends, or which come before its first fault. after is the
// entry before them, which a database must contain. Its term is 0 unless a raft snapshot names it.
func (l *Log) Valid() (after Position, entries []*Entry) {
	end := len(l.Entries)
	if len(l.Faults) > 0 {
		end = l.Faults[0].Entries
	}
	var run []int // places in l.Entries
	for i, e := range l.Entries[:end] {
		if e.Replaced {
			continue
		}
		if e.Index != after.Index+uint64(len(run))+1 {
			after, run = Position{Index: e.Index - 1}, run[:0]
		}
		run = append(run, i)
	}
	for _, s := range l.Snapshots {
		if s.Entries > end || s.Index < after.Index {
			continue
		}
		covered := s.Index - after.Index
		earlier, _ := slices.BinarySearch(run, s.Entries)
		switch {
		case covered == 0:
			after = s.Position
		case covered <= uint64(len(run)) && l.Entries[run[covered-1]].Term == s.Term: // the member's own snapshot
		case earlier == len(run) || uint64(earlier) == covered: // that of a leader replaces all earlier entries
			after, run = s.Position, run[earlier:]
		}
	}
	for _, i := range run {
		entries = append(entries, &l.Entries[i])
	}
	return after, entries
}
