package rescue_test

import (
	"bytes"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// These accidents continue rules_test.go for steps 3 and 4.

func TestRulesOfReplayedKeys(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the hole before a window in hasHoleBefore
		{"a stale leaf lacks a write whose entry is lost, and the last entries are no writes", func(s *stage) {
			s.put(unreadable)
			s.loseEntry()
			s.askForAlarms(1)
			db := s.tables().without(s.test, unreadable)
			s.update("/a", "/a")
			s.rescues(rescue.Partial, s.directory(s.file(db)))
		}},
		// the conflicts in applySteps
		{"an entry is lost, and later transactions have conflicts", func(s *stage) {
			s.put("/b")
			s.loseEntry()
			file := s.file(s.tables())
			s.put("/a")
			read := s.now().revision
			for range 3 {
				s.putIf(hasRevision("/a", read), "/a")
			}
			s.accepts(file)
		}},
		// needsConfirmation in applySteps
		{"an entry is lost, and a later transaction expects a revision that never existed", func(s *stage) {
			s.askForAlarms(1)
			s.loseEntry()
			backup := s.backup(s.tables())
			s.put("/a")
			confirmed := s.file(s.tables())
			s.putIf(hasRevision("/a", s.now().revision+100), "/a")
			s.accepts(confirmed)
			s.rescues(rescue.Complete, s.directory(nil), backup)
		}},

		// the deletions in checkKeys
		{"no damage: free pages have keys that the WAL deletes", func(s *stage) {
			s.put("/a", "/b", "/c")
			free := s.tables()
			s.do(clientv3.OpDelete("/c"))
			s.put("/d")
			s.compact()
			s.accepts(s.withFreePages(s.file(s.tables()), free))
		}},
		// the tombstone, the missing entry, the raft snapshot and the checksum in checkKeys
		{"a lost entry has deleted most keys", func(s *stage) {
			s.put("/a", "/b", "/gone/1", "/gone/2", "/gone/3", "/gone/4", "/gone/5", "/gone/6")
			written := s.tables()
			s.do(clientv3.OpDelete("/gone/", clientv3.WithPrefix()))
			s.loseEntry()
			deleted := s.tables()
			s.put("/c")
			s.compact()
			db := s.tables()
			s.accepts(s.withFreePages(s.file(db), deleted))
			s.accepts(s.withFreePages(s.file(db), written.without(s.test, "/gone/2", "/gone/3", "/gone/4", "/gone/5", "/gone/6")))
			file := s.withFreePages(s.file(db), written)
			s.rescues(rescue.Complete, withEditedWAL(s.test, s.directory(file), receivingSnapshotAt(s.lost[0])))
			s.rescues(rescue.Complete, s.directory(nil), fileWith(s.test, withRightSum(file)))
		}},
		// isReachedByWAL in knownSince
		{"an entry is lost, and most keys of an old backup were deleted before the WAL", func(s *stage) {
			s.put("/gone/1", "/gone/2", "/gone/3", "/gone/4")
			backup := s.backup(s.tables())
			s.do(clientv3.OpDelete("/gone/", clientv3.WithPrefix()))
			s.putOld()
			s.askForAlarms(1)
			s.loseEntry()
			s.put("/a")
			s.rescues(rescue.Complete, s.directory(s.file(s.tables())), backup)
		}},
		// the first anchor in knownSince
		{"no damage: a failed request repeats the value of a key that was deleted before the WAL", func(s *stage) {
			put := s.putOf("/a")
			s.do(put)
			free := s.tables()
			s.do(clientv3.OpDelete("/a"))
			s.putOld()
			s.do(when(exists("/a"), put))
			s.accepts(s.withFreePages(s.file(s.tables()), free))
		}},
		// the equal value in checkKeys; the loose record in contradicts
		{"no damage: a free page from before a restore has a repeated value at a later revision", func(s *stage) {
			s.put("/a", "/b")
			for range 2 {
				s.do(clientv3.OpPut("/master", "the same endpoints"))
			}
			s.put("/c")
			db := s.tables()
			s.accepts(s.withFreePages(s.file(db), db.withRecordAt(s.test, s.now().revision, 0, "/master", "the same endpoints")))
		}},
		// the reach and the equal value in checkAnchors
		{"free pages have later records than the outcome", func(s *stage) {
			s.put("/a")
			s.askForAlarms(2)
			s.put("/b")
			db := s.tables()
			repeated := db.withRecordAt(s.test, s.now().revision+1, 0, "/b", string(s.now().keys["/b"].Value))
			s.rescues(rescue.Earlier, s.directory(s.withFreePages(s.file(db), repeated)))
			s.put("/c")
			s.loseEntry()
			s.put("/d")
			s.rescues(rescue.Earlier, s.directory(s.withFreePages(s.file(db), s.tables())))
		}},
		// the restore in hasPagesOfOldCluster
		{"a quiet WAL has lost its end", func(s *stage) {
			s.putOld("/a")
			file, end := s.file(s.tables()), s.lastIndex()
			s.put("/b")
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(s.withFreePages(file, s.tables())), endingAt(end)))
		}},
	})
}

func TestRulesOfContradictions(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the revision of the compaction in checkRevisions
		{"a stale leaf lacks the put at the compacted revision", func(s *stage) {
			s.putOld("/old")
			s.putIf(exists("/first"), "/a")
			s.compact()
			for range 2 {
				s.do(clientv3.OpPut("/master", "the same endpoints"))
			}
			db := s.tables()
			s.salvages("/a", s.directory(s.withFreePages(s.file(db.without(s.test, "/a")), db)))
		}},
		// isForeign in checkRevisions
		{"no damage: a free page from before a restore has a larger transaction", func(s *stage) {
			s.put("/a", "/b")
			before := s.tables()
			s.put("/c")
			db := s.tables()
			second := db.withRecordAt(s.test, s.now().revision, 1, "/second", "x")
			s.accepts(s.withFreePages(s.file(db), second.foreign(s.test, "/c")))
			s.accepts(s.withFreePages(s.file(before), second.without(s.test, "/c")))
		}},
		// the deletion in isRequested
		{"a hidden key makes the deletion in a transaction fail", func(s *stage) {
			s.putOld(unreadable)
			db := s.tables().without(s.test, unreadable)
			s.do(clientv3.OpTxn(nil, []clientv3.Op{s.putOf("/a"), when(exists(unreadable), clientv3.OpDelete("/first"))}, nil))
			s.salvages("/first", s.directory(s.withFreePages(s.file(db), s.tables().without(s.test, unreadable))))
		}},
		// the refuted files in compareWithRecords
		{"a refuted member has carried out a request that has failed, and a backup is at hand", func(s *stage) {
			s.put("/c")
			backup := s.backup(s.tables())
			s.do(when(exists("/missing"), clientv3.OpPut("/a", "x")))
			s.put("/b")
			s.rescues(rescue.Complete, s.directory(s.file(s.tables().withRecordAt(s.test, s.now().revision, 0, "/a", "x"))), backup)
		}},
		// the checksum in contradicts
		{"a confirmed tree has a page of another cluster, and a backup before a lost entry has the right one", func(s *stage) {
			s.putOld("/old")
			s.put("/a")
			backup := s.backup(s.tables())
			s.askForAlarms(1)
			s.loseEntry()
			s.put("/b")
			s.rescues(rescue.Earlier, s.directory(s.file(s.tables().foreign(s.test, "/old"))), backup)
		}},
		// isOwnFromWAL in contradicts
		{"a second member has another value than the WAL", func(s *stage) {
			s.put("/a", "/b")
			db := s.tables().ofThree()
			s.rescues(rescue.Complete, s.directory(s.file(db)), s.directoryOf(1, s.file(db.torn(s.test, "/a"))))
		}},
		{"a second member has a page of another cluster where the WAL deletes a range", func(s *stage) {
			file := s.file(s.tables().ofThree())
			s.do(clientv3.OpDelete("/", clientv3.WithPrefix()))
			deletion := s.now().revision
			s.put("/a")
			damaged := s.tables().ofThree().withRecordAt(s.test, deletion, 0, "/foreign", "x").withGarbageIn("lease")
			delete(damaged["key"], string(revisionBytes(deletion, 0))+"t")
			s.rescues(rescue.Complete, s.directory(file), s.directoryOf(1, s.file(damaged)))
		}},
		// the summed base in contradicts
		{"a member has a page of another cluster, and a lost entry keeps the WAL from confirming a backup", func(s *stage) {
			s.put("/a")
			s.askForAlarms(1)
			s.loseEntry()
			db := s.tables()
			s.askForAlarms(1)
			s.rescues(rescue.Complete, s.directory(s.file(db.foreign(s.test, "/first"))), s.backup(db))
		}},
		// the records of two keys in contradicts
		{"a tree has a page of another cluster, and a damaged second member has the right one", func(s *stage) {
			s.putOld(unreadable)
			right := s.tables().ofThree()
			s.accepts(s.withFreePages(s.file(s.tables()), right.foreign(s.test, unreadable)))
			s.isUnproven(s.directory(s.file(right.foreign(s.test, unreadable))), s.directoryOf(1, s.file(right.withGarbageIn("lease"))))
			s.put("/a")
			right = s.tables().ofThree()
			s.rescues(rescue.Complete, s.directory(s.file(right)), s.directoryOf(1, s.file(right.foreign(s.test, unreadable).withGarbageIn("lease"))))
		}},
		// the copies of an old value in contradicts
		{"a free page has another old value, and a backup or a second member confirms the tree", func(s *stage) {
			s.put("/a", "/b")
			backup := s.backup(s.tables())
			s.putOld()
			db := s.tables()
			s.rescues(rescue.Complete, s.directory(s.withFreePages(s.file(db), db.torn(s.test, "/a"))), backup)
			file := s.file(db.ofThree())
			s.rescues(rescue.Complete, s.directory(s.withFreePages(file, db.torn(s.test, "/a"))), s.directoryOf(1, file))
		}},
		// the blanks in contradicts
		{"no damage: the second page of a free copy at the same offset was reused", func(s *stage) {
			s.do(clientv3.OpPut("/long", strings.Repeat("long", 2500)))
			s.purge()
			db := s.tables()
			file := s.withFreePages(s.file(db), db)
			copy(file[len(file)-2*pageSize:], bytes.Repeat([]byte("x\x00\x00\x00\x00\x00\x00\x00"), pageSize/8))
			s.accepts(file)
		}},

		// the users in isStale
		{"an unfinished commit has reused the page with the roles of the previous one", func(s *stage) {
			previous := s.tables()
			s.put("/a")
			last, end := s.tables(), s.lastIndex()
			s.idle()
			file := s.file(previous.with("auth", s.tables()).with("authRoles", s.tables()), last)
			s.isUnproven(withEditedWAL(s.test, s.directory(file), endingAt(end)))
		}},
		// isCompacting in isStale
		{"a compaction is running, and has reused a page of the previous commit", func(s *stage) {
			s.put(unreadable, "/a")
			before := s.tables()
			s.compact()
			s.purge()
			db := s.tables().withElement("meta", "finishedCompactRev", before["meta"]["finishedCompactRev"])
			s.rescues(rescue.Partial, s.directory(s.file(db.without(s.test, unreadable), db)))
		}},
		// the commits of one file in isStale; differingKeys
		{"one of two members lacks an old key", func(s *stage) {
			s.putOld("/a")
			s.put("/b", "/c")
			db := s.tables().ofThree()
			s.doubtsKey("/a", s.directory(s.file(db)), s.directoryOf(1, s.file(db.without(s.test, "/a"))))
		}},
		// the refuted files of choose
		{"a tree lacks an old key, and only a changed value refutes it", func(s *stage) {
			s.putOld(unreadable, "/a")
			s.put("/b", "/c")
			db := s.tables()
			s.salvages("/a", s.directory(s.withFreePages(s.file(db.torn(s.test, unreadable).without(s.test, "/a")), db)))
		}},
	})
}
