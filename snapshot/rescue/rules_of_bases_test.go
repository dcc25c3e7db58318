package rescue_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// These accidents continue rules_test.go for step 2.

// isHarmless is an accident in which requests only look like lost writes.
func isHarmless(requests func(*stage)) func(*stage) {
	return func(s *stage) {
		requests(s)
		s.accepts(s.file(s.tables()))
	}
}

func TestRulesOfTrees(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the empty database in findBases
		{"a young member has lost its database", func(s *stage) {
			s.first = 0
			s.rescues(rescue.Complete, s.directory(nil))
		}},
		// the index 0 without a WAL in examine
		{"no damage: a backup has no index", func(s *stage) {
			s.rescues(rescue.Earlier, s.backup(s.tables().withElement("meta", "consistent_index", make([]byte, 8))))
		}},
		// failed in examine
		{"the root page of the last commit is lost", func(s *stage) {
			s.rescues(rescue.Complete, s.directory(withLostRoot(s.file(s.tables(), s.tables()))))
		}},
		// the trees that examineTrees finds
		{"both meta pages are lost", func(s *stage) {
			withoutMetaPages := func(db tables) string {
				file := s.file(db)
				clear(file[:2*pageSize])
				return s.directory(file)
			}
			s.putOld(unreadable)
			s.rescues(rescue.Partial, withoutMetaPages(s.tables().without(s.test, unreadable)))
			s.put("/a")
			s.rescues(rescue.Complete, withoutMetaPages(s.tables()))
		}},
		// the wrong SHA-256 in examineLastCommit; the doubt of the previous commit; the commits of one file in witnesses
		{"a value in a backup has changed", func(s *stage) {
			s.put(unreadable)
			previous := s.tables().torn(s.test, unreadable)
			s.put("/a")
			s.isUnproven(fileWith(s.test, withWrongSum(s.file(previous, previous))))
			s.isUnproven(fileWith(s.test, withWrongSum(s.file(previous, s.tables().torn(s.test, unreadable)))))
		}},
		// the installed file in examineLastCommit
		{"a backup was copied over the database, and a start may have changed it", func(s *stage) {
			file := s.file(s.tables())
			for _, backup := range [][]byte{withRightSum(file), withWrongSum(file)} {
				if o := s.rescues(rescue.Complete, s.directory(backup)); len(o.Damage) != 1 {
					s.test.Errorf("want the cause as the only damage: %s", o)
				}
			}
		}},
		// the index in inOrder
		{"the last commit has a stale index", func(s *stage) {
			early := s.tables()
			s.put("/a")
			db := s.tables()
			s.rescues(rescue.Complete, s.directory(s.file(db, db.at(early))))
		}},
		// the doubt in inOrder
		{"the previous commit has a page of a later one, and the WAL is lost", func(s *stage) {
			last := s.tables()
			s.grant()
			s.put("/a")
			s.isUnproven(withoutWAL(s.test, s.directory(s.file(last.with("key", s.tables()), last))))
		}},
		// reject
		{"no damage: the WAL refutes the previous commit, or an intact backup", func(s *stage) {
			s.put("/a", "/b")
			db := s.tables()
			s.findsNoDamage(s.directory(s.file(db.without(s.test, "/b"), db)))
			s.findsNoDamage(s.directory(s.file(db)), s.backup(db.without(s.test, "/b")))
		}},
		// the files that findBases and choose do not call refuted
		{"a free page has a deleted key, and the damage hides no key", func(s *stage) {
			s.putFiller()
			s.put("/a", "/b", "/c", "/deleted", "/d")
			free := s.tables()
			s.do(clientv3.OpDelete("/deleted"))
			s.putOld()
			s.put("/e")
			db := s.tables()
			unusable := db.withGarbageIn("lease")
			for _, file := range [][]byte{s.withLostLeaf(db), s.file(db.without(s.test, "/e"), unusable), s.file(db.torn(s.test, "/a"), unusable)} {
				s.salvages("/deleted", s.directory(s.withFreePages(file, free)))
			}
		}},
		// doubtOfPadding, and isPadded in trackAfter
		{"a value continues on the last page of another leaf, and its entry is lost", func(s *stage) {
			s.put("/a")
			before := s.lastIndex()
			s.do(longPutOf("/long", "long"))
			file := s.file(s.tables())
			for _, page := range []int{1, 2} {
				torn := slices.Clone(file)
				end := (bytes.Index(torn, []byte(longValueOf("long")))/pageSize + page + 1) * pageSize
				clear(torn[end-pageSize+100 : end])
				s.doubtsKey("/long", withEditedWAL(s.test, s.directory(torn), endingAt(before)))
			}
		}},
		{"a value ends on the last page of another leaf, and is older than an intact WAL", func(s *stage) {
			s.do(longPutOf("/long", "long"))
			s.purge()
			torn := s.file(s.tables())
			end := bytes.Index(torn, []byte(longValueOf("long"))) + len(longValueOf("long"))
			clear(torn[end-100 : end+pageSize-end%pageSize])
			s.doubtsKey("/long", s.directory(torn))
		}},
		{"no damage to the database: a client pads its values", func(s *stage) {
			padded := longValueOf("long") + strings.Repeat("\x00", 100)
			s.do(clientv3.OpPut("/old", padded))
			s.purge()
			s.put("/a")
			s.accepts(s.file(s.tables()))
			s.do(clientv3.OpPut("/new", padded))
			before := s.lastIndex()
			s.put("/b")
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(s.file(s.tables())), endingAt(before)))
		}},
		{"no damage to the database: a client pads the last value of a leaf", func(s *stage) {
			padded := longValueOf("long") + strings.Repeat("\x00", 100)
			s.do(clientv3.OpPut("/old", padded))
			s.purge()
			db := s.tables()
			dir := s.directory(s.file(db)) // alone, it has the same bytes as one with a torn value
			s.passesJudge(dir)
			s.doubtsKey("/old", dir)
			s.salvages("/old", dir)
			s.rescues(rescue.Complete, dir, s.backup(db))
			s.do(clientv3.OpPut("/new", padded))
			s.accepts(s.file(s.tables()))
			before := s.lastIndex()
			s.put("/b")
			s.rescues(rescue.Earlier, withEditedWAL(s.test, s.directory(s.file(s.tables())), endingAt(before)))
		}},
		// concernsKeys in verdictOnPages
		{"a leaf lacks a revision from before the WAL that no compaction has removed", func(s *stage) {
			s.put("/a", "/b", "/c", "/d")
			s.purge()
			s.put("/e", "/f")
			db := s.tables()
			s.salvages("/c", s.directory(s.withFreePages(s.file(db.without(s.test, "/c")), db)))
		}},
		// the files of one source in isCopyOf
		{"a member has its own database and one that the leader has sent, and another member lacks a lease", func(s *stage) {
			before := s.tables()
			s.grant()
			s.purge()
			db := s.tables().ofThree()
			first := image{}.withFile(filepath.Join("snap", fmt.Sprintf("%016x.snap.db", s.lastIndex())), s.file(db)).write(s.test, s.directory(s.file(db)))
			s.rescues(rescue.Complete, first, s.directoryOf(1, s.file(db.with("lease", before))))
		}},
		// the hole in windowAt, and the window in anchorOf
		{"the WAL has lost an entry that the database contains", func(s *stage) {
			s.updateOften()
			s.put("/b")
			s.loseEntry()
			s.askForAlarms(3)
			s.accepts(s.file(s.tables()))
		}},

		// the hidden records and the checksum in checkEnd
		{"no damage: nothing is left of a compacted last deletion", func(s *stage) {
			s.put("/a")
			written := s.tables()
			s.do(clientv3.OpDelete("/a"))
			s.compact()
			s.purge()
			file := s.file(s.tables().without(s.test, "/a"))
			s.accepts(file)
			s.rescues(rescue.Earlier, fileWith(s.test, withRightSum(s.withFreePages(file, written))))
		}},
		// the exemptions of checkBeginning; the record from before the WAL in knownSince
		{"no damage: a compaction has removed the oldest records", func(s *stage) {
			s.put("/a")
			written := s.tables()
			s.do(clientv3.OpDelete("/a"))
			deleted := s.tables()
			s.put("/first")
			oldest := s.now().revision
			s.put("/b")
			s.compact()
			withBranches := func(free tables) []byte { return withFreeBranches(s.withFreePages(s.file(s.tables()), free), oldest) }
			s.accepts(withBranches(written))
			s.purge()
			s.refutes(withBranches(written))
			s.accepts(withBranches(deleted.withRecordAt(s.test, 1, 0, "", "")))
			s.accepts(s.withFreePages(s.file(s.tables()), written))
			s.rescues(rescue.Earlier, fileWith(s.test, withRightSum(withBranches(written))))
		}},
	})
}

func TestRulesOfWrites(t *testing.T) {
	t.Parallel()
	renew := clientv3.OpPut("/master", "the same endpoints")
	keepValue := func(key string) clientv3.Op { return clientv3.OpPut(key, "", clientv3.WithIgnoreValue()) }
	repeatInVain := func(s *stage, keys ...string) {
		for _, key := range keys {
			s.do(when(exists("/missing"), clientv3.OpPut(key, string(s.now().keys[key].Value))))
		}
	}
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the end of the tree in anchorOf; entriesAhead in examine
		{"the last leaf is from a later commit, and each entry is a write", func(s *stage) {
			s.updateOften()
			db := s.tables()
			s.put("/b", "/b", "/b", "/b", "/b", "/b", "/b")
			s.refutes(s.file(db.with("key", s.tables())))
		}},
		// the records that several entries may have made in checkRecentPuts
		{"no damage: a put repeats or keeps a value", isHarmless(func(s *stage) {
			s.updateOften()
			s.do(renew)
			s.do(renew)
			s.do(keepValue("/first"))
		})},
		// the number of anchors in checkRecentPuts
		{"no damage: one failed request repeats an old value", isHarmless(func(s *stage) {
			s.putOld("/a", "/a")
			repeatInVain(s, "/a")
			s.askForAlarms(3)
		})},
		// the distance in anchorOf
		{"no damage: the last requests have failed, and repeat old values", isHarmless(func(s *stage) {
			s.putOld("/a", "/b", "/c", "/a", "/b", "/c")
			repeatInVain(s, "/a", "/b", "/c")
		})},

		// simpleWritesOf
		{"no damage: requests of other forms than those of Kubernetes have failed", isHarmless(func(s *stage) {
			isNew := hasRevision("/a", 0)
			put := []clientv3.Op{s.putOf("/a")}
			s.isRefusedTo(s.root[0], keepValue("/a"))
			s.isRefusedTo(s.root[0], clientv3.OpTxn(nil, append(put, clientv3.OpGet("/first", clientv3.WithRev(1))), nil))
			s.do(clientv3.OpTxn(nil, []clientv3.Op{when(exists("/missing"), put[0])}, nil))
			s.do(clientv3.OpTxn(nil, nil, put))
			s.do(clientv3.OpTxn([]clientv3.Cmp{isNew, exists("/missing")}, put, nil))
			s.do(clientv3.OpTxn([]clientv3.Cmp{hasRevision("/first", 0)}, []clientv3.Op{s.putOf("/first"), put[0]}, nil))
			s.do(when(exists("/missing"), put[0]))
			s.do(when(isNew.WithRange("/z"), put[0]))
		})},
		// the later grant in mayLackLease
		{"no damage: a put names a lease that is granted later", isHarmless(func(s *stage) {
			s.isRefusedTo(s.root[0], s.putOf("/a", clientv3.WithLease(7)))
			check(s.test, s.grantID(7, 36000))
			s.put("/b")
		})},
		// the exemptions of isReflected
		{"no damage: a key is not as a request would have left it", isHarmless(func(s *stage) {
			s.putIf(hasRevision("/first", 0), "/first")
			s.do(when(hasRevision("/first", 0), clientv3.OpDelete("/first")))
			s.do(clientv3.OpDelete("/first", clientv3.WithRange("/a")))
			s.do(clientv3.OpDelete("/again"))
			s.put("/again", "/gone")
			s.do(clientv3.OpDelete("/gone"))
			s.putIf(hasRevision("/next", s.now().revision+1), "/next")
			s.put("/next", "/kept")
			s.putIf(hasRevision("/kept", s.now().revision+1), "/kept")
			s.do(keepValue("/kept"))
		})},

		// the deletions in checkReads
		{"no damage: clients have deleted the keys that they have read", isHarmless(func(s *stage) {
			s.putOld("/a", "/b", "/c")
			for _, key := range []string{"/a", "/b", "/c"} {
				s.do(when(hasRevision(key, s.now().keys[key].ModRevision), clientv3.OpDelete(key)))
			}
			s.put("/d")
			s.compact()
		})},
		// isInTree in checkReads
		{"no damage: clients have read keys that are newer than the database", func(s *stage) {
			file := s.file(s.tables())
			s.update("/a", "/b", "/c", "/a", "/b", "/c")
			s.accepts(file)
		}},
		// the majority, and the later creation in checkReads
		{"no damage: clients have missed several deletions", func(s *stage) {
			gone := []string{"/gone/1", "/gone/2", "/gone/3"}
			s.put(slices.Concat([]string{"/a", "/b", "/c"}, gone)...)
			read := s.now().keys
			s.do(clientv3.OpDelete("/gone/", clientv3.WithPrefix()))
			s.putOld()
			file := s.file(s.tables())
			for _, key := range gone {
				s.putIf(hasRevision(key, read[key].ModRevision), key)
			}
			end := s.lastIndex()
			s.update("/a", "/b", "/c")
			s.accepts(file)
			s.update(gone...)
			s.lost = []uint64{end + 1, end + 2, end + 3}
			s.passesJudge(s.directory(file))
		}},
		// the number of keys before the oldest record in checkReads
		{"no damage: a client has missed the deletion of the oldest key", isHarmless(func(s *stage) {
			read := s.now().keys["/first"].ModRevision
			s.do(clientv3.OpDelete("/first"))
			s.putOld()
			s.putIf(hasRevision("/first", read), "/first")
		})},

		// the unknown entry in idleWrites
		{"no damage: the last write keeps an old value", isHarmless(func(s *stage) { s.do(keepValue("/first")) })},
		{"no damage: the last write has no entry, because the database was once ahead of its WAL", isHarmless(func(s *stage) {
			s.put("/a")
			before := s.image()
			s.put("/ahead")
			s.startWith(before.withFile(database, s.file(s.tables())))
		})},
		// the deletion in idleWrites
		{"no damage: a failed request would succeed after the last deletion", isHarmless(func(s *stage) {
			s.put("/a")
			s.putIf(hasRevision("/first", 0), "/b")
			s.do(clientv3.OpDelete("/first"))
		})},
		// the revocations that idleWrites leaves out
		{"no damage: a lease is revoked in vain, and then granted", isHarmless(func(s *stage) {
			if _, err := s.root[0].Revoke(s.t.Context(), 7); err == nil {
				s.test.Fatal("the lease exists")
			}
			check(s.test, s.grantID(7, 36000))
		})},
	})
}

func TestRulesOfLeases(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the entries before a hole in checkLeases
		{"a stale page lacks leases that the WAL grants before a hole", func(s *stage) {
			before := s.tables()
			s.grant()
			s.grant()
			s.askForAlarms(1)
			s.loseEntry()
			s.put("/a")
			s.refutes(s.file(s.tables().with("lease", before)))
		}},
		// the explained leases, and the switch in checkLeases
		{"a lost entry has revoked a lease, and an alarm has refused others", isHarmless(func(s *stage) {
			s.underAlarm(pb.AlarmType_NOSPACE, func() {
				if s.grantID(7, 36000) == nil {
					s.test.Fatal("the alarm refuses nothing")
				}
			})
			s.revoke(s.grant())
			s.loseEntry()
			s.put("/a")
		})},
		// mayBeRefused in checkLeases
		{"no damage: etcd has refused a lease", func(s *stage) {
			s.underAlarm(pb.AlarmType_NOSPACE, func() {
				if s.grantID(8, 36000) == nil {
					s.test.Fatal("the alarm refuses nothing")
				}
				s.accepts(s.file(s.tables()))
			})
			if s.grantID(7, 1<<40) == nil {
				s.test.Fatal("etcd accepts the time to live")
			}
			s.accepts(s.file(s.tables()))
		}},
		// mayBeAhead in checkLeases; the term in checkLaterLeases
		{"no damage: the leases of etcd 3.4 are ahead of its index", func(s *stage) {
			lease := s.grant()
			s.put("/a")
			db, end := s.tables().ofEtcd34(), s.lastIndex()
			s.grant()
			s.passesJudge(withEditedWAL(s.test, s.directory(s.file(db.with("lease", s.tables()))), endingAt(end)))
			s.revoke(lease)
			s.accepts(s.file(db.with("lease", s.tables())))
		}},
		// isLogged in checkLeases
		{"a stale leaf has an old key whose lease the WAL revokes", func(s *stage) {
			lease := s.grant()
			s.do(s.putOf("/a", clientv3.WithLease(lease)))
			s.putOld()
			staleLeafLacks(func(s *stage) { s.revoke(lease) })(s)
		}},
		// isRecent in checkLeases; the keys that content forgets
		{"no damage: a key has ended with its lease, or an old etcd has left it behind", func(s *stage) {
			s.putOld()
			lease := s.grant()
			s.do(s.putOf("/a", clientv3.WithLease(lease)))
			s.revoke(lease)
			s.accepts(s.file(s.tables()))
			s.passesJudge(s.directory(s.file(s.tables().changed(s.test, "/first", func(kv *mvccpb.KeyValue) { kv.Lease = 7 }))))
		}},
		// checkLaterLeases, and its exemption for a grant in the WAL
		{"the page of the leases is from a later commit", func(s *stage) {
			s.put("/a")
			db, end := s.tables(), s.lastIndex()
			s.put(unreadable)
			s.grant()
			file := s.file(db.with("lease", s.tables()))
			s.accepts(file)
			s.rescues(rescue.Partial, withEditedWAL(s.test, s.directory(file), endingAt(end)))
		}},
		// the limits of checkLaterLeases
		{"no damage: old leases have IDs from before a change of the clock, or from a client", isHarmless(func(s *stage) {
			check(s.test, s.grantID(s.grant()+1<<30, 36000))
			check(s.test, s.grantID(7, 36000))
			s.purge()
			s.put("/a")
		})},
	})
}
