package output_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

const spoolPatience = 2 * time.Second

// slowReader takes some time for each write, and fails the one with the number failAt.
type slowReader struct {
	delay          time.Duration
	writes, failAt int
	text           strings.Builder
}

func (r *slowReader) Write(p []byte) (int, error) {
	time.Sleep(r.delay)
	r.writes++
	if r.writes == r.failAt {
		return 0, syscall.ENOSPC
	}
	return r.text.Write(p)
}

func anyAmount(int) bool { return true }

func TestASpoolWaitsAtFirstAndKeepsTheOrderOfItsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipe, began := &slowReader{delay: 300 * time.Millisecond}, time.Now()
		s := output.NewSpool(t.Context(), pipe, output.Guard(pipe), spoolPatience, anyAmount)
		var want strings.Builder
		for i := range 100 {
			fmt.Fprintln(io.MultiWriter(s.Out, &want), "key", i)
			if i == 0 && pipe.text.String() != want.String() {
				t.Error("the first write has not waited")
			}
			if i%30 == 0 {
				fmt.Fprint(s.Err, "\x1b")
				output.Raw(s.Err, "\x1b\n")
				want.WriteString(`\x1b` + "\x1b\n")
			}
		}
		if waited := time.Since(began); waited != spoolPatience {
			t.Errorf("the writes have waited for %s", waited)
		}
		err := s.Close()
		fmt.Fprint(io.MultiWriter(s.Err, &want), "error")
		if err != nil || pipe.text.String() != want.String() {
			t.Errorf("got %q, %v", pipe.text.String(), err)
		}
	})
}

func TestASpoolHoldsNoMoreThanItMay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, size, writes = 1 << 20, 64 << 10, 100
		r, w := io.Pipe()
		s := output.NewSpool(t.Context(), w, io.Discard, spoolPatience, func(bytes int) bool { return bytes <= limit })
		var accepted atomic.Int64
		go func() {
			for range writes {
				n, _ := s.Out.Write(make([]byte, size))
				accepted.Add(int64(n))
			}
			w.CloseWithError(s.Close())
		}()
		time.Sleep(time.Hour)
		if n := accepted.Load(); n < limit-size || n > limit {
			t.Errorf("it holds %d bytes", n)
		}
		if n, err := io.Copy(io.Discard, r); n != size*writes || err != nil {
			t.Errorf("read %d bytes, %v", n, err)
		}
	})
}

// A full disk can have room again at the next write.
func TestASpoolLeavesNoGapAfterAnError(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			disk, messages := &slowReader{delay: delay, failAt: 2}, new(strings.Builder)
			s := output.NewSpool(t.Context(), disk, messages, spoolPatience, anyAmount)
			var err error
			for _, text := range []string{"a", "b", "c"} {
				_, err = io.WriteString(s.Out, text)
				fmt.Fprint(s.Err, text)
			}
			if isHeld := delay > 0; isHeld == errors.Is(err, syscall.ENOSPC) {
				t.Errorf("delay %s: the last write returns %v", delay, err)
			}
			if err := s.Close(); !errors.Is(err, syscall.ENOSPC) || disk.text.String() != "a" || messages.String() != "abc" {
				t.Errorf("delay %s: wrote %q and %q, %v", delay, disk.text.String(), messages, err)
			}
		})
	}
}

func TestASpoolEndsWithItsContext(t *testing.T) {
	for _, mayHold := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			defer r.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s := output.NewSpool(ctx, w, io.Discard, spoolPatience, func(int) bool { return mayHold })
			if _, err := io.WriteString(s.Out, "a"); (err == nil) != mayHold {
				t.Errorf("may hold: %t; a write returns %v", mayHold, err)
			}
			if err := s.Close(); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("may hold: %t; Close returns %v", mayHold, err)
			}
		})
	}
}
