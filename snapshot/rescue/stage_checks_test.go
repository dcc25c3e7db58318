package rescue_test

import (
	"context"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// performWithVersion is like perform, but waits until the new member has stored its cluster version. The entry that sets
// it must not come between the requests of an accident, and without it the term in a database does not count.
func performWithVersion(t *testing.T, etcd string, rules []rule) {
	first := rules[0].happen
	rules[0].happen = func(s *stage) {
		s.running[0].Await(func(context.Context) bool { return s.tables()["cluster"]["clusterVersion"] != nil })
		first(s)
	}
	perform(t, etcd, rules)
}

// askForAlarms adds entries that change nothing.
func (s *stage) askForAlarms(times int) {
	for range times {
		must(s.root[0].AlarmList(s.t.Context()))(s.test)
	}
}

// isRefusedTo sends a request that enters the WAL, and that etcd then refuses.
func (s *stage) isRefusedTo(client *clientv3.Client, op clientv3.Op) {
	s.test.Helper()
	before := s.lastIndex()
	if _, err := client.Do(s.t.Context(), op); err == nil || s.lastIndex() == before {
		s.test.Fatalf("want an entry that etcd refuses, got the error %v", err)
	}
}

// grantID asks for a lease with an ID of the client's choice.
func (s *stage) grantID(id clientv3.LeaseID, ttl int64) error {
	defer s.note()
	_, err := pb.NewLeaseClient(s.root[0].ActiveConnection()).LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{ID: int64(id), TTL: ttl})
	return err
}

// underAlarm lets something happen while an alarm is active.
func (s *stage) underAlarm(alarm pb.AlarmType, happen func()) {
	client := pb.NewMaintenanceClient(s.root[0].ActiveConnection())
	must(client.Alarm(s.t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: alarm}))(s.test)
	defer func() {
		must(client.Alarm(s.t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: 1, Alarm: alarm}))(s.test)
	}()
	happen()
}

// passesJudge requires that the judge accepts a directory.
func (s *stage) passesJudge(dir string) {
	s.test.Helper()
	if j := must(rescue.Judge(s.test.Context(), rescue.Source{Path: dir}))(s.test); j != (rescue.Judgement{}) {
		s.test.Errorf("the judge does not accept it: %+v", j)
	}
}

// rescuesExactly is like rescues, and allows no better result either.
func (s *stage) rescuesExactly(want rescue.Result, paths ...string) outcome {
	s.test.Helper()
	o := s.rescues(want, paths...)
	if o.Result != want {
		s.test.Errorf("want no more than %s: %s", want, o)
	}
	return o
}

// usesAllOf requires that each source is of the history.
func (s *stage) usesAllOf(paths ...string) {
	s.test.Helper()
	if o := (judge{t: s.test}).run(rescue.Options{}, paths...); len(o.Unused) > 0 {
		s.test.Errorf("a source is not used: %s", o)
	}
}

// usesOnlyFirst requires that the second source is not of the history.
func (s *stage) usesOnlyFirst(first, second string) outcome {
	s.test.Helper()
	o := judge{t: s.test}.run(rescue.Options{}, first, second)
	if !slices.ContainsFunc(o.Unused, func(f rescue.Finding) bool { return f.Path == second }) {
		s.test.Errorf("the second source is used: %s", o)
	}
	return o
}

// findsNoDamage requires a complete result without a false alarm.
func (s *stage) findsNoDamage(paths ...string) {
	s.test.Helper()
	if o := s.rescues(rescue.Complete, paths...); len(o.Damage) > 0 {
		s.test.Errorf("a false alarm: %s", o)
	}
}

// doubtsKey requires a partial result that lists a key.
func (s *stage) doubtsKey(key string, paths ...string) {
	s.test.Helper()
	if o := s.rescuesExactly(rescue.Partial, paths...); !o.lists(key) {
		s.test.Errorf("%s is not listed: %s", key, o)
	}
}

// isUnproven requires a partial result, whatever its keys.
func (s *stage) isUnproven(paths ...string) {
	s.test.Helper()
	if o := (judge{t: s.test}).run(rescue.Options{}, paths...); o.Result != rescue.Partial {
		s.test.Errorf("want partial: %s", o)
	}
}
