//go:build full || bench

package maintain_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

type span struct{ from, to time.Time }

func (s span) overlaps(o span) bool { return s.from.Before(o.to) && o.from.Before(s.to) }

// attempt is one write.
type attempt struct {
	from, to time.Time
	err      error
}

// stream starts writes at a constant rate without waiting for earlier ones, so it shows the result
// of new requests at every moment.
type stream struct {
	mu       sync.Mutex
	attempts []attempt
}

// begin starts a stream that ends with ctx. Wait for wg before you read the result.
func begin(ctx context.Context, t testing.TB, wg *sync.WaitGroup, name string, endpoints ...string) *stream {
	t.Helper()
	const pace = 10 * time.Millisecond
	client := etcdtest.Client(t, endpoints...)
	s := &stream{}
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			wg.Go(func() {
				once, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				a := attempt{from: time.Now()}
				_, a.err = client.Put(once, fmt.Sprint("stream/", name, "/", n%100), "v")
				a.to = time.Now()
				s.mu.Lock()
				defer s.mu.Unlock()
				s.attempts = append(s.attempts, a)
			})
			select {
			case <-ctx.Done():
			case <-time.After(pace):
			}
		}
	})
	return s
}

// outside returns the attempts that do not overlap the turn.
func (s *stream) outside(turn span) []attempt {
	return slices.DeleteFunc(slices.Clone(s.attempts), func(a attempt) bool { return turn.overlaps(span{a.from, a.to}) })
}

// worst returns the longest time during which all new writes failed, and the longest duration of a
// successful write.
func worst(attempts []attempt) (failing, waiting time.Duration) {
	attempts = slices.SortedFunc(slices.Values(attempts), func(a, b attempt) int { return a.from.Compare(b.from) })
	var since time.Time // of the first of the failures in a row
	for _, a := range attempts {
		if a.err == nil {
			waiting = max(waiting, a.to.Sub(a.from))
		} else if since.IsZero() {
			since = a.from
		}
		if !since.IsZero() {
			failing = max(failing, a.from.Sub(since))
		}
		if a.err == nil {
			since = time.Time{}
		}
	}
	return failing, waiting
}

func failures(attempts []attempt) []attempt {
	return slices.DeleteFunc(slices.Clone(attempts), func(a attempt) bool { return a.err == nil })
}

// leading returns the server that is the leader.
func leading(t testing.TB, servers *etcdtest.Servers) (leads *etcdtest.Server) {
	t.Helper()
	client := etcdtest.Client(t, servers.Endpoints()...)
	etcdtest.Until(t, "a leader", func(ctx context.Context) bool {
		for _, m := range servers.Members {
			if s, err := client.Status(ctx, m.Endpoint); err == nil && s.Leader == s.Header.MemberId {
				leads = m
			}
		}
		return leads != nil
	})
	return leads
}
