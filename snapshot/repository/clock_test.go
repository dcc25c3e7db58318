package repository

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// The clock of the store counts if it agrees with the local one. With force, it is the one by
// which less is old enough.
func TestByWhichClockABackupIsOld(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ahead   time.Duration // the clock of the store
		clock   error
		trusted bool
		ended   bool
		want    time.Duration // of the result, ahead of the local time
		err     error
	}{
		"both agree":                 {0, nil, false, false, 0, nil},
		"as far apart as they may":   {-maxSkew, nil, false, false, -maxSkew, nil},
		"too far apart":              {maxSkew + time.Second, nil, false, false, maxSkew + time.Second, ErrUnsureTime},
		"forced, and it is ahead":    {time.Hour, nil, true, false, 0, nil},
		"forced, and it is behind":   {-time.Hour, nil, true, false, -time.Hour, nil},
		"the store has no clock":     {time.Hour, store.ErrNoClock, false, false, 0, ErrUnsureTime},
		"the same, forced":           {-time.Hour, store.ErrNoClock, true, false, 0, nil},
		"the user has stopped it":    {0, store.ErrNoClock, false, true, 0, context.Canceled},
		"stopped, with both in time": {0, nil, false, true, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tc.ended {
					cancel()
				}
				s := clockStore{now: time.Now().Add(tc.ahead), err: tc.clock}
				now, err := StorageNow(ctx, s, time.Now(), tc.trusted)
				if got := time.Until(now); got != tc.want || !errors.Is(err, tc.err) {
					t.Errorf("got %s ahead, %v; want %s, %v", got, err, tc.want, tc.err)
				}
			})
		})
	}
}
