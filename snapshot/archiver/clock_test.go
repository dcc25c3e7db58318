package archiver_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// wrongClock is a clock that is ahead.
type wrongClock struct{ by atomic.Int64 }

func (c *wrongClock) now() time.Time { return time.Now().Add(time.Duration(c.by.Load())) }

// endOf returns the time with which the log ends.
func (r *rig) endOf() time.Time {
	r.t.Helper()
	found, err := repository.ReadContents(r.t.Context(), r.Repository, "")
	fail(r.t, err)
	if len(found.Windows) == 0 {
		return time.Time{}
	}
	return found.Windows[len(found.Windows)-1].To
}

// If the clocks of this machine and of the repository differ, that of the repository counts.
func TestTheLogHasTheTimeOfTheRepository(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	clock := &wrongClock{}
	clock.by.Store(int64(5 * time.Hour))
	r.Save.Now = clock.now
	start(t, r.Options)
	r.awaitLog()
	r.awaitArchived(r.write(5))
	if end := r.endOf(); end.IsZero() || end.After(time.Now().Add(time.Minute)) || !r.reported("ahead of the clock of the repository") {
		t.Errorf("the log ends at %s, want now, and a report: %q", end, r.events)
	}
}

// sameClock is a repository on a machine whose clock is wrong, too.
type sameClock struct {
	store.Store
	clock *wrongClock
}

func (s *sameClock) Now(context.Context) (time.Time, error) { return s.clock.now(), nil }

// A clock that was hours ahead does not spoil the times after it was set back.
func TestLongTheLogFollowsACorrectedClock(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	clock := &wrongClock{}
	clock.by.Store(int64(5 * time.Hour))
	r.Save.Now, r.Repository = clock.now, &sameClock{r.Repository, clock}
	start(t, r.Options)
	r.awaitLog()
	r.awaitArchived(r.write(5))
	if end := r.endOf(); end.Before(time.Now().Add(4 * time.Hour)) {
		t.Fatalf("the log ends at %s, want 5 hours later than now", end)
	}
	clock.by.Store(0)
	etcdtest.Until(t, "a report", func(context.Context) bool { r.write(1); return r.reported("behind the last time in the change log") })
	clock.by.Store(int64(11 * time.Minute)) // that much later
	etcdtest.Until(t, "a new base", func(context.Context) bool {
		r.write(1)
		return r.reported("saving a base: earlier times in the change log are wrong")
	})
	etcdtest.Until(t, "the right end of the log", func(context.Context) bool {
		r.write(1)
		return r.endOf().Before(time.Now().Add(time.Hour))
	})
	if r.reported("gap") {
		t.Errorf("a gap was reported: %q", r.events)
	}
}

// Marks are read once a second, and these segments are sealed much sooner.
func TestTheLastChangeBeforeAQuietTimeHasItsMark(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	for range 3 {
		revision := r.write(1)
		r.awaitArchived(revision)
		all := r.segments()
		if last := all[len(all)-1].LastMark; last == nil || last.Revision != revision {
			t.Errorf("the last mark of revision %d is %+v", revision, last)
		}
	}
}

// lateBucket is a bucket whose clock is behind.
type lateBucket struct{ store.Store }

func (lateBucket) URL() string { return "s3://late/" }

func (lateBucket) Now(context.Context) (time.Time, error) {
	return time.Now().Add(-2 * time.Minute), nil
}

func TestARestoreToATimeNamesAWrongClock(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	o, err := repository.OpenBackup(t.Context(), lateBucket{r.Repository}, "", "latest", repository.OpenOptions{Time: r.endOf()})
	fail(t, err)
	defer o.Close()
	if !strings.Contains(strings.Join(o.Notes, " "), "differ by 2 min") {
		t.Errorf("no note about the clocks: %q", o.Notes)
	}
}
