package rescue_test

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// In a slow copy, the pages of the database can be newer than the end of the WAL. The comment above an accident names
// the rule that it needs.
func TestRulesOfSlowCopies(t *testing.T) {
	t.Parallel()
	performInRuin(t, []ruinRule{
		// the compaction that a leaf shows in newSalvage
		{"a leaf from after a lost compaction lacks a deletion", func(s *ruin) {
			s.put("/a", "/x")
			stale := s.tables()
			s.remove("/a")
			s.put("/y")
			s.hasGarbage = true
			db := s.tables()
			s.salvageOf(db.withRecordsOf(s.test, "/a", stale), db.justKeys(s.test, "/x", "/y")).guesses("/a")
		}},
		// namesForDeletion in recordMadeBy
		{"a lease without keys ends before a deletion, which is the last readable entry", func(s *ruin) {
			lease := s.grant()
			s.put("/range/1", "/range/2")
			stale := s.tables()
			s.revoke(lease)
			s.do(clientv3.OpDelete("/range/", clientv3.WithPrefix()))
			s.idle()
			dir := s.directory(nil)
			s.withoutRecords(func() { s.put(unreadable) })
			lost := s.now().revision
			s.anchor()
			s.hasGarbage = true
			r := s.salvageFrom(withRuinedDatabase(s.test, dir, s.ruined(s.tables().withRecordsOf(s.test, "/range/2", stale))))
			r.require(r.hasLost(lost), "the first revision after the WAL is not reported as lost")
		}},
		// wholeIn
		{"a hole begins in the middle of a deletion whose entry is lost", func(s *ruin) {
			s.put(unreadable+"/1", unreadable+"/2")
			stale := s.tables()
			s.withoutEntries(func() { s.do(clientv3.OpDelete(unreadable+"/", clientv3.WithPrefix())) })
			deletion := s.now().revision
			s.loseRevision()
			s.hasGarbage = true
			r := s.salvageOf(s.tables().withRecordsOf(s.test, unreadable+"/2", stale))
			r.require(r.hasLost(deletion), "the deletion is not reported as lost")
		}},
		// hasStaleIndex
		{"the index is from an older commit than the keys", func(s *ruin) {
			older := s.tables()
			s.put("/a")
			s.update("/a")
			s.anchor()
			s.salvageOf(s.tables().at(older)).knows("/a").numbers("/a")
		}},
		// hasStartedMixed
		{"etcd has started with a tree that hides a key, so its update has failed", func(s *ruin) {
			s.put("/a")
			s.anchor()
			hiding := s.tables().without(s.test, "/a")
			s.update("/a")
			s.anchor()
			s.hasGarbage = true
			s.salvageFrom(s.directory(s.ruined(s.misapply(hiding)))).guesses("/a")
		}},
		// the forgotten version in hasRevision
		{"a backup has the deletion of a key, and the records of its new life are compacted or lost", func(s *ruin) {
			s.put("/a")
			s.remove("/a")
			old := s.backup(s.tables())
			s.put("/a")
			s.age()
			s.withoutRecords(func() { s.update("/a") })
			s.anchor()
			s.compact()
			s.idle()
			s.salvageFrom(s.directory(s.ruined(s.tables())), old).guesses("/a")
		}},
		// the removed record in hasRevision
		{"a leaf from after the end of the WAL lacks the record that the last entry has replaced", func(s *ruin) {
			s.put("/x", "/a", "/y")
			old := s.backup(s.tables())
			s.anchor()
			s.age()
			s.anchor()
			s.anchor()
			db := s.tables()
			s.update("/a")
			s.idle()
			s.hasGarbage = true
			s.salvageFrom(s.directory(s.ruined(db.without(s.test, "/a"), db.justKeys(s.test, "/x", "/y"))), old).guesses("/a")
		}},
		// the removed record in holds
		{"a free page has a key that was deleted long ago, and the record of its new creation is lost", func(s *ruin) {
			s.put("/a")
			free := s.tables().justKeys(s.test, "/a")
			s.remove("/a")
			s.age()
			s.withoutRecords(func() { s.update("/a") })
			s.anchor()
			s.compact()
			s.salvage(free).guesses("/a")
		}},
	})
}
