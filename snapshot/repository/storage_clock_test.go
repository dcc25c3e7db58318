package repository

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// clockStore is a store of which only the clock is asked.
type clockStore struct {
	store.Store
	now time.Time
	err error
}

func (s clockStore) Now(context.Context) (time.Time, error) { return s.now, s.err }
func (clockStore) URL() string                              { return "s3://bucket/" }

// Ages count by the storage's clock if the local one agrees with it within five
// minutes. With --force the earlier clock counts, by which less is old enough to go.
func TestWhichClockAgesCountBy(t *testing.T) {
	t.Parallel()
	local := time.Unix(1_000_000, 0)
	silent := errors.New("no answer")
	for name, tc := range map[string]struct {
		ahead   time.Duration // of the storage
		err     error
		trusted bool
		want    time.Duration // from the local clock
		unsure  bool
	}{
		"both agree":                {0, nil, false, 0, false},
		"five minutes ahead":        {5 * time.Minute, nil, false, 5 * time.Minute, false},
		"five minutes behind":       {-5 * time.Minute, nil, false, -5 * time.Minute, false},
		"more ahead":                {5*time.Minute + 1, nil, false, 5*time.Minute + 1, true},
		"more behind":               {-5*time.Minute - 1, nil, false, -5*time.Minute - 1, true},
		"no answer":                 {0, silent, false, 0, true},
		"forced, an hour ahead":     {time.Hour, nil, true, 0, false},
		"forced, an hour behind":    {-time.Hour, nil, true, -time.Hour, false},
		"forced, without an answer": {0, silent, true, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := StorageNow(t.Context(), clockStore{now: local.Add(tc.ahead), err: tc.err}, local, tc.trusted)
			if got.Sub(local) != tc.want || errors.Is(err, ErrUnsureTime) != tc.unsure || (err != nil) != tc.unsure {
				t.Errorf("got %s from the local clock, %v", got.Sub(local), err)
			}
			if tc.unsure && tc.err == nil && hint.Of(err) == "" {
				t.Error("no hint about clocks that disagree")
			}
		})
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := StorageNow(ended, clockStore{err: silent}, local, false); !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnsureTime) {
		t.Errorf("interrupted: got %v", err)
	}
}

// A machine whose clock is late must not take old backups for young ones.
func TestALateClockMakesNoBackupYounger(t *testing.T) {
	t.Parallel()
	local := time.Unix(1_000_000, 0)
	for name, tc := range map[string]struct {
		store store.Store
		want  time.Duration
		notes int
	}{
		"five minutes late": {clockStore{now: local.Add(5 * time.Minute)}, 0, 0},
		"an hour late":      {clockStore{now: local.Add(time.Hour)}, time.Hour, 1},
		"an hour ahead":     {clockStore{now: local.Add(-time.Hour)}, 0, 0},
		"no answer":         {clockStore{now: local.Add(time.Hour), err: errors.New("no answer")}, 0, 0},
	} {
		if now, notes := nowForAge(t.Context(), tc.store, local, false); now.Sub(local) != tc.want || len(notes) != tc.notes {
			t.Errorf("%s: %s after the local clock, notes %q", name, now.Sub(local), notes)
		}
	}
}

// A backup that could not be read may be the younger one that is missing.
func TestAnUnreadBackupMakesABadAgeUncertain(t *testing.T) {
	t.Parallel()
	unread := []*Backup{{Name: "u", Problem: "input/output error", Unreadable: true}}
	if j := (judged{err: ErrTooOld, problem: "old"}).withUnread(unread); !errors.Is(j.err, ErrUnread) || j.problem != j.note || j.note == "" {
		t.Errorf("too old: got %+v, want it uncertain", j)
	}
	if j := (judged{}).withUnread(unread); j.err != nil || j.note == "" {
		t.Errorf("young enough: got %+v, want a note", j)
	}
	if j := (judged{err: ErrClock, note: "clock"}).withUnread(unread); !errors.Is(j.err, ErrUnread) || j.note != "clock" {
		t.Errorf("a wrong clock: got %+v, want its note kept", j)
	}
	if j := (judged{err: ErrTooOld}).withUnread(nil); !errors.Is(j.err, ErrTooOld) {
		t.Errorf("all were read: got %+v", j)
	}
}

func TestAnAgeAtItsLimitIsAllowed(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_000_000, 0)
	for age, want := range map[time.Duration]error{time.Hour: nil, time.Hour + time.Second: ErrTooOld} {
		if j := judgeAge("good backup", []dated{{"b", now.Add(-age)}}, time.Hour, now); !errors.Is(j.err, want) || *j.age != age.Seconds() {
			t.Errorf("%s old: got %v, want %v", age, j.err, want)
		}
	}
	for ahead, want := range map[time.Duration]bool{maxSkew: false, maxSkew + 1: true} {
		if got := InFuture(now.Add(ahead), now); got != want {
			t.Errorf("%s ahead is in the future: got %t", ahead, got)
		}
	}
}
