package rescue_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

// The accidents in this file need the rules by which a partial result follows the requests of the WAL. Without the rule
// that the comment above an accident names, a key is wrong, or a right one is listed.

// shiftedBy returns tables in which the last record of a key has another revision, as after a start with a damaged tree.
func (db tables) shiftedBy(t *testing.T, key string, by int64) tables {
	kv, revision := db.lastOf(t, key)
	shifted := db.with("key", db)
	delete(shifted["key"], revision)
	kv.ModRevision += by
	kv.CreateRevision = kv.ModRevision
	moved := binary.BigEndian.AppendUint64(nil, uint64(kv.ModRevision))
	shifted["key"][string(moved)+revision[len(moved):]] = must(proto.Marshal(kv))(t)
	return shifted
}

func TestRulesOfExpectedRevisions(t *testing.T) {
	t.Parallel()
	performInRuin(t, []ruinRule{
		// hasRevision: the exact revision, and one below the revisions of a put
		{"an update succeeds, and an outdated one fails", func(s *ruin) {
			s.put("/a")
			s.withoutRecords(func() {
				s.update("/a")
				s.put("/b")
				read := s.revisionOf("/b")
				s.put("/b")
				s.putIf(hasRevision("/b", read), "/b")
			})
			s.salvage().knows("/a", "/b", "/first", "/hole")
		}},
		// a request before the newest record in applyEffect
		{"only an older record of a key is lost", func(s *ruin) {
			s.withoutRecords(func() { s.put("/a") })
			s.put("/a")
			s.salvage().knows("/a")
		}},
		// hasRevision before the newest record
		{"writes depend on a key that has changed since", func(s *ruin) {
			s.put("/a")
			read := s.revisionOf("/a")
			s.withoutRecords(func() {
				s.putIf(hasRevision("/a", read), "/b")
				s.update("/a")
				s.putIf(hasRevision("/a", read), "/c")
				s.put("/d")
			})
			s.put("/a")
			s.salvage().guesses("/b", "/c").knows("/a")
		}},
		// hasRevision: a revision within the range, and one that is used up; the revision of a version in applyByChance
		{"two updates expect a revision that is not known exactly", func(s *ruin) {
			s.withoutRecords(func() {
				s.putIf(holdsUnseen(), "/b")
				s.put("/a")
				read := s.revisionOf("/a")
				s.update("/a")
				s.putIf(hasRevision("/a", read), "/a")
			})
			s.salvage().guesses("/a").numbers("/a").doubts("/b")
		}},
		// hasRevision: a revision below the newest record
		{"an outdated update follows a lost revision", func(s *ruin) {
			s.put("/a")
			read := s.revisionOf("/a")
			s.put("/a")
			s.loseRevision()
			s.withoutRecords(func() { s.putIf(hasRevision("/a", read), "/a") })
			s.salvage().knows("/a")
		}},
		// hasRevision for a key that is current
		{"an update expects a key that was deleted long ago", func(s *ruin) {
			s.put("/a")
			read := s.revisionOf("/a")
			s.remove("/a")
			s.age()
			s.withoutRecords(func() {
				s.putIf(hasRevision("/a", read), "/a")
				s.put("/b")
			})
			s.salvage().knows("/a")
		}},
		// hasRevision: the client has missed the deletion
		{"an update follows a deletion that is only likely", func(s *ruin) {
			s.withoutRecords(func() {
				s.putIf(holdsUnseen(), "/b")
				s.put("/a")
				read := s.revisionOf("/a")
				s.do(when(clientv3.Compare(clientv3.Version("/a"), "=", 1), clientv3.OpDelete("/a")))
				s.putIf(hasRevision("/a", read), "/a")
			})
			s.salvage().guesses("/a")
		}},
		// the last case of hasRevision; isCurrent
		{"updates follow changes that have left no trace", func(s *ruin) {
			s.put("/b")
			read := s.revisionOf("/b")
			s.withoutTrace(func() { s.put("/a", "/b") })
			s.put("/c")
			s.withoutRecords(func() {
				s.update("/a", "/c")
				s.putIf(hasRevision("/b", read), "/b")
			})
			s.salvage().guesses("/a").doubts("/b").knows("/c")
		}},
		// lastMissing in isCurrent
		{"a creation fails after a put, and lost revisions precede both", func(s *ruin) {
			s.withoutRecords(func() {
				s.withoutEntries(func() { s.put(unreadable, unreadable) })
				s.put("/a")
				s.putIf(hasRevision("/a", 0), "/a")
			})
			s.salvage().knows("/a")
		}},
		// areRevisionsTrue
		{"etcd has started with hidden keys, and has stored a key at another revision", func(s *ruin) {
			s.putOld("/x", "/y", "/z")
			s.putIf(exists("/x"), unreadable)
			s.put("/a")
			db := s.tables().without(s.test, "/x", "/y", "/z", unreadable)
			s.put("/b")
			s.update("/a", "/b", "/x", "/y", "/z")
			s.salvageFrom(s.directory(s.file(db.shiftedBy(s.test, "/a", -1)))).guesses("/a")
			s.salvageFrom(s.directory(s.file(db.shiftedBy(s.test, "/a", +1)))).doubts("/a", "/b")
		}},
	})
}

func TestRulesOfTransactions(t *testing.T) {
	t.Parallel()
	performInRuin(t, []ruinRule{
		// compare
		{"writes have each kind of condition on an intact key", func(s *ruin) {
			lease := s.grant()
			s.put("/a")
			created := s.revisionOf("/a")
			s.do(clientv3.OpPut("/a", "value", clientv3.WithLease(lease)))
			var keys []string
			s.withoutRecords(func() {
				for i, condition := range []clientv3.Cmp{
					clientv3.Compare(clientv3.Value("/a"), "=", "value"),
					clientv3.Compare(clientv3.Value("/a"), "!=", "value"),
					clientv3.Compare(clientv3.Value("/none"), "!=", "value"),
					clientv3.Compare(clientv3.CreateRevision("/a"), "=", created),
					clientv3.Compare(clientv3.ModRevision("/a"), ">", created),
					clientv3.Compare(clientv3.Version("/a"), "<", 2),
					clientv3.Compare(clientv3.Version("/a"), "<", 3),
					clientv3.Compare(clientv3.LeaseValue("/a"), "=", lease),
				} {
					keys = append(keys, fmt.Sprint("/if/", i))
					s.putIf(condition, keys[i])
				}
			})
			s.salvage().knows(keys...)
		}},
		// isExact in compare
		{"conditions depend on the order of values, and on versions that are lost", func(s *ruin) {
			s.withoutTrace(func() { s.put("/a") })
			s.withoutRecords(func() {
				s.put("/a")
				s.putIf(clientv3.Compare(clientv3.Version("/a"), "=", 2), "/b")
				s.putIf(clientv3.Compare(clientv3.Value("/a"), ">", ""), "/c")
			})
			s.salvage().doubts("/b", "/c")
		}},
		// isBeforeRecord in holds
		{"a write depends on the lack of a key that was created since", func(s *ruin) {
			s.withoutRecords(func() { s.putIf(hasRevision("/a", 0), "/b") })
			s.put("/a")
			s.salvage().doubts("/b")
		}},
		// a record decides the branch in effectsOfOperation; the rest of a transaction in hasLeftNoRecord
		{"only one record is left of each of two transactions", func(s *ruin) {
			s.do(clientv3.OpTxn([]clientv3.Cmp{holdsUnseen()}, []clientv3.Op{s.putOf("/a"), s.putOf("/b")}, nil))
			s.do(clientv3.OpTxn([]clientv3.Cmp{failsUnseen()}, nil, []clientv3.Op{s.putOf("/c"), s.putOf("/d")}))
			s.lostKeys = []string{"/b", "/d"}
			s.salvage().knows("/b", "/d")
		}},
		// onVersion, and its exception in underCondition
		{"deletions follow a lost revision, and one depends on another key", func(s *ruin) {
			s.put("/a", "/b", unreadable)
			read := s.revisionOf(unreadable)
			s.loseRevision()
			s.withoutRecords(func() {
				s.do(when(hasRevision(unreadable, read), clientv3.OpDelete("/a")))
				s.do(when(hasRevision("/b", s.revisionOf("/b")), clientv3.OpDelete("/b")))
			})
			s.salvage().doubts("/a").knows("/b")
		}},

		// the table of applyByChance
		{"requests follow writes that are unlikely", func(s *ruin) {
			s.put("/a", "/b")
			read := s.revisionOf("/b")
			s.withoutRecords(func() {
				s.do(when(holdsUnseen(), clientv3.OpDelete("/a")))
				for _, key := range []string{"/b", "/c", "/d", "/e"} {
					s.putIf(holdsUnseen(), key)
				}
				s.do(when(hasRevision("/b", read), clientv3.OpDelete("/b")))
				s.put("/c")
				s.remove("/d")
			})
			s.salvage().doubts("/a", "/b", "/e").knows("/c", "/d")
		}},
		// the lack of a record in applyEffect, with isStillInTree in wouldKeepRecord
		{"writes have failed where the tree is intact", func(s *ruin) {
			s.putIf(failsUnseen(), "/first")
			s.putIf(failsUnseen(), "/a")
			s.anchor()
			s.put("/b")
			s.compact()
			s.withoutRecords(func() { s.put("/c") })
			s.anchor()
			s.putIf(failsUnseen(), "/c")
			s.anchor()
			s.salvage().knows("/first", "/a", "/c")
		}},
		// isRemoved of a put; passCompaction in trackAt and in collect
		{"the entries of compacted deletions are lost", func(s *ruin) {
			s.put("/a", "/b")
			s.anchor()
			s.withoutEntries(func() { s.remove("/a") })
			s.withoutEntries(func() { s.remove("/b") })
			s.put("/c")
			s.compact()
			s.withoutRecords(func() { s.update("/a") })
			s.salvage().knows("/a", "/b")
		}},
		// mayContainEntry in hasLeftNoRecord
		{"a free page of another cluster has the revision of an entry after the database", func(s *ruin) {
			db := s.tables()
			s.put("/a")
			s.salvageOf(db, s.tables().justKeys(s.test, "/a").renamed(s.test, "/a", unreadable)).knows("/a")
		}},
		{"a write has failed, and the index of the database is lost", func(s *ruin) {
			s.compact()
			s.proveSound()
			s.salvageOf(s.tables().blanked("meta")).knows("/sound")
		}},
	})
}

func TestRulesOfTheClock(t *testing.T) {
	t.Parallel()
	// blur makes the revision uncertain by one.
	blur := func(s *ruin) { s.putIf(failsUnseen(), "/blur") }
	// probe adds a key that is known only if the revision is known exactly.
	probe := func(s *ruin) {
		s.withoutRecords(func() {
			s.put("/probe")
			s.update("/probe")
		})
	}
	performInRuin(t, []ruinRule{
		// the lower bound in next
		{"only the next anchor shows what a lost entry has made", func(s *ruin) {
			s.withoutRecords(func() { s.withoutEntries(func() { s.put(unreadable) }) })
			probe(s)
			s.anchor()
			s.salvage().knows("/probe")
		}},
		// the upper bound in next
		{"only the next anchor shows that a write has failed", func(s *ruin) {
			s.withoutRecords(func() {
				blur(s)
				s.put("/a")
			})
			s.anchor()
			s.withoutRecords(func() { s.update("/a") })
			s.salvage().knows("/a")
		}},
		// isCrowdedOut
		{"a key is deleted twice, and the first entry is lost", func(s *ruin) {
			s.put("/a")
			s.withoutEntries(func() { s.remove("/a") })
			s.anchor()
			s.remove("/a")
			s.anchor()
			s.compact()
			probe(s)
			s.salvage().knows("/probe")
		}},
		// the anchor that nextAnchor passes over
		{"etcd has started with a hidden key, and a backup shows that its last revision is too low", func(s *ruin) {
			s.put("/hidden", "/hidden")
			s.compact()
			s.purge()
			backup := s.backup(s.tables())
			s.put("/a")
			db := s.tables().without(s.test, "/hidden").shiftedBy(s.test, "/a", -2)
			probe(s)
			s.withoutEntries(s.idle)
			s.anchor()
			s.salvageFrom(s.directory(s.ruined(db)), backup).guesses("/probe")
		}},
		// recordMadeBy; the revision of another entry in apply
		{"the last records are not anchors", func(s *ruin) {
			lease := s.grant()
			s.put("/a", "/b")
			s.do(s.putOf("/c", clientv3.WithLease(lease)))
			blur(s)
			s.remove("/a")
			s.do(clientv3.OpPut("/b", "", clientv3.WithIgnoreValue()))
			s.revoke(lease)
			probe(s)
			s.salvage().knows("/probe")
		}},
		{"a put that keeps the value has failed, and the next one has a new value", func(s *ruin) {
			s.do(when(failsUnseen(), clientv3.OpPut("/first", "", clientv3.WithIgnoreValue())))
			s.put("/first")
			probe(s)
			s.salvage().knows("/probe")
		}},
		{"the last record is torn", func(s *ruin) {
			s.do(longPutOf("/long", "true"))
			probe(s)
			s.salvageOf(s.tables().torn(s.test, "/long")).knows("/probe")
		}},
		{"the last records are deletions, and a lost entry precedes them", func(s *ruin) {
			s.put("/a", "/b")
			s.withoutEntries(s.idle)
			s.remove("/a")
			s.remove("/b")
			probe(s)
			s.salvage().guesses("/probe")
		}},
		// only certainty raises the lower bound in advance
		{"a write has failed, and no anchor follows", func(s *ruin) {
			blur(s)
			probe(s)
			s.salvage().guesses("/probe")
		}},
		// deleteMissingKey; namesItsKey
		{"a deletion finds no key", func(s *ruin) {
			s.remove("/none")
			probe(s)
			s.compact()
			s.salvage().knows("/probe")
		}},
		{"a deletion finds a key that has left no trace", func(s *ruin) {
			s.withoutTrace(func() { s.put("/a") })
			s.withoutRecords(func() { s.remove("/a") })
			probe(s)
			s.salvage().guesses("/probe")
		}},
		// mayHaveUnknownKeys
		{"a revoked lease has a key that has left no trace", func(s *ruin) {
			lease := s.grant()
			s.withoutTrace(func() { s.do(s.putOf("/a", clientv3.WithLease(lease))) })
			s.withoutRecords(func() { s.revoke(lease) })
			probe(s)
			s.salvage().guesses("/probe")
		}},
		{"a deleted range has a key that is compacted", func(s *ruin) {
			s.put("/range/a")
			s.age()
			s.do(clientv3.OpDelete("/range/", clientv3.WithPrefix()))
			probe(s)
			s.compact()
			s.salvage().guesses("/probe")
		}},
		// precedesEntry in apply
		{"the last entry of the database is lost, and the next one puts the same key", func(s *ruin) {
			s.withoutEntries(func() { s.put("/a") })
			db := s.tables()
			s.put("/a")
			s.salvageOf(db).knows("/a")
		}},
		{"a mixed tree has leaves that are newer than its index", func(s *ruin) {
			early := s.tables()
			probe(s)
			s.anchor()
			s.hasGarbage = true
			s.salvageOf(s.tables().at(early)).knows("/probe")
		}},
		// a request that may precede the newest record in applyEffect
		{"the newest records are not anchors, and may precede requests", func(s *ruin) {
			s.put("/a")
			read := s.revisionOf("/a")
			s.withoutRecords(func() {
				s.update("/a")
				s.putIf(hasRevision("/a", read), "/a")
				s.put("/b")
				blur(s)
				blur(s)
				blur(s)
				s.update("/first")
				s.put("/c")
			})
			s.withoutEntries(func() { s.put("/first", "/c", "/a", "/d") })
			s.withoutRecords(func() { s.update("/d") })
			s.salvage().knows("/first").guesses("/c", "/d").numbers("/b")
		}},
		// isResultOf
		{"a repeated put may precede its own record", func(s *ruin) {
			renew := clientv3.OpPut("/master", "the same endpoints")
			s.do(renew)
			s.withoutRecords(func() {
				blur(s)
				s.put("/a")
			})
			s.do(renew)
			s.salvage().knows("/master").numbers("/a")
		}},
	})
}

func TestRulesOfLeasesAndRefusals(t *testing.T) {
	t.Parallel()
	with := clientv3.WithLease
	performInRuin(t, []ruinRule{
		// the revocation in effectsOf; attach; a lease of the WAL in allows; setLeases
		{"leases are granted and revoked after the database", func(s *ruin) {
			revoked := s.grant()
			s.do(s.putOf("/a", with(revoked)))
			s.do(s.putOf("/b", with(revoked)))
			db := s.tables()
			s.put("/b")
			s.do(s.putOf("/c", with(revoked)))
			s.do(s.putOf("/d", with(s.grant())))
			s.revoke(revoked)
			s.refuse(s.putOf("/e", with(revoked)))
			s.salvageOf(db).knows("/a", "/b", "/c", "/d", "/e").hasTrueLeases()
		}},
		// a lease of the database in allows
		{"puts name an old lease, one that is granted later, and one that has never existed", func(s *ruin) {
			const later, never = 1, 2
			old := s.grant()
			s.age()
			s.withoutRecords(func() {
				s.do(s.putOf("/a", with(old)))
				s.refuse(s.putOf("/b", with(later)))
				s.refuse(s.putOf("/c", with(never)))
				s.put("/d")
			})
			must(pb.NewLeaseClient(s.root[0].ActiveConnection()).LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{ID: later, TTL: 36000}))(s.test)
			s.salvage().knows("/a").guesses("/b", "/c")
		}},
		// lastMissing in allows
		{"puts name leases whose revocations are lost", func(s *ruin) {
			old := s.grant()
			s.age()
			recent := s.grant()
			db := s.tables()
			s.withoutEntries(func() {
				s.revoke(old)
				s.revoke(recent)
			})
			s.refuse(s.putOf("/a", with(old)))
			s.refuse(s.putOf("/b", with(recent)))
			s.salvageOf(db).doubts("/a", "/b")
		}},
		// isGone
		{"a transaction names an old lease that the database no longer has", func(s *ruin) {
			lease := s.grant()
			s.age()
			s.withoutRecords(func() { s.do(clientv3.OpTxn(nil, []clientv3.Op{s.putOf("/a", with(lease)), s.putOf("/b")}, nil)) })
			s.salvageOf(s.tables().withGarbledLease(lease)).guesses("/b")
			s.revoke(lease)
			s.salvage().guesses("/b")
			s.lost = []uint64{s.lastIndex() - 1} // the revocation
			s.salvage().guesses("/b")
		}},
		// the gate of a revocation in apply
		{"an alarm has made etcd refuse a revocation", func(s *ruin) {
			ctx, lease := s.t.Context(), s.grant()
			alarm := func(action pb.AlarmRequest_AlarmAction) {
				must(pb.NewMaintenanceClient(s.root[0].ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_CORRUPT}))(s.test)
			}
			alarm(pb.AlarmRequest_ACTIVATE)
			defer alarm(pb.AlarmRequest_DEACTIVATE)
			if _, err := s.root[0].Revoke(ctx, lease); err == nil {
				s.test.Fatal("the alarm refuses nothing")
			}
			s.salvageFrom(s.directory(s.ruined(s.tables()))).hasTrueLeases()
		}},
		// a record overrules the gate in effectsOf; the orphans in setLeases
		{"the database lacks the old lease of a key", func(s *ruin) {
			lease := s.grant()
			s.age()
			s.do(clientv3.OpTxn(nil, []clientv3.Op{s.putOf("/a", with(lease)), s.putOf("/b")}, nil))
			s.lostKeys = []string{"/b"}
			s.salvageOf(s.tables().blanked("lease")).doubts("/a").knows("/b").hasTrueLeases()
		}},
		// a put that keeps the value or the lease, in allows and in replace
		{"puts keep a part of keys that exist or do not", func(s *ruin) {
			s.put("/gone")
			s.withoutTrace(func() { s.remove("/gone") })
			s.put("/a")
			lease := s.grant()
			s.do(s.putOf("/b", with(lease)))
			s.withoutRecords(func() {
				s.do(clientv3.OpPut("/a", "", clientv3.WithIgnoreValue(), with(lease)))
				s.do(s.putOf("/b", clientv3.WithIgnoreLease()))
				s.refuse(s.putOf("/none", clientv3.WithIgnoreLease()))
				s.refuse(s.putOf("/gone", clientv3.WithIgnoreLease()))
			})
			s.salvage().knows("/a", "/b").guesses("/none").doubts("/gone")
		}},
		// hasUnknownUser in effectsOf; the lost root in readBuckets
		{"a put was not permitted, and the users are lost", func(s *ruin) {
			ctx := s.t.Context()
			s.addUser("root")
			s.addUser("reader")
			must(s.root[0].RoleGrantPermission(ctx, "reader", "/", "0", clientv3.PermissionType(clientv3.PermRead)))(s.test)
			s.enableAuth()
			db := s.tables().blanked("authUsers")
			if _, err := connect(s.t, s.running[0], s.clients[0], "reader").Put(ctx, "/first", "refused"); err == nil {
				s.test.Fatal("etcd permits the put")
			}
			r := s.salvageOf(db).guesses("/first").doubts("/first")
			r.require(!r.hasAuth, "authentication is on, but no user has a password")
		}},
	})
}
