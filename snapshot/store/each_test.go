package store_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

func TestEachRunsTheFirstCallAloneAndTheOthersSideBySide(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := store.Each(1+2*store.AtOnce, func(i int) error {
			if round := (i + store.AtOnce - 1) / store.AtOnce; time.Since(start) != time.Duration(round)*time.Second {
				t.Errorf("call %d begins after %s, want round %d", i, time.Since(start), round)
			}
			time.Sleep(time.Second)
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestEachBeginsNoCallAfterAFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		err := store.Each(100, func(i int) error {
			calls.Add(1)
			time.Sleep(time.Duration(100-i) * time.Second)
			if i == 0 {
				return nil
			}
			return fmt.Errorf("%d: %w", i, store.ErrUnreachable)
		})
		if !errors.Is(err, store.ErrUnreachable) || err.Error()[:2] != "1:" || calls.Load() != 1+store.AtOnce {
			t.Errorf("%v after %d calls, want the error of call 1 after %d", err, calls.Load(), 1+store.AtOnce)
		}
	})
}
