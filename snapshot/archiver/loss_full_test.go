//go:build full

package archiver_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// If the whole cluster and the archiver are killed at the same moment, the last seconds are lost, and nothing else.
func TestOnlySecondsAreLostWithTheCluster(t *testing.T) {
	t.Parallel()
	const (
		rounds   = 30
		interval = 2 * time.Second
		grace    = 5 * time.Second
	)
	r := newRigOf(t, etcdtest.ServerOptions{Members: proofMembers, Elections: true})
	var worst, sum time.Duration
	for round := range rounds {
		p := r.startProcess(intervalVariable + "=" + interval.String())
		etcdtest.Until(t, "an active archiver", func(context.Context) bool { return isActive(p) })
		if round == 0 {
			r.awaitLog()
		}
		r.awaitArchived(r.write(1))
		stop := r.putMeanwhile()
		// At another moment of the interval each time.
		time.Sleep(interval + interval*time.Duration(round)/rounds) // the passing of time is what is tested
		killed := time.Now()
		var wg sync.WaitGroup
		wg.Go(p.Kill)
		for _, member := range r.servers.Members {
			wg.Go(member.Kill)
		}
		wg.Wait()
		written := stop()
		end, lost := lastArchived(t, r.Repository), time.Duration(0)
		for revision, at := range written {
			if revision > end {
				lost = max(lost, killed.Sub(at))
			}
		}
		if lost > interval+grace {
			t.Errorf("round %d: the changes of the last %s are lost, want at most %s", round, lost, interval+grace)
		}
		worst, sum = max(worst, lost), sum+lost
		r.servers.Start()
	}
	t.Logf("killed everything %d times with an interval of %s; lost %s on average, and %s at most", rounds, interval, (sum / rounds).Round(time.Millisecond), worst.Round(time.Millisecond))
}

// putMeanwhile changes a key in the background until stop is called, which returns when each revision was acknowledged.
func (r *rig) putMeanwhile() (stop func() map[int64]time.Time) {
	ctx, cancel := context.WithCancel(r.t.Context())
	written := make(map[int64]time.Time)
	done := make(chan struct{})
	go func() {
		defer close(done)
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		for ctx.Err() == nil {
			if put, err := r.client.Put(ctx, "a", "b"); err == nil {
				written[put.Header.GetRevision()] = time.Now()
			}
			<-pace.C
		}
	}()
	return func() map[int64]time.Time {
		cancel()
		<-done
		return written
	}
}
