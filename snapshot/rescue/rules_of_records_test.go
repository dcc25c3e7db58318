package rescue_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// The accidents in this file need the rules by which a partial result selects records, and reports what is lost. The
// comment above an accident names its rules.

// proveSound adds a key that is listed unless the database is sound.
func (s *ruin) proveSound() {
	s.putIf(failsUnseen(), "/sound")
	s.anchor()
}

func TestRulesOfCompactedRecords(t *testing.T) {
	t.Parallel()
	performInRuin(t, []ruinRule{
		// treeThatLacks
		{"a free page has a key that was deleted long ago", func(s *ruin) {
			s.put("/a")
			free := s.tables().justKeys(s.test, "/a")
			s.remove("/a")
			s.age()
			s.salvage(free).knows("/a")
		}},
		// mayBeDeleted, also in isCurrent; the sources of compacted in newSalvage
		{"the same, and its revision is in a hole", func(s *ruin) {
			s.withoutRecords(func() { s.put(unreadable, "/a", "/b") })
			read := s.revisionOf("/b")
			free := s.tables().justKeys(s.test, "/a", "/b")
			s.put("/c")
			s.remove("/a")
			s.remove("/b")
			s.age()
			s.withoutRecords(func() {
				s.putIf(hasRevision("/b", read), "/b")
				s.put("/d")
			})
			s.salvage(free).doubts("/a", "/b").knows("/first")
			s.salvageOf(s.tables().blanked("meta"), free).doubts("/a")
			s.compact()
			s.salvageOf(s.tables().blanked("meta"), free).doubts("/a")
		}},
		// emptiedSpans, with areNeighbors; the record of a backup in isLackingOnlyInLeaf
		{"only a free leaf shows that a key in a hole was deleted", func(s *ruin) {
			s.withoutRecords(func() { s.put("/a", "/deleted", "/b", "/kept", "/c") })
			s.age()
			old := s.tables()
			s.withoutEntries(func() { s.remove("/deleted") })
			s.put("/d")
			s.compact()
			neighbors := old.justKeys(s.test, "/a", "/b")
			s.salvageFrom(s.directory(s.ruined(s.tables(), neighbors)), s.backup(old)).guesses("/deleted")
			s.salvage(old.justKeys(s.test, "/deleted"), old.justKeys(s.test, "/kept"), neighbors, old.justKeys(s.test, "/c")).guesses("/deleted", "/kept")
		}},
		// isShownByTree; isLackingOnlyInLeaf
		{"a leaf of another cluster has neighbors around a key of the tree", func(s *ruin) {
			s.put("/x", "/a", "/y")
			foreign := s.tables().justKeys(s.test, "/x", "/y").renamed(s.test, "/x", unreadable+"/x").renamed(s.test, "/y", unreadable+"/y")
			s.put("/x", "/y")
			s.age()
			s.salvage(foreign).knows("/a")
			s.hasGarbage = true
			s.salvage(foreign).guesses("/a")
		}},
		// the rival of a record that is kept in trackAfter
		{"a stale leaf has a deleted key, and a free leaf lacks it", func(s *ruin) {
			s.put("/x", "/a", "/y")
			stale := s.tables()
			s.remove("/a")
			s.age()
			s.hasGarbage = true
			db := s.tables()
			s.salvageOf(db.withRecordsOf(s.test, "/a", stale), db.justKeys(s.test, "/x", "/y")).doubts("/a")
		}},
		// hasForeignLeaves; the disputed copies in bestCopies
		{"two free leaves have the revisions of a hole, and one is of another cluster", func(s *ruin) {
			s.withoutRecords(func() { s.put("/a", "/b", "/c") })
			s.age()
			own := s.tables().justKeys(s.test, "/a", "/b", "/c")
			r := s.salvage(own, own.without(s.test, "/b").renamed(s.test, "/a", "/x").renamed(s.test, "/c", "/y")).guesses("/a", "/b", "/c").doubts("/a")
			r.require(r.keys["/x"] != nil, "it prefers one of two records without a reason")
		}},
		// disputedLeaves
		{"a leaf of another cluster has our key at a compacted revision, beside a record that has a rival", func(s *ruin) {
			s.put("/a", "/far", "/x", "/y")
			foreign := s.tables().justKeys(s.test, "/x", "/y").renamed(s.test, "/x", "/a").renamed(s.test, "/y", unreadable+"/y")
			s.put("/x")
			s.age()
			s.hasGarbage = true
			s.salvage(foreign).doubts("/a").knows("/far")
		}},
		// isLasting; the missing entries in hidesKeys
		{"a stale leaf hides a key, and an entry is lost", func(s *ruin) {
			s.put("/a")
			s.withoutEntries(s.idle)
			s.put("/b")
			s.compact()
			s.proveSound()
			db := s.tables()
			s.salvageOf(db.without(s.test, "/a"), db.justKeys(s.test, "/a")).guesses("/a").knows("/sound")
		}},
		// lastingRecords
		{"free pages have keys that the WAL has changed or deleted since", func(s *ruin) {
			s.put("/a", "/b")
			free := s.tables().justKeys(s.test, "/a", "/b")
			s.put("/a")
			s.remove("/b")
			s.anchor()
			s.compact()
			s.proveSound()
			s.salvage(free).knows("/a", "/b", "/sound")
		}},
		{"a failed request repeats the value of a key that was deleted long ago", func(s *ruin) {
			s.put("/a")
			value, free := string(s.now().keys["/a"].Value), s.tables().justKeys(s.test, "/a")
			s.remove("/a")
			s.putOld()
			s.do(when(exists("/a"), clientv3.OpPut("/a", value)))
			for range 3 {
				s.idle()
			}
			s.makeHole()
			s.proveSound()
			s.salvage(free).knows("/a", "/sound")
		}},
		// isMixed in findCoverage and in treeThatLacks; walBegins in currentUntil
		{"a mixed tree lacks keys, and has a deleted one", func(s *ruin) {
			s.put("/old")
			s.age()
			s.put("/a", "/deleted")
			stale := s.tables()
			s.anchor()
			s.withoutEntries(func() { s.remove("/deleted") })
			s.put("/b")
			s.compact()
			s.hasGarbage = true
			r := s.salvageOf(s.tables().without(s.test, "/old", "/a").withRecordsOf(s.test, "/deleted", stale), stale.justKeys(s.test, "/old"))
			r.guesses("/old", "/a").doubts("/deleted")
		}},
		// a mixed tree before the WAL, in currentUntil, in explained and in hidesKeys
		{"a mixed tree has a key from before the WAL, and lacks a recent one", func(s *ruin) {
			s.put("/a", "/a")
			s.age()
			s.put("/b", "/c")
			s.compact()
			s.hasGarbage = true
			db := s.tables()
			s.salvageOf(db.without(s.test, "/b"), db.justKeys(s.test, "/b")).knows("/first").reportsLost()
		}},
		// emptied in hidesKeys
		{"etcd has added a record to a stale leaf", func(s *ruin) {
			s.put("/a")
			s.withoutRecords(func() { s.put("/old") })
			s.age()
			s.put("/b", "/c")
			db := s.tables()
			s.salvage(db.justKeys(s.test, "/old"), db.justKeys(s.test, "/a", "/c")).guesses("/old")
		}},
		// mayBeLost
		{"a compaction has removed a put, and the next one has left no trace", func(s *ruin) {
			s.put("/a", "/b")
			s.withoutTrace(func() { s.put("/a") })
			s.compact()
			s.salvage().doubts("/a")
		}},
	})
}

func TestRulesOfRivalRecords(t *testing.T) {
	t.Parallel()
	performInRuin(t, []ruinRule{
		// the order in bestCopies: the copy in a tree, and the votes
		{"copies of old values differ", func(s *ruin) {
			keys := []string{"/a", "/b", "/c", "/d"}
			s.put(keys...)
			s.age()
			db := s.tables().ofThree()
			changed := db
			for _, key := range keys {
				changed = changed.torn(s.test, key)
			}
			s.salvageOf(db, changed.justKeys(s.test, keys...)).guesses(keys...).doubts(keys...)
			right := s.ruined(db)
			s.salvageFrom(s.directory(right), s.directoryOf(1, s.ruined(changed)), s.directoryOf(2, right)).guesses(keys...)
		}},
		// torn copies and blanks in bestCopies
		{"old long values are damaged in the tree, and intact on a free page", func(s *ruin) {
			s.do(longPutOf("/a", "aaaa"))
			s.do(longPutOf("/b", "bbbb"))
			s.age()
			db := s.tables()
			blank := db.changed(s.test, "/b", func(kv *mvccpb.KeyValue) { clear(kv.Value[6000:6100]) })
			file := s.ruined(blank, db.justKeys(s.test, "/a", "/b"))
			fillOverflowPage(file, "aaaa", 'x')
			s.salvageFrom(s.directory(file)).knows("/a").guesses("/b")
		}},
		// isTorn in trackAfter, compare, hasRevision and replace
		{"long values are torn, their entries are lost, and requests follow", func(s *ruin) {
			s.put("/a", "/b")
			older := s.now().keys["/a"]
			s.withoutEntries(func() {
				s.do(longPutOf("/a", "aaaa"))
				s.do(longPutOf("/b", "bbbb"))
				s.do(longPutOf("/c", "cccc"))
			})
			s.anchor()
			s.withoutRecords(func() {
				s.update("/c")
				s.do(clientv3.OpPut("/b", "", clientv3.WithIgnoreValue()))
				s.putIf(clientv3.Compare(clientv3.Value("/a"), "=", longValueOf("aaaa")), "/d")
			})
			file := s.ruined(s.tables())
			for _, word := range []string{"aaaa", "bbbb", "cccc"} {
				fillOverflowPage(file, word, 0)
			}
			r := s.salvageFrom(s.directory(file)).doubts("/a", "/b", "/d").knows("/c")
			r.require(haveSameValue(r.keys["/a"], older), "/a does not have its older value")
		}},
		// the checksum in bestCopies
		{"the tree has a record of another cluster, and a free page has the one of the WAL", func(s *ruin) {
			s.withoutEntries(s.idle)
			s.put("/a")
			db := s.tables()
			s.salvageOf(db.foreign(s.test, "/a"), db.justKeys(s.test, "/a")).guesses("/a").knows("/foreign")
		}},
		// the exceptions of isDisproved
		{"records between two anchors have lost entries, keep a value, or are of an old lease", func(s *ruin) {
			lease := s.grant()
			s.do(s.putOf("/a", clientv3.WithLease(lease)))
			s.put("/b")
			s.age()
			s.revoke(lease)
			s.do(clientv3.OpPut("/b", "", clientv3.WithIgnoreValue()))
			s.anchor()
			s.withoutEntries(func() { s.put("/c") })
			s.anchor()
			s.salvage().knows("/a", "/b", "/c").numbers("/b")
		}},
		{"the database was once ahead of its WAL", func(s *ruin) {
			before := s.image()
			s.put("/ahead")
			s.startWith(before.withFile(database, s.file(s.tables())))
			s.anchor()
			s.salvage().knows("/ahead")
		}},
		// the choice of an entry in repair
		{"a long value is torn, and several entries can have made it", func(s *ruin) {
			s.do(longPutOf("/long", "past"))
			s.withoutRecords(func() {
				s.putIf(failsUnseen(), "/blur")
				s.put("/long")
			})
			s.do(longPutOf("/long", "true"))
			s.salvageOf(s.tables().torn(s.test, "/long")).guesses("/long").doubts("/long")
			s.do(when(failsUnseen(), longPutOf("/long", "fail")))
			s.salvageOf(s.tables().torn(s.test, "/long")).guesses("/long").doubts("/long")
		}},
		// hasServedOtherValue
		{"etcd has started with a hidden key, and has served a creation that had failed", func(s *ruin) {
			s.putOld("/x", "/y", "/z")
			s.put("/hidden", "/a")
			damaged := s.tables().without(s.test, "/x", "/y", "/z", "/hidden")
			s.update("/x", "/y", "/z", "/a", "/a")
			s.putIf(hasRevision("/hidden", 0), "/hidden")
			s.salvageFrom(s.directory(s.file(s.misapply(damaged)))).guesses("/hidden").doubts("/hidden")
		}},
		// firstDisputedEntry and hasAppliedTwice. With a lost leaf, nothing refutes the tree, so its replayed records are not left out.
		{"etcd has applied entries twice, and a leaf is lost", func(s *ruin) {
			s.put(unreadable)
			s.age()
			damaged := s.tables().without(s.test, unreadable)
			s.putIf(exists(unreadable), "/a")
			s.putIf(exists(unreadable), "/b")
			s.put("/c")
			free := s.tables().justKeys(s.test, "/c")
			s.remove("/c")
			s.put("/d", "/e", "/f", "/g")
			s.salvageFrom(s.directory(s.ruined(s.misapply(damaged), free))).doubts("/a", "/b", "/c")
		}},
		// the copies with a checksum or a request in bestCopies
		{"the same, and only a free page has the writes that have failed the second time", func(s *ruin) {
			s.put("/deleted")
			before := s.tables()
			s.putIf(holdsUnseen(), "/a")
			s.do(when(holdsUnseen(), clientv3.OpDelete("/deleted")))
			s.putIf(holdsUnseen(), "/b")
			later := []string{"/c", "/d", "/e"}
			s.put(later...)
			db := s.tables()
			replayed := db.without(s.test, "/a", "/b").withRecordsOf(s.test, "/deleted", before)
			for _, key := range later {
				replayed = replayed.shiftedBy(s.test, key, -3)
			}
			s.salvageOf(replayed, db.justKeys(s.test, "/a", "/deleted", "/b")).guesses("/a", "/deleted", "/b")
		}},
		// the divergence in firstDisputedEntry
		{"two members have started with hidden keys, have diverged, and have both created one again", func(s *ruin) {
			s.putOld("/x", "/y", "/z", "/hidden")
			damaged := s.tables().without(s.test, "/x", "/y", "/z", "/hidden")
			s.put("/a", "/b")
			s.putIf(hasRevision("/hidden", 0), "/hidden")
			s.update("/x", "/y", "/z")
			db := s.misapply(damaged).ofThree()
			other := db.without(s.test, "/a").shiftedBy(s.test, "/b", -1).shiftedBy(s.test, "/hidden", -1)
			s.salvageFrom(s.directory(s.file(db)), s.directoryOf(1, s.file(other))).doubts("/hidden")
		}},
		// the losers of a divergence in newSalvage
		{"a member has diverged, and has lost a leaf", func(s *ruin) {
			before := s.tables()
			s.grant()
			s.age()
			s.putIf(exists("/first"), "/a")
			s.put("/b", "/c")
			db := s.tables().ofThree()
			s.put("/b", "/c") // so their records are not lasting
			s.idle()
			loser := s.directoryOf(1, s.ruined(db.with("lease", before).without(s.test, "/a").shiftedBy(s.test, "/b", -1).shiftedBy(s.test, "/c", -1)))
			s.salvageFrom(s.directory(s.file(db)), loser).hasTrueLeases()
			s.lostKeys = []string{"/a"}
			s.salvageFrom(s.directory(s.ruined(db)), loser).guesses("/a")
		}},
	})
}

// withoutLastCommit removes the records after the last entry of the WAL in a directory, so that entry is not committed.
func withoutLastCommit(t *testing.T, dir string) string {
	path := must(filepath.Glob(filepath.Join(dir, "member", "wal", "*.wal")))(t)[0]
	segment := must(os.ReadFile(path))(t)
	var afterEntry []byte
	for rest := segment; order.Uint64(rest) != 0; {
		size, rec := int(order.Uint32(rest)), new(walpb.Record)
		check(t, proto.Unmarshal(rest[8:8+size], rec))
		rest = rest[8+(size+7)/8*8:]
		if rec.GetType() == wal.EntryType {
			afterEntry = rest
		}
	}
	clear(afterEntry)
	check(t, os.WriteFile(path, segment, 0o600))
	return dir
}

func (r salvaged) reportsLost(want ...rescue.Range) {
	r.stage.test.Helper()
	r.require(slices.Equal(r.LostRevisions, want), fmt.Sprint("want the lost revisions ", want))
}

func (r salvaged) says(words string) {
	r.stage.test.Helper()
	r.require(strings.Contains(fmt.Sprint(r.Reasons), words), "no reason says "+words)
}

func TestRulesOfReportedLosses(t *testing.T) {
	t.Parallel()
	between := func(first, last int64) rescue.Range { return rescue.Range{First: uint64(first), Last: uint64(last)} }
	after := func(revision int64) rescue.Range { return between(revision+1, 0) }
	performInRuin(t, []ruinRule{
		// listLostRevisions and addLostRevisions
		{"holes are older than the WAL, and a free page has a record in one of them", func(s *ruin) {
			s.withoutRecords(func() { s.put(unreadable+"/1", "/a", unreadable+"/2") })
			s.put("/b")
			s.withoutRecords(func() { s.put(unreadable + "/3") })
			s.age()
			a := s.revisionOf("/a")
			s.salvage(s.tables().justKeys(s.test, "/a")).reportsLost(between(a-1, a+1), between(a+3, a+3))
		}},
		// hasFollowedNoEntry
		{"only long values are left, without a WAL or an index", func(s *ruin) {
			s.withoutRecords(func() { s.put(unreadable) })
			s.do(longPutOf("/long", "true"))
			db := s.tables().justKeys(s.test, unreadable, "/long").blanked("meta")
			o := judge{t: s.test}.run(rescue.Options{}, withoutWAL(s.test, s.directory(s.ruined(db))))
			salvaged{o, s.stage}.require(o.hasLost(s.revisionOf(unreadable)), "it does not report the lost revision")
		}},
		// hasMajority in listLostRevisions, and a hole without a WAL
		{"the WAL is lost, or those of the other members are", func(s *ruin) {
			s.salvageOf(s.tables().ofThree()).reportsLost(after(s.now().revision))
			s.withoutRecords(func() { s.put(unreadable) })
			s.anchor()
			s.hole = 0
			lost := s.revisionOf(unreadable)
			s.salvageFrom(withoutWAL(s.test, s.directory(s.ruined(s.tables())))).reportsLost(between(lost, lost), after(s.now().revision))
		}},
		// isUnrequested in listLostRevisions
		{"the WAL has lost its end, and its entries could have made the revision of a later record", func(s *ruin) {
			s.withoutRecords(func() {
				s.putIf(failsUnseen(), "/blur")
				s.put("/a")
			})
			db, dir := s.tables(), s.directory(nil)
			s.put("/b")
			s.salvageFrom(withRuinedDatabase(s.test, dir, s.ruined(db, s.tables().justKeys(s.test, "/b")))).reportsLost(after(s.now().revision))
		}},
		// the index of the database in hasLostItsEnd
		{"the WAL has lost its end, and only a deletion is left of it", func(s *ruin) {
			s.withoutRecords(func() {
				s.putIf(failsUnseen(), "/blur")
				s.putIf(failsUnseen(), "/blur")
				s.put("/a")
			})
			dir := s.directory(nil)
			s.withoutRecords(func() { s.put(unreadable) })
			s.remove("/first")
			r := s.salvageFrom(withRuinedDatabase(s.test, dir, s.ruined(s.tables())))
			r.require(r.hasLost(s.revisionOf(unreadable)), "it does not report the lost revision")
		}},
		// the steps in plan; listUnapplied
		{"one member of three is left, and its last put is not committed", func(s *ruin) {
			db := s.tables().ofThree()
			s.put("/a")
			applied := s.tables().ofThree()
			uncommitted := func(file []byte) salvaged { return s.salvageFrom(withoutLastCommit(s.test, s.directory(file))) }
			r := uncommitted(s.ruined(db)).doubts("/a")
			r.require(r.keys["/a"] == nil, "it has a write that a new leader may have overwritten")
			uncommitted(s.ruined(db, applied.justKeys(s.test, "/a"))).knows("/a")
			s.lostKeys = []string{"/a"}
			uncommitted(s.ruined(applied)).knows("/a")
		}},
		{"the same with a revocation", func(s *ruin) {
			lease := s.grant()
			s.do(s.putOf("/a", clientv3.WithLease(lease)))
			db := s.tables().ofThree()
			s.revoke(lease)
			s.salvageFrom(withoutLastCommit(s.test, s.directory(s.ruined(db)))).doubts("/a")
		}},
		// the start in newSalvage
		{"the database is lost, and an entry after the backup", func(s *ruin) {
			s.purge()
			backup := s.backup(s.tables())
			s.put("/b")
			s.update("/b")
			s.withoutEntries(s.idle)
			s.put("/c")
			s.salvageFrom(s.directory(nil), backup).knows("/b", "/c")
		}},
		// the restored backup in stateOf and in precedesEntry
		{"a restored member has lost its database and an entry", func(s *ruin) {
			s.put("/a", "/b", "/c")
			kept := s.tables()
			s.restore(kept)
			s.put("/first")
			s.update("/a", "/b", "/c", "/a", "/b", "/c")
			s.withoutEntries(s.idle)
			s.anchor()
			r := s.salvageFrom(s.directory(nil), s.backup(kept)).guesses("/first").numbers("/first")
			r.require(slices.Equal(r.LostEntries, []rescue.Range{{First: s.lost[0], Last: s.lost[0]}}), "it reports other lost entries")
		}},
		// applySettings
		{"authentication was turned on after the database", func(s *ruin) {
			s.addUser("root")
			db := s.tables()
			s.enableAuth()
			r := s.salvageOf(db)
			r.require(r.hasAuth, "authentication is off")
			s.withoutEntries(func() { must(s.root[0].AuthDisable(s.t.Context()))(s.test) })
			r = s.salvage()
			r.require(!r.hasAuth, "an entry before the database has turned authentication on again")
		}},
		// the order of the files in newSalvage and in readBuckets
		{"a backup is newer than the database, and has another lease", func(s *ruin) {
			db := s.tables()
			s.withoutEntries(func() { s.grant() })
			backup := s.backup(s.tables())
			s.withoutEntries(s.idle)
			s.anchor()
			s.salvageFrom(s.directory(s.ruined(db)), backup).hasTrueLeases()
		}},
		// what is left of a bucket in readBuckets
		{"one of two old leases cannot be decoded", func(s *ruin) {
			intact, garbled := s.grant(), s.grant()
			s.age()
			r := s.salvageOf(s.tables().withGarbledLease(garbled))
			r.require(slices.Equal(r.leases, []clientv3.LeaseID{intact}), "it has other leases than the intact one")
		}},
		// readBuckets; the members in plan
		{"small buckets are lost, and an older backup has them", func(s *ruin) {
			s.grant()
			old := s.tables()
			s.withoutRecords(func() { s.put("/a") })
			s.withoutEntries(s.idle)
			s.anchor()
			db := s.tables().blanked("members")
			for _, name := range []string{"lease", "auth"} {
				delete(db, name)
			}
			s.salvageOf(db).says("AUTHENTICATION IS OFF")
			r := s.salvageFrom(s.directory(s.ruined(db)), s.backup(old)).hasTrueLeases()
			r.require(len(r.Members) == 1, "it has lost its member")
			r.says("users and roles may be missing or outdated")
		}},
	})
}
