package rescue_test

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

// These accidents continue rules_test.go for the gate. A refused request is no lost write, and must not appear in a
// partial result unlisted.

func TestRulesOfAlarms(t *testing.T) {
	t.Parallel()
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// the switches in accepts and in idleWrites
		{"no damage: an alarm has refused a put, and is disarmed", isHarmless(func(s *stage) {
			s.underAlarm(pb.AlarmType_NOSPACE, func() { s.isRefusedTo(s.root[0], s.putOf("/a")) })
		})},
		// needsSpace
		{"NOSPACE refuses a put, but no deletion", func(s *stage) {
			s.underAlarm(pb.AlarmType_NOSPACE, func() {
				s.isRefusedTo(s.root[0], s.putOf("/a"))
				s.accepts(s.file(s.tables()))
				staleLeafLacks(func(s *stage) { s.do(clientv3.OpDelete("/first")) })(s)
			})
		}},
		// the type of the alarm
		{"no damage: CORRUPT refuses a deletion", func(s *stage) {
			s.underAlarm(pb.AlarmType_CORRUPT, func() {
				s.isRefusedTo(s.root[0], clientv3.OpDelete("/first"))
				s.accepts(s.file(s.tables()))
			})
		}},
		// the missing index and the damaged state in accepts
		{"an alarm from before the WAL has refused a put, and the alarms are lost", func(s *stage) {
			s.do(clientv3.OpDelete("/first"))
			s.underAlarm(pb.AlarmType_NOSPACE, func() {
				s.purge()
				db := s.tables().withEmpty("alarm")
				s.isRefusedTo(s.root[0], s.putOf("/a"))
				s.askForAlarms(1) // so the put is known to be committed
				s.doubtsKey("/a", s.directory(nil))
				s.doubtsKey("/a", s.directory(s.file(db.withGarbageIn("alarm"))))
			})
		}},
	})
}

func TestRulesOfPermissions(t *testing.T) {
	t.Parallel()
	var pods, admin *clientv3.Client
	allow := func(s *stage, key string, permission clientv3.PermissionType) {
		must(s.root[0].RoleGrantPermission(s.t.Context(), "pods", key, clientv3.GetPrefixRangeEnd(key), permission))(s.test)
	}
	// withUsers enables authentication once, and purges the WAL after that.
	withUsers := func(happen func(*stage)) func(*stage) {
		return func(s *stage) {
			if ctx, root := s.t.Context(), s.root[0]; pods == nil {
				for _, name := range []string{"root", "pods"} {
					must(root.RoleAdd(ctx, name))(s.test)
				}
				for _, user := range []struct{ name, role string }{{"root", "root"}, {"admin", "root"}, {"pods", "pods"}} {
					must(root.UserAdd(ctx, user.name, "password"))(s.test)
					must(root.UserGrantRole(ctx, user.name, user.role))(s.test)
				}
				allow(s, "/pods/", clientv3.PermissionType(clientv3.PermReadWrite))
				allow(s, "/nodes/", clientv3.PermissionType(clientv3.PermRead))
				must(root.AuthEnable(ctx))(s.test)
				s.connectAll()
				pods = connect(s.t, s.running[0], s.clients[0], "pods")
				admin = connect(s.t, s.running[0], s.clients[0], "admin")
				s.purge()
			}
			happen(s)
		}
	}
	performWithVersion(t, reference.Path(t, reference.Etcd37), []rule{
		// permits
		{"a stale leaf lacks the permitted write of a user", withUsers(func(s *stage) {
			for _, client := range []*clientv3.Client{pods, admin} {
				s.purge()
				staleLeafLacks(func(s *stage) {
					must(client.Txn(s.t.Context()).If(hasRevision("/pods/a", s.now().keys["/pods/a"].GetModRevision())).
						Then(s.putOf("/pods/a")).Else(clientv3.OpGet("/pods/a")).Commit())(s.test)
					s.note()
				})(s)
			}
		})},
		// root in acceptsByState
		{"a stale leaf lacks a write of root with a lease", withUsers(staleLeafLacks(func(s *stage) {
			s.do(s.putOf("/a", clientv3.WithLease(s.grant())))
		}))},
		// permits; isOneKey; readsNoOtherKey
		{"no damage: a user lacks a permission", withUsers(isHarmless(func(s *stage) {
			lease := s.grant()
			s.do(s.putOf("/secret", clientv3.WithLease(lease)))
			put := s.putOf("/pods/a")
			s.isRefusedTo(pods, s.putOf("/secrets/a"))
			s.isRefusedTo(pods, s.putOf("/nodes/a"))
			s.isRefusedTo(pods, s.putOf("/pods/a", clientv3.WithLease(lease)))
			s.isRefusedTo(pods, clientv3.OpTxn(nil, []clientv3.Op{put, clientv3.OpDelete("/pods/b", clientv3.WithRange("/z"))}, nil))
			s.isRefusedTo(pods, clientv3.OpTxn([]clientv3.Cmp{hasRevision("/pods/a", 0)}, []clientv3.Op{put}, []clientv3.Op{clientv3.OpGet("/secret")}))
		}))},
		// hasSameRoles for a user
		{"no damage: a user gets the permission afterwards", withUsers(isHarmless(func(s *stage) {
			s.isRefusedTo(pods, s.putOf("/later/a"))
			allow(s, "/later/", clientv3.PermissionType(clientv3.PermReadWrite))
		}))},
		// hasSameRoles for root
		{"no damage: root has sent an outdated token", withUsers(func(s *stage) {
			before := s.tables()
			s.put("/a")
			edit := withOutdatedToken(s.lastIndex())
			s.passesJudge(withEditedWAL(s.test, s.directory(s.file(before.at(s.tables()))), edit))
		})},
		// the range in isOneKey; the comparison in readsNoOtherKey
		{"a leaf is lost, and etcd has refused requests that reach beyond a permission", withUsers(func(s *stage) {
			s.putFiller()
			s.put("/pods/a", "/other")
			file := s.withLostLeaf(s.tables())
			s.isRefusedTo(pods, clientv3.OpDelete("/pods/a", clientv3.WithRange("/pods1")))
			s.doubtsKey("/pods/a", s.directory(file))
			s.isRefusedTo(pods, when(exists("/other"), s.putOf("/pods/b")))
			s.doubtsKey("/pods/b", s.directory(file))
		})},
		// hasUnknownUser
		{"the users are lost, and one of them has created a key", withUsers(func(s *stage) {
			file := s.file(s.tables().withEmpty("authUsers").withGarbageIn("authUsers"))
			must(pods.Do(s.t.Context(), s.putOf("/pods/a")))(s.test)
			s.note()
			s.salvages("/pods/a", s.directory(file))
		})},
	})
}
