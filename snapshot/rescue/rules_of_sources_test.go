package rescue_test

import (
	"bytes"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// These accidents continue rules_test.go for step 1, and for the end of the history.

func TestRulesOfJoinedMembers(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the conflict in nextToJoin, and relate, which then leaves out the database too; the side that linksByDatabase tests
		{"a directory from before a rollback of the disk", func(s *stage) {
			common, before := s.file(s.tables().ofThree()), s.image()
			s.put("/undone")
			s.askForAlarms(1)
			lagging, undone := s.directoryOf(1, common), s.directoryOf(1, s.file(s.tables().ofThree()))
			s.startWith(before)
			s.put("/a", "/a")
			if o := s.usesOnlyFirst(s.directory(common), lagging); o.Result != rescue.Earlier {
				s.test.Errorf("the WAL of another history counts for the majority: %s", o)
			}
			s.compact()
			s.purge()
			s.usesOnlyFirst(undone, s.directory(s.file(s.tables().ofThree())))
		}},
		// the common request in nextToJoin
		{"two members have lost their databases", func(s *stage) {
			s.put("/a")
			s.rescues(rescue.Complete, s.directory(nil), s.directoryOf(1, nil), s.backup(s.tables().ofThree()))
		}},
		// linksByDatabase
		{"a member was down for so long that its WAL has nothing in common with the others", func(s *stage) {
			s.put("/a")
			outdated := s.directoryOf(1, s.file(s.tables().ofThree()))
			s.purge()
			s.put("/b")
			s.rescues(rescue.Complete, outdated, s.directory(s.file(s.tables().ofThree())))
		}},
		// linksByDatabase for members without anything; sharesMember if they know no member
		{"the first directory has only an empty database", func(s *stage) {
			db := s.tables()
			empty := withoutWAL(s.test, s.directory(s.file(db.withEmpty("key", "meta", "members"))))
			s.rescues(rescue.Complete, empty, s.directory(s.file(db)))
			s.usesAllOf(empty, s.backup(db))
		}},
		// the files of a member in relate
		{"the database of a member has none of the writes of its WAL", func(s *stage) {
			stale := s.tables()
			s.put("/a")
			s.salvages("/first", s.directory(s.file(stale.at(s.tables()))))
		}},
		// the order of the sources in relate
		{"the operator names the directories in another order", func(s *stage) {
			s.put("/a")
			file := s.file(s.tables().ofThree())
			first, second := s.directory(file), s.directoryOf(1, file)
			if a, b := s.rescues(rescue.Complete, first, second), s.rescues(rescue.Complete, second, first); a.From != b.From {
				s.test.Errorf("the base is %s or %s", a.From, b.From)
			}
		}},

		// mayApply
		{"one member of three has an entry that may not be committed", func(s *stage) {
			file := s.file(s.tables().ofThree())
			s.put("/committed", "/open")
			edit := committedUpTo(s.lastIndex() - 1)
			first := withEditedWAL(s.test, s.directory(file), edit)
			if o := s.rescuesExactly(rescue.Earlier, first); o.Revision != s.now().revision-1 {
				s.test.Errorf("want exactly the committed entries: %s", o)
			}
			s.rescues(rescue.Complete, first, withEditedWAL(s.test, s.directoryOf(1, file), edit))
		}},
		// isAlone; the hidden entries in knowsEnd
		{"the last entry of the only member is damaged", func(s *stage) {
			file, committed := s.file(s.tables()), s.lastIndex()
			s.put("/a", garbledKey)
			dir := withGarbledPut(s.test, withEditedWAL(s.test, s.directory(file), committedUpTo(committed)))
			if o := s.rescues(rescue.Earlier, dir); o.keys["/a"] == nil {
				s.test.Errorf("the intact entry was not applied: %s", o)
			}
			s.rescues(rescue.Complete, withGarbledPut(s.test, s.directory(s.file(s.tables()))))
		}},
		// the torn record in knowsEnd
		{"the last entry is incomplete, but the database contains it", func(s *stage) {
			s.put("/a", "/incomplete")
			s.rescues(rescue.Complete, withUnfinishedPut(s.test, s.directory(s.file(s.tables())), "/incomplete"))
		}},
		// the applied and the committed index in knowsEnd
		{"the WAL of the second member has lost its end", func(s *stage) {
			old := s.file(s.tables().ofThree())
			s.put(garbledKey, "/a")
			file, last := s.file(s.tables().ofThree()), s.lastIndex()
			first := s.directory(file)
			s.rescuesExactly(rescue.Earlier, first, withEditedWAL(s.test, s.directoryOf(1, file), endingAt(last-1)))
			s.rescuesExactly(rescue.Earlier, first, withGarbledPut(s.test, withEditedWAL(s.test, s.directoryOf(1, old), endingAt(last-1), committedUpTo(last))))
		}},
		// the term in knowsEnd
		{"the second member has seen a later election", func(s *stage) {
			file := s.file(s.tables().ofThree())
			s.put(garbledKey)
			first := s.directory(file)
			s.rescues(rescue.Complete, first, withEditedWAL(s.test, s.directoryOf(1, file), votingInNextTerm))
			s.rescuesExactly(rescue.Earlier, first, withGarbledPut(s.test, withEditedWAL(s.test, s.directoryOf(1, file), votingInNextTerm)))
		}},
		// hasLogOf
		{"a WAL has lost the ID of its member", func(s *stage) {
			s.put("/a")
			s.rescues(rescue.Complete, withEditedWAL(s.test, s.directory(s.file(s.tables())), withoutMemberID))
			s.rescuesExactly(rescue.Earlier, withEditedWAL(s.test, s.directory(s.file(s.tables().ofThree())), withoutMemberID))
		}},
		// both sets of voters in continuationOf
		{"the last entry changes the voters, and may not be committed", func(s *stage) {
			one, two := s.tables(), s.tables().ofThree()
			delete(two["members"], "2")
			committed := committedUpTo(s.lastIndex())
			s.rescuesExactly(rescue.Earlier, withEditedWAL(s.test, s.directory(s.file(one)), committed, proposing(raftpb.ConfChangeAddNode, 1)))
			s.rescuesExactly(rescue.Earlier, withEditedWAL(s.test, s.directory(s.file(two)), committed, proposing(raftpb.ConfChangeRemoveNode, 1)))
		}},
		// the index of the base and the committed index in showsOldCopies
		{"two directories are old copies, and the third one has lost the end of its WAL", func(s *stage) {
			s.put("/a")
			old, last := s.file(s.tables().ofThree()), s.lastIndex()
			first, second := s.directory(old), s.directoryOf(1, old)
			s.put("/b")
			newer := s.file(s.tables().ofThree())
			s.rescuesExactly(rescue.Earlier, first, second, withEditedWAL(s.test, s.directoryOf(2, newer), endingAt(last), committedUpTo(last)))
			s.put(garbledKey)
			s.rescuesExactly(rescue.Earlier, first, second, withGarbledPut(s.test, withEditedWAL(s.test, s.directoryOf(2, old), votingInNextTerm, committedUpTo(last+1))))
		}},
		// the term in showsOldCopies
		{"two directories are old copies, and a later leader has replaced their last entry", func(s *stage) {
			s.put("/a")
			file, committed := s.file(s.tables().ofThree()), s.lastIndex()
			s.askForAlarms(1)
			first, second := withEditedWAL(s.test, s.directory(file), committedUpTo(committed)), withEditedWAL(s.test, s.directoryOf(1, file), committedUpTo(committed))
			s.rescuesExactly(rescue.Earlier, first, second, s.backup(s.tables().ofThree().inNextTerm()))
		}},
		// lastKnownIndex
		{"two directories are old copies, and the third one knows of a later entry", func(s *stage) {
			s.put("/a")
			file, last := s.file(s.tables().ofThree()), s.lastIndex()
			first, second := s.directory(file), s.directoryOf(1, file)
			knowsCommit := withEditedWAL(s.test, s.directoryOf(2, file), committedUpTo(last+1))
			s.grant()
			s.rescues(rescue.Earlier, first, second, knowsCommit)
			s.rescues(rescue.Earlier, first, second, withEditedWAL(s.test, s.directoryOf(2, s.file(s.tables().ofThree().withGarbageIn("lease"))), endingAt(last)))
		}},
		// the last entry in lastKnownIndex; the consecutive entries in continuationOf
		{"an entry after the database is lost", func(s *stage) {
			file, committed := s.file(s.tables()), s.lastIndex()
			s.put("/a")
			s.loseEntry()
			s.put("/b")
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(file), committedUpTo(committed)))
		}},
	})
}

func TestRulesOfTies(t *testing.T) {
	t.Parallel()
	renew := clientv3.OpPut("/master", "the same endpoints")
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the committed entry in tieToLog and in checkTerm; the term in windowAt
		{"no damage: a later leader has replaced the last entry of the WAL", func(s *stage) {
			s.put("/a")
			before := s.tables()
			s.put("/replaced")
			db, edit := before.at(s.tables()).inNextTerm(), committedUpTo(s.lastIndex()-1)
			s.passesJudge(withEditedWAL(s.test, s.directory(s.file(db)), edit))
			s.usesAllOf(withEditedWAL(s.test, s.directory(nil), edit), s.backup(db))
		}},
		// termOf
		{"no damage: etcd 3.4 keeps the term of a restore", func(s *stage) {
			s.put("/a")
			db := s.tables().ofEtcd34()
			s.put("/b")
			s.accepts(s.file(db))
		}},
		// the later members in sharesMember
		{"a backup from before the member has joined", func(s *stage) {
			s.put("/a")
			s.usesAllOf(withEditedWAL(s.test, s.directoryOf(1, nil), proposing(raftpb.ConfChangeAddNode, 1)), s.backup(s.tables()))
		}},
		// sharesMember for a file without members
		{"a copy of the database has lost its members", func(s *stage) {
			s.put("/a")
			s.usesAllOf(s.directory(nil), fileWith(s.test, s.file(s.tables().withEmpty("members"))))
		}},
		// a newer file in tieByRecords; showsOldCopies
		{"the directory is an old copy, and a backup is newer", func(s *stage) {
			s.put("/a")
			dir := s.directory(nil)
			s.put("/b")
			backup := s.backup(s.tables())
			s.put("/c")
			s.rescues(rescue.Earlier, dir, backup)
		}},
		// isContinued in tieByRecords
		{"a lost database, and a backup from before the first put of the WAL", func(s *stage) {
			backup := s.backup(s.tables())
			s.put("/a")
			s.rescues(rescue.Complete, s.directory(nil), backup)
		}},
		// hasPutOfWAL if the entries up to the index repeat one value
		{"a lost database, and a backup of an idle API server", func(s *stage) {
			s.do(renew)
			s.do(renew)
			backup := s.backup(s.tables())
			s.put("/a")
			s.rescues(rescue.Complete, s.directory(nil), backup)
		}},
		// the equal records, the tie unchecked, and the last case in tieByRecords
		{"a backup that the WAL does not reach", func(s *stage) {
			old := s.tables()
			s.askForAlarms(1)
			s.purge()
			s.put("/a")
			s.usesAllOf(s.directory(s.file(s.tables())), s.backup(old))
			s.usesAllOf(s.directory(nil), s.backup(old))
			s.putOld("/first")
			s.usesOnlyFirst(s.directory(s.file(s.tables())), s.backup(old.foreign(s.test, "/first")))
			s.first = 0 // the WAL continues index 0, which only means that the index is lost
			s.usesOnlyFirst(s.directory(s.file(s.tables())), fileWith(s.test, s.file(old.foreign(s.test, "/first").withEmpty("meta"))))
		}},
		// lacksOldKeys
		{"the WAL is lost, and a backup of another cluster shares only a foreign leaf with the database", func(s *stage) {
			s.put("/a", "/b")
			own := s.tables()
			value := strings.Repeat("foreign", 200) // so that the keys get a leaf of their own
			other := own.withEmpty("key").withRecordAt(s.test, s.now().revision-1, 0, "/x", value).withRecordAt(s.test, s.now().revision, 0, "/y", value)
			s.update("/a", "/b")
			s.compact()
			dir := withoutWAL(s.test, s.directory(s.withFreePages(s.file(s.tables().justKeys(s.test, "/a", "/b")), other)))
			s.usesOnlyFirst(dir, s.backup(other))
			s.usesAllOf(withoutWAL(s.test, s.directory(s.file(s.tables()))), s.backup(own))
		}},
		// the exemptions of compareRecords
		{"an old backup beside a member with a foreign free page, or with a damaged value", func(s *stage) {
			long, short := strings.Repeat("long", 2000), strings.Repeat("short", 300)
			s.do(clientv3.OpPut("/short", short))
			s.put("/a", "/b")
			s.do(clientv3.OpPut("/long", long))
			db := s.tables()
			backup, zeroed := s.backup(db), s.file(db)
			clear(zeroed[(bytes.Index(zeroed, []byte(short))/sectorSize+1)*sectorSize:][:sectorSize])
			s.purge()
			for _, file := range [][]byte{s.withFreePages(s.file(db), db.foreign(s.test, "/a")), s.file(db.torn(s.test, "/long")), zeroed} {
				s.usesAllOf(s.directory(file), backup)
			}
		}},
		// the damaged member in isUndoneIn
		{"a member has lost its WAL, and has a stale index", func(s *stage) {
			early := s.tables()
			s.putFiller()
			backup := s.backup(s.tables())
			s.put("/a", "/b", "/c")
			db := s.tables().at(early)
			s.usesAllOf(withoutWAL(s.test, s.directory(s.file(db.without(s.test, "/b")))), backup)
			s.usesAllOf(withoutWAL(s.test, s.directory(s.withLostLeaf(db))), backup)
		}},
		// the first condition of isUndoneIn; the loose records in lacksRecordOf
		{"a member has lost its WAL, and another file lacks a record that it has", func(s *stage) {
			s.put("/a", "/a", "/b")
			uncompacted := s.tables()
			s.compact()
			compacted := s.tables()
			s.put("/c")
			db := s.tables()
			s.usesAllOf(withoutWAL(s.test, s.directory(s.file(uncompacted))), s.backup(db))
			s.usesAllOf(withoutWAL(s.test, s.directory(s.withFreePages(s.file(db), uncompacted))), s.backup(compacted))
			s.usesAllOf(withoutWAL(s.test, s.directory(s.file(db))), fileWith(s.test, s.file(compacted.without(s.test, "/a"))))
		}},
		// the two limits of isReadByClients; the doubt in rival.isSummed
		{"a lost database, and an undone backup that has a few keys at the same revisions", func(s *stage) {
			s.put("/a", "/b", "/c", "/d", "/e", "/f", "/g")
			undone := s.tables()
			for i, key := range []string{"/d", "/e", "/f", "/g"} {
				undone = undone.without(s.test, key).withRecordAt(s.test, s.now().revision+int64(i)+1, 0, key, "undone")
			}
			s.compact()
			other := s.backup(undone.with("meta", s.tables()))
			s.askForAlarms(1)
			s.purge()
			s.update("/a", "/b")
			s.isUnproven(s.directory(nil), other)
			s.update("/c", "/d", "/e", "/f", "/g")
			s.isUnproven(s.directory(nil), other)
		}},
		// wasRestored if the history does not begin with a restore
		{"a backup of a clone that was restored from this cluster", func(s *stage) {
			s.put("/a")
			db := s.tables()
			s.purge()
			s.usesOnlyFirst(s.directory(s.file(db)), s.backup(db.ofOtherMembers().withRecordAt(s.test, s.now().revision+1, 0, "/clone", "x")))
		}},
	})
}

func TestRulesOfRestoredHistories(t *testing.T) {
	t.Parallel()
	deleteInVain := func(s *stage, times int) {
		for range times {
			s.do(clientv3.OpDelete("/missing"))
		}
	}
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the older record, the term and the whole WAL in checkRestoredKeys. The accident needs the low revision of a new stage.
		{"no damage: a tiny backup was restored, and most requests change nothing", func(s *stage) {
			s.restore(s.tables())
			s.put("/a")
			deleteInVain(s, 1)
			s.accepts(s.file(s.tables()))
			s.put("/first")
			s.compact()
			s.passesJudge(s.directory(s.file(s.tables().ofEtcd34())))
			s.loseEntry()
			s.put("/a", "/first")
			s.compact()
			deleteInVain(s, 3)
			s.passesJudge(s.directory(s.file(s.tables())))
		}},
		// beforeFirstEntry; indexOf; isReproduced in applySteps; isFirstBackup in linksByDatabase; the revision in checkRestoredKeys
		{"a backup of three members was restored, and no client compares a revision", func(s *stage) {
			s.putFiller()
			s.askForAlarms(10)
			kept := s.tables().ofThree()
			s.restore(kept)
			s.put("/a")
			damaged, backup := s.directory(s.withLostLeaf(s.tables())), s.backup(kept)
			s.rescues(rescue.Complete, damaged, backup)
			s.rescues(rescue.Complete, backup, damaged)
			s.do(clientv3.OpDelete("/", clientv3.WithPrefix()))
			s.put("/b")
			s.compact()
			s.accepts(s.file(s.tables()))
		}},
		// the damage and the long value in hasPagesOfOldCluster
		{"the WAL of a restored member has lost its end", func(s *stage) {
			s.put("/a", "/b")
			s.restore(s.tables())
			quiet, quietEnd := s.tables(), s.lastIndex()
			s.do(clientv3.OpPut("/long", strings.Repeat("long", 2000)))
			written, writtenEnd := s.tables(), s.lastIndex()
			s.put("/c")
			damaged := s.withFreePages(s.file(quiet), s.tables())
			clear(damaged[:pageSize])
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(damaged), endingAt(quietEnd)))
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(s.withFreePages(s.file(written), s.tables().torn(s.test, "/long"))), endingAt(writtenEnd)))
		}},
		// the exemptions of revisionsAtRestore; the new key and the checksum in wasRestored; the own file in tieOf
		{"a restored member has lost its database, and some first requests say nothing about the backup", func(s *stage) {
			s.put("/a", "/b", "/c", "/stale", "/plain", "/lost")
			s.askForAlarms(30)
			kept := s.tables()
			s.restore(kept)
			early, undone := s.tables(), s.now().revision+1
			s.putIf(hasRevision("/stale", undone), "/stale")
			s.put("/plain")
			s.update("/stale", "/stale", "/plain", "/new", "/new", "/a", "/b", "/c", "/a", "/b", "/c")
			s.rescues(rescue.Complete, s.directory(nil), s.backup(kept))
			s.rescues(rescue.Complete, s.directory(withRightSum(s.file(kept.ofOtherMembers().at(early)))))
			s.usesOnlyFirst(s.directory(nil), fileWith(s.test, s.file(kept.torn(s.test, "/first"))))
			s.update("/lost")
			s.loseEntry()
			s.update("/lost", "/lost")
			s.usesAllOf(s.directory(nil), s.backup(kept))
		}},
		// the damaged last commit in examineTrees
		{"the last commit of a restore is lost before the first start", func(s *stage) {
			kept := s.tables()
			unstarted := s.restore(kept)
			damaged := s.tablesOf(unstarted[database].bytes()).without(s.test, "/first").withElement("key", "garbage!", nil)
			s.rescues(rescue.Earlier, unstarted.withFile(database, s.file(kept, damaged)).write(s.test, s.test.TempDir()))
		}},
		// the summed files that choose does not call refuted
		{"a free page has a deleted key, and a bump keeps the restored backup from being confirmed", func(s *stage) {
			s.put("/a", "/deleted", "/b")
			free := s.tables()
			s.do(clientv3.OpDelete("/deleted"))
			s.putOld()
			kept := s.tables()
			s.restore(kept, bump...)
			s.put("/c")
			s.salvages("/deleted", s.directory(s.withFreePages(s.file(s.tables().without(s.test, "/c")), free)), s.backup(kept))
		}},
	})
}

// The members that share no record in wasRestored. etcd 3.7 refuses to start then.
func TestLongRulesOfARestoredMemberThatHasStartedEmpty(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	performWithVersion(t, reference.Path(t, reference.Etcd35), []rule{
		{"snap was deleted, etcd has started, and the restored backup is at hand", func(s *stage) {
			s.put("/a", "/b", "/c")
			s.askForAlarms(20)
			kept := s.tables()
			s.restore(kept)
			s.put("/d")
			s.update("/a", "/b", "/c", "/a", "/b", "/c")
			s.startWith(s.image().without(s.test, "snap/*"))
			s.rescues(rescue.Complete, s.directory(s.file(s.tables())), s.backup(kept))
		}},
	})
}
