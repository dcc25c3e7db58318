package rescue_test

import (
	"bytes"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// Each accident in this file gets a wrong verdict or wrong keys without one rule of the rescue. The comment above it names
// that rule. The tests follow the steps of the package comment.

func TestRulesOfBelonging(t *testing.T) {
	t.Parallel()
	renew := clientv3.OpPut("/master", "the same endpoints")
	perform(t, reference.Path(t, reference.Etcd37), []rule{
		// checkTerm, and the term in tieToLog
		{"a database from before a rollback of the disk", func(s *stage) {
			s.put("/a")
			before := s.image()
			s.put("/undone")
			undone := s.tables()
			s.startWith(before)
			s.put("/b", "/c")
			s.refutes(s.file(undone))
			s.rescues(rescue.Complete, s.directory(s.file(s.tables())), s.backup(undone))
		}},
		// sharesMember
		{"a backup of another cluster whose index fits the WAL", func(s *stage) {
			other := s.tables().ofThree().foreign(s.test, "/first")
			for id := range s.tables()["members"] {
				delete(other["members"], id)
			}
			s.put("/first")
			s.salvages("/foreign", s.directory(nil), s.backup(other))
		}},
		// isReadByClients
		{"a lost database, and a backup from before the WAL", func(s *stage) {
			s.put("/a", "/b", "/c")
			old := s.backup(s.tables())
			s.idle()
			s.purge()
			s.update("/a", "/b", "/c")
			s.rescues(rescue.Earlier, s.directory(nil), old)
		}},
		// hasPutOfWAL, which ignores a value that has two revisions, or that two entries put
		{"an undone backup whose index fits the WAL", func(s *stage) {
			kept := s.tables()
			s.put("/undone")
			s.do(renew)
			undone := s.tables()
			s.restore(kept)
			s.do(renew)
			s.put("/first", "/a")
			db := s.tables()
			s.rescues(rescue.Complete, s.directory(s.file(db)), s.backup(undone.at(db)))
			s.do(renew)
			s.salvages("/undone", s.directory(nil), s.backup(undone.at(s.tables())))
		}},
		// tieByRecords for a file that is newer than the WAL; the tie unchecked; compareRecords; wasRestored without evidence
		{"an undone backup whose index is outside the WAL", func(s *stage) {
			s.putOld(unreadable)
			kept := s.tables()
			s.put("/a", unreadable+"/undone", "/b")
			undone := s.tables()
			s.restore(kept)
			early := s.tables()
			s.put("/first", "/last")
			s.salvages(unreadable+"/undone", s.directory(nil), s.backup(undone))
			s.purge()
			s.put("/a")
			s.purge()
			s.rescues(rescue.Complete, s.directory(s.file(s.tables())), s.backup(undone.at(early)))
			s.put("/first", "/last", "/a", "/b")
			s.rescues(rescue.Partial, s.directory(nil), s.backup(undone.at(early)))
		}},
		// isUndoneIn; lacksRecordOf in wasRestored; the revision of a restore in applySteps
		{"backups from before a restore with a bump", func(s *stage) {
			s.put("/kept", unreadable+"/0", "/deleted")
			older := s.tables()
			for _, name := range []string{"/1", "/2", "/3", "/4"} { // so /deleted is in the leaf that gets lost
				s.put(unreadable + name)
			}
			s.do(clientv3.OpDelete("/deleted"))
			s.putOld("/later")
			kept := s.tables()
			s.put("/undone")
			higher := s.tables()
			s.do(clientv3.OpDelete("/kept"))
			s.putOld()
			undone := s.tables()
			s.restore(kept, bump...)
			early := s.tables()
			s.put("/a")
			db := s.tables()
			s.rescues(rescue.Earlier, withoutWAL(s.test, s.directory(s.file(db))), s.backup(higher))
			damaged := s.directory(s.withLostLeaf(db))
			s.salvages("/kept", damaged, s.backup(undone.at(early)))
			s.salvages("/kept", damaged, s.backup(undone))
			s.salvages(unreadable+"/0", damaged, s.backup(older))
			s.rescues(rescue.Complete, s.directory(s.file(db)), s.backup(older))
			s.salvages(unreadable+"/1", damaged, s.backup(kept))
		}},
		// wasRestored, with revisionsAtRestore and compareRecords
		{"a damaged restored member, and the restored or the undone backup", func(s *stage) {
			s.putFiller()
			s.put("/a", "/b", "/c", "/d")
			kept := s.tables()
			s.put("/a", "/undone")
			undone := s.backup(s.tables())
			s.restore(kept)
			s.update("/a")
			s.salvages("/undone", s.directory(s.withLostLeaf(s.tables())), undone)
			s.update("/b", "/c", "/d", "/d", "/c", "/b")
			s.put("/e")
			s.rescues(rescue.Complete, s.directory(nil), s.backup(kept))
		}},
		// the loose record in compareRecords
		{"only free pages have the writes since a restore, and the undone backup is added", func(s *stage) {
			kept := s.tables()
			s.put("/undone")
			undone := s.backup(s.tables())
			s.restore(kept)
			s.put("/a", "/b")
			db := s.tables()
			s.salvages("/undone", s.directory(s.withFreePages(s.file(db.without(s.test, "/a", "/b")), db)), undone)
		}},
		// mayDeleteUnnamed
		{"the restored backup has keys that a range and a lease have deleted, and that were created again", func(s *stage) {
			lease := s.grant()
			s.do(s.putOf("/leased", clientv3.WithLease(lease)))
			s.put("/range/a", "/a", "/b", "/c")
			kept := s.tables()
			s.restore(kept)
			s.revoke(lease)
			s.do(clientv3.OpDelete("/range/", clientv3.WithPrefix()))
			for range 2 {
				s.update("/leased", "/range/a", "/a", "/b", "/c")
			}
			s.rescues(rescue.Complete, s.directory(nil), s.backup(kept))
		}},
		// revisionsAtRestore
		{"a lost database, and an undone backup that differs in one key that clients have read", func(s *stage) {
			s.put("/a", "/b", "/c", "/d")
			kept := s.tables()
			s.put("/d", "/undone")
			undone := s.backup(s.tables())
			s.restore(kept)
			s.put("/first", "/first")
			s.update("/a", "/b", "/c", "/d", "/a", "/b", "/c", "/d")
			s.salvages("/undone", s.directory(nil), undone)
		}},
		// examineTrees after a restore; hasPagesOfOldCluster; the record from before a restore in trackAfter
		{"the restored backup had free pages with later writes", func(s *stage) {
			s.putFiller()
			s.putOld("/a", "/b", "/c")
			kept := s.tables()
			s.put("/c", "/undone")
			later := s.tables()
			s.rescues(rescue.Complete, s.restore(kept).write(s.test, s.test.TempDir()))
			s.accepts(s.withFreePages(s.file(s.tables()), later))
			s.put("/d")
			s.accepts(s.withFreePages(s.file(s.tables()), later))
			s.putOld("/d", "/d")
			s.salvages("/c", s.directory(s.withFreePages(s.withLostLeaf(s.tables()), later)))
		}},
	})
}

// checkRestoredKeys. etcd 3.7 refuses to start then.
func TestLongRuleOfARestoredMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	perform(t, reference.Path(t, reference.Etcd35), []rule{
		{"snap was deleted after a restore, and etcd has started", func(s *stage) {
			s.restore(s.tables())
			s.put("/a")
			s.accepts(s.file(s.tables()))
			s.startWith(s.image().without(s.test, "snap/*"))
			s.refutes(s.file(s.tables()))
		}},
	})
}

// staleLeafLacks is an accident in which the last leaf lacks a request.
func staleLeafLacks(request func(*stage)) func(*stage) {
	return func(s *stage) {
		before := s.tables()
		request(s)
		s.refutes(s.file(s.tables().with("key", before)))
	}
}

// updateOften writes enough anchors for checkRecentPuts.
func (s *stage) updateOften() { s.update("/a", "/a", "/a", "/a", "/a") }

func TestRulesOfBases(t *testing.T) {
	t.Parallel()
	perform(t, reference.Path(t, reference.Etcd37), []rule{
		// examine
		{"etcd has created an empty database", func(s *stage) {
			empty := s.tables()
			for _, elements := range empty {
				clear(elements)
			}
			s.refutes(s.file(empty))
		}},

		// checkRecentPuts
		{"a value is torn, and etcd has started since", func(s *stage) {
			s.updateOften()
			s.startWith(s.image())
			s.refutes(s.file(s.tables().torn(s.test, "/a")))
		}},
		{"a page of another cluster is between recent writes", func(s *stage) {
			s.updateOften()
			s.putIf(exists("/a"), "/b")
			s.put("/c")
			s.refutes(s.file(s.tables().foreign(s.test, "/b")))
		}},
		{"a page of another cluster is the last leaf", func(s *stage) {
			s.updateOften()
			s.putIf(exists("/a"), "/b")
			s.refutes(s.file(s.tables().foreign(s.test, "/b")))
		}},
		{"no damage: the database was once ahead of its WAL", func(s *stage) {
			s.updateOften()
			backup, before := s.backup(s.tables()), s.image()
			s.put("/ahead")
			s.startWith(before.withFile(database, s.file(s.tables())))
			s.accepts(s.file(s.tables()))
			s.rescues(rescue.Complete, s.directory(s.file(s.tables())), backup) // compareSupport: the backup leads to too few revisions
			s.put("/b")
			s.accepts(s.file(s.tables()))
		}},
		{"no damage: failed creations repeat old values", func(s *stage) {
			s.putOld("/a", "/b", "/c")
			for range 4 {
				s.idle()
			}
			for _, key := range []string{"/a", "/b", "/c"} {
				s.do(when(hasRevision(key, 0), clientv3.OpPut(key, string(s.now().keys[key].Value))))
			}
			for range 4 {
				s.idle()
			}
			s.accepts(s.file(s.tables()))
		}},

		// checkCertainWrites
		{"a stale leaf lacks a new key", staleLeafLacks(func(s *stage) { s.update("/a") })},
		{"a stale leaf lacks a put", staleLeafLacks(func(s *stage) { s.put("/first") })},
		{"a stale leaf lacks an update", staleLeafLacks(func(s *stage) { s.update("/first") })},
		{"a stale leaf lacks a deletion", staleLeafLacks(func(s *stage) { s.do(clientv3.OpDelete("/first")) })},
		{"no damage: a put names a lease that does not exist", func(s *stage) {
			if _, err := s.root[0].Do(s.t.Context(), s.putOf("/a", clientv3.WithLease(1))); err == nil {
				s.test.Fatal("etcd accepts the put")
			}
			s.idle()
			s.accepts(s.file(s.tables()))
		}},
		{"no damage: a creation has failed, and the old key has expired since", func(s *stage) {
			lease := s.grant()
			s.do(s.putOf("/a", clientv3.WithLease(lease)))
			s.purge()
			s.putIf(hasRevision("/a", 0), "/a")
			s.revoke(lease)
			s.put("/b")
			s.compact()
			s.accepts(s.file(s.tables()))
		}},

		// checkLeases
		{"a stale page lacks a lease that the WAL grants", func(s *stage) {
			before := s.tables()
			s.grant()
			s.refutes(s.file(s.tables().with("lease", before)))
		}},
		{"a stale page lacks the older lease of a key", func(s *stage) {
			before := s.tables()
			s.do(s.putOf("/a", clientv3.WithLease(s.grant())))
			s.purge()
			s.refutes(s.file(s.tables().with("lease", before)))
		}},

		// checkReads
		{"a stale branch hides most keys that clients have read", func(s *stage) {
			s.putOld("/a", "/b", "/c")
			db := s.tables()
			s.update("/a", "/b", "/c")
			s.refutes(s.file(db.without(s.test, "/a", "/b", "/c")))
		}},
		{"a stale root hides the oldest keys that clients have read", func(s *stage) {
			s.putOld("/a", "/b", "/c", "/d", "/e")
			db := s.tables()
			s.update("/first", "/a", "/b", "/c", "/d", "/e")
			s.refutes(s.file(db.without(s.test, "/first", "/a", "/b")))
		}},
		{"no damage: a client has missed a deletion", func(s *stage) {
			s.put("/a")
			read := s.now().revision
			s.do(clientv3.OpDelete("/a"))
			s.putOld()
			s.putIf(hasRevision("/a", read), "/a")
			s.accepts(s.file(s.tables()))
		}},

		// checkEnd
		{"an older part of a quiet tree has replaced its root", func(s *stage) {
			s.putOld("/a")
			db := s.tables()
			s.refutes(s.withFreePages(s.file(db.without(s.test, "/a", "/last")), db))
		}},
		{"no damage: a compaction has removed the last deletion, as before etcd 3.5.16", func(s *stage) {
			s.put("/a")
			written := s.tables()
			s.do(clientv3.OpDelete("/a"))
			deleted := s.tables()
			s.compact()
			s.accepts(s.withFreePages(s.file(s.tables().without(s.test, "/a")), written))
			s.purge()
			s.accepts(s.withFreePages(s.file(s.tables().without(s.test, "/a")), deleted))
		}},

		// inOrder
		{"an unfinished commit has reused a page of the previous one", func(s *stage) {
			previous := s.tables()
			s.put("/a")
			last := s.tables()
			s.put("/b")
			s.rescues(rescue.Complete, s.directory(s.file(previous.with("key", s.tables()), last)))
		}},
		{"the same, and the WAL seems to confirm that page, because its value is repeated", func(s *stage) {
			renew := clientv3.OpPut("/master", "the same endpoints")
			s.do(renew)
			previous := s.tables()
			s.do(renew)
			last := s.tables()
			s.do(renew)
			s.rescues(rescue.Partial, s.directory(s.file(previous.with("key", s.tables()), last)))
		}},
		{"the last commit has a leaf from before the previous one", func(s *stage) {
			s.put("/a")
			stale := s.tables()
			s.putIf(exists("/a"), "/b")
			previous := s.tables()
			s.grant()
			file := s.file(previous, s.tables().with("key", stale))
			s.rescues(rescue.Complete, s.directory(file))
			s.rescues(rescue.Partial, withoutWAL(s.test, s.directory(file)))
		}},
	})
}

func TestRulesOfOutcomes(t *testing.T) {
	t.Parallel()
	perform(t, reference.Path(t, reference.Etcd37), []rule{
		// probe
		{"a stale leaf lacks a write with a condition on another key", func(s *stage) {
			s.put("/a")
			s.putIf(exists("/a"), "/b")
			s.rescues(rescue.Partial, s.directory(s.file(s.tables().without(s.test, "/b"))))
		}},
		// applySteps
		{"a stale leaf lacks a write whose entry is lost", func(s *stage) {
			s.put(unreadable)
			s.loseEntry()
			db := s.tables().without(s.test, unreadable)
			s.update("/a", "/a")
			s.rescues(rescue.Partial, s.directory(s.file(db)))
		}},

		// checkKeys
		{"a stale leaf lacks a key at a compacted revision", func(s *stage) {
			s.put("/a", "/b")
			s.putIf(exists("/a"), "/c")
			s.put("/d")
			s.compact()
			db := s.tables()
			s.salvages("/c", s.directory(s.withFreePages(s.file(db.without(s.test, "/c")), db)))
		}},
		{"a stale leaf has an outdated key at a compacted revision", func(s *stage) {
			s.put("/a", "/b")
			stale := s.tables()
			s.putIf(exists("/a"), "/first")
			s.put("/d")
			s.compact()
			db := s.tables()
			s.salvages("/first", s.directory(s.withFreePages(s.file(db.withRecordsOf(s.test, "/first", stale)), db)))
		}},
		{"a stale root hides most keys, and an entry is lost", func(s *stage) {
			s.put("/a", "/b", "/c", "/d")
			backup := s.backup(s.tables())
			s.idle()
			s.loseEntry()
			s.put("/e")
			s.compact()
			db := s.tables()
			file := s.file(db.without(s.test, "/a", "/b", "/c", "/d"))
			s.rescues(rescue.Partial, s.directory(s.withFreePages(file, db)))
			s.first = s.lost[0] - 1 // of the writes, only the backup knows
			s.rescues(rescue.Earlier, s.directory(file), backup)
		}},

		// checkRevisions
		{"a hidden key makes a transaction fail, and later revisions shift", func(s *stage) {
			s.putOld(unreadable)
			db := s.tables().without(s.test, unreadable)
			s.putIf(exists(unreadable), "/a")
			s.put("/b")
			s.salvages("/a", s.directory(s.withFreePages(s.file(db), s.tables().without(s.test, unreadable))))
		}},
		{"a hidden key makes a part of a transaction fail", func(s *stage) {
			s.putOld(unreadable)
			db := s.tables().without(s.test, unreadable)
			s.do(clientv3.OpTxn(nil, []clientv3.Op{s.putOf("/a"), when(exists(unreadable), s.putOf("/b"))}, nil))
			s.salvages("/b", s.directory(s.withFreePages(s.file(db), s.tables().without(s.test, unreadable))))
		}},
		{"an old value has changed, and a free page has the right one", func(s *stage) {
			s.putOld("/a")
			db := s.tables()
			s.rescues(rescue.Partial, s.directory(s.withFreePages(s.file(db.torn(s.test, "/a")), db)))
		}},
		// checkAnchors
		{"a hidden key makes the last transaction fail", func(s *stage) {
			s.putOld("/a")
			db := s.tables().without(s.test, "/a")
			s.update("/a")
			s.salvages("/a", s.directory(s.withFreePages(s.file(db), s.tables())))
		}},
		// markTorn
		{"no damage: the second page of a free leaf was reused", func(s *stage) {
			s.put("/a")
			s.do(clientv3.OpPut("/long", strings.Repeat("long", 2500)))
			s.purge()
			db := s.tables()
			file := s.withFreePages(s.file(db), db.without(s.test, "/a")) // the value is at another offset there
			copy(file[len(file)-2*pageSize:], bytes.Repeat([]byte("x"), pageSize))
			s.accepts(file)
		}},

		// isStale
		{"the last commit lacks an old key of the previous one", func(s *stage) {
			s.putOld("/a")
			previous := s.tables()
			s.put("/b")
			s.rescues(rescue.Complete, s.directory(s.file(previous, s.tables().without(s.test, "/a"))))
		}},
		{"the previous commit has a leaf of the last one", func(s *stage) {
			previous := s.tables()
			s.put("/a")
			last := s.tables()
			s.rescues(rescue.Partial, s.directory(s.file(previous.with("key", last), last)))
		}},
		// compareSupport, witnesses, and the doubt of elect
		{"a member lacks an old lease that other sources have", func(s *stage) {
			before := s.tables()
			s.grant()
			s.purge()
			s.put("/a")
			db := s.tables().ofThree()
			intact, damaged := s.file(db), s.file(db.with("lease", before))
			first, second := s.directory(damaged), s.directoryOf(1, intact)
			s.rescues(rescue.Complete, first, s.directoryOf(1, damaged), s.backup(db))
			s.rescues(rescue.Complete, first, second, s.directoryOf(2, intact))
			s.rescues(rescue.Partial, first, s.directory(damaged), second)
			s.rescues(rescue.Partial, s.directory(intact), s.directoryOf(1, damaged))
		}},
		// divergence
		{"members have diverged", func(s *stage) {
			s.putOld("/hidden")
			damaged := s.tables().without(s.test, "/hidden")
			s.putIf(hasRevision("/hidden", 0), "/a")
			s.putIf(exists("/hidden"), "/b")
			s.put("/c")
			truth := s.tables().ofThree()
			wrong := s.file(s.misapply(damaged).ofThree())
			right := s.file(truth)
			s.rescues(rescue.Partial, s.directory(wrong), s.directoryOf(1, right))
			s.salvages("/a", s.directory(wrong), s.directoryOf(1, right), s.directoryOf(2, right))
		}},
	})
}

func TestRulesOfPartialResults(t *testing.T) {
	t.Parallel()
	perform(t, reference.Path(t, reference.Etcd37), []rule{
		// repair
		{"a long value is torn, and the WAL has it", func(s *stage) {
			s.put("/a")
			s.do(clientv3.OpPut("/long", strings.Repeat("long", 2000)))
			s.put("/b")
			s.salvages("/long", s.directory(s.file(s.tables().torn(s.test, "/long"))))
		}},
		// hidesKeys
		{"a stale leaf hides a key, and another leaf is lost", func(s *stage) {
			s.putFiller()
			s.purge()
			s.put("/a", "/b", "/c", "/d")
			s.compact()
			db := s.tables()
			s.salvages("/c", s.directory(s.withFreePages(s.withLostLeaf(db.without(s.test, "/c")), db)))
		}},
		// the beginning of a tree in readPages
		{"a stale root hides the oldest keys, and a leaf is lost", func(s *stage) {
			s.put("/a", "/b", "/c", "/d")
			s.putFiller()
			s.putOld()
			db := s.tables()
			s.salvages("/first", s.directory(s.withFreePages(s.withLostLeaf(db.without(s.test, "/first", "/a")), db)))
		}},
		// isTooLow
		{"etcd has started with hidden keys, and has created one again at too low a revision", func(s *stage) {
			s.putOld("/a", "/b", "/c", "/hidden")
			damaged := s.tables().without(s.test, "/a", "/b", "/c", "/hidden")
			s.update("/a", "/b", "/c", "/d", "/d")
			s.putIf(hasRevision("/hidden", 0), "/hidden")
			s.salvages("/d", s.directory(s.file(s.misapply(damaged))))
		}},
		// isOutlier in misplacement; hasRequestOf
		{"etcd has applied entries again behind newer records, whose entries are lost", func(s *stage) {
			lease := s.grant()
			s.do(clientv3.OpPut("/master", "the same endpoints"))
			s.do(clientv3.OpPut("/master", "the same endpoints"))
			s.put("/a", "/b", "/c", "/d")
			early := s.tables()
			s.put("/again")
			short := s.image()
			s.put(unreadable+"/1", unreadable+"/2", unreadable+"/3", "/newer")
			s.do(clientv3.OpPut("/master", "the same endpoints", clientv3.WithLease(lease)))
			damaged := s.tables().without(s.test, "/b").at(early)
			s.put("/free")
			free := s.tables()
			s.startWith(short)
			dir := s.directory(s.withFreePages(s.file(s.misapply(damaged)), free))
			s.salvages("/free", dir)
			s.salvages("/master", dir)
		}},
		// mayHaveRequested
		{"the last true record before a replay repeats a value, and its entry is lost", func(s *stage) {
			s.do(clientv3.OpPut("/master", "the same endpoints", clientv3.WithLease(s.grant())))
			s.do(clientv3.OpPut("/master", "the same endpoints", clientv3.WithLease(s.grant())))
			lease := s.grant()
			s.put("/a", "/b", "/c", "/d")
			early := s.tables()
			s.put("/again", "/last")
			short := s.image()
			s.do(clientv3.OpPut("/master", "the same endpoints", clientv3.WithLease(lease)))
			damaged := s.tables().without(s.test, "/b").at(early)
			s.startWith(short)
			s.salvages("/master", s.directory(s.file(s.misapply(damaged))))
		}},
		// followsLooseOutlier in misplacement
		{"etcd has created a hidden key again, and a free page has the true record of that revision", func(s *stage) {
			s.putOld("/hidden", "/old")
			s.put("/a", "/b", "/c")
			damaged := s.tables().without(s.test, "/hidden", "/old", "/b")
			s.putIf(hasRevision("/hidden", 0), "/hidden")
			s.putIf(hasRevision("/old", 0), "/old")
			s.putIf(exists("/b"), "/d")
			free := s.tables()
			s.salvages("/hidden", s.directory(s.withFreePages(s.file(s.misapply(damaged)), free)))
		}},
		// the beginning of a replay in replayedSince
		{"etcd has created a hidden key again, and only a later record is misplaced", func(s *stage) {
			s.putOld("/a", "/b", "/c", "/hidden")
			s.putIf(holdsUnseen(), "/true")
			s.update("/read", "/read")
			free := s.tables()
			s.putIf(hasRevision("/hidden", 0), "/hidden")
			s.update("/a", "/b", "/c", "/d", "/d", "/e")
			dir := s.directory(s.withFreePages(s.file(s.misapply(free.without(s.test, "/a", "/b", "/c", "/hidden"))), free))
			s.salvages("/hidden", dir)
			s.salvages("/true", dir)
		}},
		// isDisproved
		{"a leaf of another cluster has our keys at compacted revisions", func(s *stage) {
			s.putOld("/kept", "/alive")
			s.put("/a", "/b", "/c", "/gone")
			s.do(clientv3.OpDelete("/gone"))
			foreign := s.tables().renamed(s.test, "/gone", "/alive").renamed(s.test, "/c", "/kept")
			s.put("/c", "/d")
			s.compact()
			dir := s.directory(s.withFreePages(s.file(s.tables().without(s.test, "/b")), foreign))
			s.salvages("/kept", dir)
			s.salvages("/alive", dir)
		}},
		// the revision of a later record in listLostRevisions
		{"the WAL has lost its end, and only a long value is left of it", func(s *stage) {
			s.putFiller()
			s.put("/a", "/b")
			db, short := s.tables(), s.image()
			s.put(unreadable + "/lost")
			lost := s.now().revision
			s.do(clientv3.OpPut("/long", strings.Repeat("long", 2000)))
			free := s.tables().without(s.test, unreadable+"/lost")
			s.startWith(short)
			if o := s.rescues(rescue.Partial, s.directory(s.withFreePages(s.withLostLeaf(db), free.without(s.test, unreadable+"/1")))); !o.hasLost(lost) {
				s.test.Errorf("revision %d is not reported as lost: %s", lost, o)
			}
		}},
		// firstDisputedEntry
		{"etcd has applied entries twice, and a put has a higher revision than the later deletion", func(s *stage) {
			s.putOld(unreadable)
			damaged := s.tables().without(s.test, unreadable)
			s.putIf(exists(unreadable), "/a")
			s.putIf(exists(unreadable), "/b")
			s.put("/c")
			free := s.tables().without(s.test, unreadable, "/a", "/b")
			s.do(clientv3.OpDelete("/c"))
			s.put("/d", "/e", "/f", "/g")
			s.rescues(rescue.Partial, s.directory(s.withFreePages(s.file(s.misapply(damaged)), free)))
		}},
		// the misapplied creation in trackAfter
		{"etcd has started with hidden keys, and has created them again", func(s *stage) {
			s.putOld("/a", "/b", "/c", "/old")
			s.put("/recent", "/d")
			s.compact()
			free := s.tables()
			s.putIf(hasRevision("/old", 0), "/old")
			s.putIf(hasRevision("/recent", 0), "/recent")
			s.update("/a", "/b", "/c")
			db := s.misapply(free.without(s.test, "/a", "/b", "/c", "/old", "/recent"))
			s.salvages("/recent", s.directory(s.withFreePages(s.file(db), free)))
		}},
	})
}
