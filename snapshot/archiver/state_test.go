package archiver

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestWhenABaseIsDue(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	end := watch.Position{Lineage: "l", First: 100, Auth: mvccdb.Auth{AuthRevision: 5}}
	for name, tc := range map[string]struct {
		age     time.Duration
		lineage string // of the base
		change  func(*state)
		want    string // part of the reason
	}{
		"nothing new":               {time.Hour, "l", func(*state) {}, ""},
		"a day later":               {24 * time.Hour, "l", func(*state) {}, "older than"},
		"a base of another log":     {time.Hour, "x", func(*state) {}, "has no base"},
		"a gap after the base":      {time.Hour, "l", func(s *state) { s.apply(nil, endMoved{Lineage: "l", First: 200}) }, "has no base"},
		"a log that begins with it": {time.Hour, "l", func(s *state) { s.apply(nil, endMoved{Lineage: "l", First: 51}) }, ""},
		"a small log": {time.Hour, "l", func(s *state) {
			s.apply(nil, segmentStored{&changelog.Manifest{Last: 100, StoredBytes: plan.LeastLog}})
		}, ""},
		"a large change log": {time.Hour, "l", func(s *state) {
			s.apply(nil, segmentStored{&changelog.Manifest{Last: 100, StoredBytes: plan.LeastLog + 1}})
		}, "larger"},
		"changed users":               {time.Hour, "l", func(s *state) { s.apply(nil, markRead{auth: mvccdb.Auth{AuthRevision: 6}}) }, "users"},
		"changed users, a young base": {time.Minute, "l", func(s *state) { s.apply(nil, markRead{auth: mvccdb.Auth{AuthRevision: 6}}) }, ""},
		"authentication turned on":    {time.Hour, "l", func(s *state) { s.apply(nil, markRead{auth: mvccdb.Auth{AuthRevision: 5, AuthEnabled: true}}) }, "users"},
		"another log begins":          {48 * time.Hour, "l", func(s *state) { s.apply(plan.Found{Reason: plan.OtherHistory}) }, ""},
	} {
		var s state
		s.BaseEvery = DefaultBaseEvery
		s.apply(nil, logFound{&end, &repository.Manifest{Lineage: tc.lineage, Revision: 50, CreatedAt: now.Add(-tc.age), StoredBytes: 1000}})
		tc.change(&s)
		if got := s.describe(s.due(now)); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestAnHourIsMergedSoonAfterItsEnd(t *testing.T) {
	t.Parallel()
	hour := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for past, want := range map[time.Duration]time.Duration{0: time.Minute, time.Minute: time.Hour, 40 * time.Minute: 21 * time.Minute} {
		if got := untilMerge(hour.Add(past)); got != want {
			t.Errorf("%s after the hour: %s, want %s", past, got, want)
		}
	}
}

func TestTheBacklogInABaseDoesNotRequireAnotherBase(t *testing.T) {
	t.Parallel()
	s, now := new(state), time.Now()
	s.BaseEvery = time.Hour
	s.apply(nil, baseStored{&repository.Manifest{Revision: 10, CreatedAt: now}})
	for last := int64(9); last <= 11; last++ {
		s.apply(nil, segmentStored{&changelog.Manifest{Last: last, StoredBytes: 2 * plan.LeastLog}})
		if reason := s.describe(s.due(now)); (reason != "") != (last > 10) {
			t.Errorf("after revision %d, the reason for a new base is %q", last, reason)
		}
	}
}

func TestAFailureIsReportedOnceForAllSegments(t *testing.T) {
	t.Parallel()
	reports := 0
	a := &archiver{Report: func(Event) { reports++ }}
	for _, text := range []string{"08-14-7b777ce4-68a47fcc: denied", "08-19-7b777ce4-a554bf78: denied", "08-19-7b777ce4-599d6142: timed out"} {
		a.reportFailure(errors.New(text), "retrying")
	}
	if reports != 2 {
		t.Errorf("got %d reports, want one for each cause", reports)
	}
}

func TestEachReasonForABaseHasAText(t *testing.T) {
	t.Parallel()
	for why := plan.NoLog; why <= plan.NewUsers; why <<= 1 {
		if new(state).describe(why) == "" {
			t.Errorf("reason %b has none", why)
		}
	}
}

func TestSlowUploadsAreReportedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reports atomic.Int64
		o := &outbox{archiver: &archiver{Report: func(Event) { reports.Add(1) }}}
		for i, upload := range []struct {
			takes   time.Duration
			reports int64
		}{{time.Second, 0}, {time.Minute, 1}, {time.Minute, 1}, {time.Second, 1}, {time.Minute, 2}} {
			done := o.reportIfSlow(&changelog.Manifest{})
			time.Sleep(upload.takes)
			if reports.Load() != upload.reports {
				t.Errorf("%d reports during upload %d, want %d", reports.Load(), i, upload.reports)
			}
			done()
		}
	})
}
