package rescue_test

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// These accidents need the limits of the rescue, and the exemptions of a summed backup from the rules of a salvage.

// isSummed in emptiedSpans
func TestAFreeLeafOfABackupRemovesNoKey(t *testing.T) {
	t.Parallel()
	s := newSketch(t)
	s.create("/2", "/3", "/4", "/5", "/6")
	// The cluster before a restore had compacted the revisions 9 to 11, and the restore has kept this leaf.
	old := s.db.withEmpty("key").withRecordAt(t, 8, 0, "/old/8", s.valueOf("8")).withRecordAt(t, 12, 0, "/old/12", s.valueOf("12"))
	backup := fileWith(t, withRightSum(s.files.withFreePages(s.files.file(s.db), old)))
	s.create("/7", "/8", "/9", "/10", "/11", "/12", "/13")
	dir := withoutWAL(t, s.directory(withLostRoot(s.files.file(s.db))))
	if o := s.salvages(dir, backup); o.keys["/10"] == nil {
		t.Errorf("/10 is missing: %s", o)
	}
}

// isSummed in hidesKeys
func TestABackupShowsThatOneLostEntryHasDeletedManyKeys(t *testing.T) {
	t.Parallel()
	s := newSketch(t)
	s.create("/deleted/old")
	s.purge()
	recent := []string{"/deleted/a", "/deleted/b", "/deleted/c", "/deleted/d"}
	s.create(recent...)
	outdated := s.files.file(s.db)
	s.loseEntry() // it deletes the range
	s.revision++
	s.db = s.db.without(t, recent...).without(t, "/deleted/old")
	s.create("/kept")
	s.compact()
	backup := s.files.backup(s.db)
	s.loseEntry()
	s.create("/later")
	if o := s.salvages(s.directory(outdated), backup); o.keys["/deleted/old"] != nil {
		t.Errorf("/deleted/old is back: %s", o)
	}
}

// isSummed in isDisproved
func TestFalseAnchorsDisproveNoRecordOfABackup(t *testing.T) {
	t.Parallel()
	s := newSketch(t)
	s.create("/a", "/b", "/between", "/c")
	s.purge()
	// A client with outdated revisions puts the values that its keys have, so their old records look like writes of the WAL.
	for _, key := range []string{"/a", "/b", "/c"} {
		s.failToPut(key, 1)
		s.idle(1)
	}
	backup := s.files.backup(s.db)
	s.loseEntry()
	s.create("/later")
	if o := s.salvages(s.directory(nil), backup); o.keys["/between"] == nil {
		t.Errorf("/between is missing: %s", o)
	}
}

// both cases of firstCertainAnchor
func TestRepeatedValuesDisproveNoRecord(t *testing.T) {
	t.Parallel()
	for _, isRepeatedAfterDatabase := range []bool{false, true} {
		s := newSketch(t)
		s.create("/a", "/b", "/between", "/c")
		s.purge()
		file := s.files.file(s.db)
		for _, key := range []string{"/a", "/b", "/c"} {
			if isRepeatedAfterDatabase {
				s.create(key)
			} else {
				s.failToPut(key, 0) // a client tries again to create its key
				file = s.files.file(s.db)
			}
			s.idle(1)
		}
		s.loseEntry()
		s.create("/later")
		if o := s.salvages(s.directory(file)); o.keys["/between"] == nil {
			t.Errorf("/between is missing: %s", o)
		}
	}
}

// the limits in examineTrees
func TestOlderTreesAreNoBases(t *testing.T) {
	t.Parallel()
	s := newSketch(t)
	s.valueSize = 20
	s.create("/old", "/last")
	s.compact()
	s.purge()
	s.create("/a")
	reused := s.db.without(t, "/old") // the WAL confirms it
	s.idle(1)
	previous := s.db
	s.idle(1)
	last := s.db
	unusable := func(db tables) tables { return db.withGarbageIn("lease") }
	for _, c := range []struct {
		accident      string
		lostMetaPages int
		trees         []tables // the newest first
		want          rescue.Result
	}{
		{"the last commit is intact", 1, []tables{last, reused}, rescue.Complete},
		{"the last commit is damaged", 1, []tables{unusable(last), previous, reused}, rescue.Complete},
		{"two commits are damaged", 1, []tables{unusable(last), unusable(previous), reused}, rescue.Partial},
		{"no meta page is left, and the last commit is damaged", 2, []tables{unusable(last), previous, reused}, rescue.Complete},
		{"no meta page is left, and two commits are damaged", 2, []tables{unusable(last), unusable(previous), reused}, rescue.Partial},
	} {
		file := s.files.file(c.trees[0])
		clear(file[:c.lostMetaPages*pageSize])
		for _, free := range c.trees[1:] {
			file = s.withFreeRoot(file, free)
		}
		if o := (judge{t: t}).run(rescue.Options{}, s.directory(file)); o.Result != c.want || o.keys["/old"] == nil {
			t.Errorf("%s: want %s with /old: %s", c.accident, c.want, o)
		}
	}
}

// the entry that nothing else contains in knowsEnd
func TestAnIncompleteEntryThatOnlyADamagedCommitContainsHidesTheEnd(t *testing.T) {
	t.Parallel()
	s := newSketch(t)
	s.create("/a")
	previous := s.db
	s.create("/incomplete")
	dir := withUnfinishedPut(t, s.directory(s.files.file(previous, s.db.withGarbageIn("lease"))), "/incomplete")
	if o := (judge{t: t}).run(rescue.Options{}, dir); o.Result != rescue.Earlier || len(o.Unseen) != 1 {
		t.Errorf("want earlier, and the member as unseen, got %d unseen members: %s", len(o.Unseen), o)
	}
}

// entriesAhead in checkReads
func TestReadsCountOnlyWithinOneCommitAfterATree(t *testing.T) {
	t.Parallel()
	const entriesAhead = 10_000
	read := []string{"/a", "/b", "/c"}
	for lastRead, isRefuted := range map[int]bool{entriesAhead: true, entriesAhead + 1: false} {
		s := newSketch(t)
		s.create(read...)
		s.create("/last")
		s.compact()
		s.purge()
		file := s.files.file(s.db.without(t, read...))
		s.idle(lastRead - len(read))
		for _, key := range read {
			s.failToPut(key, 1)
		}
		j := must(rescue.Judge(t.Context(), rescue.Source{Path: s.directory(file)}))(t)
		if j.Skipped != "" || (j.Refutation != "") != isRefuted {
			t.Errorf("the last read is %d entries after the tree, want refuted %t: %+v", lastRead, isRefuted, j)
		}
	}
}

// the skip of the empty database in buildRivals
func TestLongALargeWALIsAppliedFromItsBeginningOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const windowMiB = 64 // the headers of the entries take the WAL past windowBytes
	for _, c := range []struct {
		accident    string
		walMiB      int
		hasDatabase bool
		isApplied   bool
	}{
		{"no damage: the WAL is small", 1, true, true},
		{"no damage: the WAL is large", windowMiB, true, false},
		{"the WAL is large, and the database is lost", windowMiB, false, true},
	} {
		t.Run(c.accident, func(t *testing.T) {
			s := newSketch(t)
			s.create("/a")
			s.valueSize = 1 << 20
			for range c.walMiB {
				s.failToPut("/a", 1)
			}
			var file []byte
			if c.hasDatabase {
				file = s.files.file(s.db)
			}
			var steps []string
			o := judge{t: t}.run(rescue.Options{Step: func(step string) { steps = append(steps, step) }}, s.directory(file))
			if o.Result != rescue.Complete || slices.Contains(steps, "applying the WAL to an empty database") != c.isApplied {
				t.Errorf("want complete, and the empty database as a base %t: the steps are %q: %s", c.isApplied, steps, o)
			}
		})
	}
}
