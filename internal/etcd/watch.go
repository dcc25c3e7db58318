package etcd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

const (
	// leaderWait is how long a watch waits for a leader.
	leaderWait  = time.Minute
	resumeEvery = 250 * time.Millisecond
)

// Watch watches a key from a revision on, or from now on if that is 0. etcd ends a watch on a member without a leader, such as one
// that has just restarted. Watch then resumes at the next revision, unless no leader returns within leaderWait. A watch that has
// never started fails at once. The responses always include the progress, for which a [NewProgressWatcher] also asks.
func Watch(ctx context.Context, watcher clientv3.Watcher, key string, from int64, opts ...clientv3.OpOption) clientv3.WatchChan {
	w := &resumingWatch{next: from, out: make(chan clientv3.WatchResponse)}
	open := func() clientv3.WatchChan {
		return watcher.Watch(clientv3.WithRequireLeader(ctx), key, append(slices.Clip(opts), clientv3.WithRev(w.next), clientv3.WithCreatedNotify(), clientv3.WithProgressNotify())...)
	}
	first := open() // the caller may rely on the watch as soon as Watch returns
	go func() {
		defer close(w.out)
		end := w.forward(ctx, first)
		for isPassing(end.Err()) && time.Since(w.lastServed) < GivenTimeout(ctx, leaderWait) && sleep.For(ctx, resumeEvery) == nil {
			end = w.forward(ctx, open())
		}
		if end.Err() != nil {
			w.send(ctx, end)
		}
	}()
	return w.out
}

// resumingWatch is what lasts from one attempt of a watch to the next.
type resumingWatch struct {
	out        chan clientv3.WatchResponse
	next       int64     // the first revision that was not passed on
	lastServed time.Time // the end of the last attempt that a member has accepted
}

// forward passes on the responses of one attempt, and returns the one that has ended it, if there is one.
func (w *resumingWatch) forward(ctx context.Context, responses clientv3.WatchChan) (end clientv3.WatchResponse) {
	accepted := false
	for resp := range responses {
		switch {
		case resp.Err() != nil:
			end = resp
		case resp.Created:
			accepted = true
			if now := resp.Header.GetRevision(); w.next == 0 && now > 0 { // a proxy reports no revision
				w.next = now + 1
			}
		case resp.IsProgressNotify():
			w.next = max(w.next, resp.Header.GetRevision()+1)
			w.send(ctx, resp)
		default:
			// If the library reconnects before the first event, it starts one revision too early.
			resp.Events = slices.DeleteFunc(resp.Events, func(e *clientv3.Event) bool { return e.Kv.GetModRevision() < w.next })
			if n := len(resp.Events); n > 0 {
				w.next = resp.Events[n-1].Kv.GetModRevision() + 1
				w.send(ctx, resp)
			}
		}
	}
	if accepted {
		w.lastServed = time.Now()
	}
	return end
}

func (w *resumingWatch) send(ctx context.Context, resp clientv3.WatchResponse) {
	select {
	case w.out <- resp:
	case <-ctx.Done():
	}
}

// isPassing reports whether another attempt may succeed. err is nil if the library has dropped it, because the reader was busy.
func isPassing(err error) bool {
	if err == nil || strings.Contains(err.Error(), rpctypes.ErrInvalidAuthToken.Error()) { // each attempt logs in again
		return true
	}
	told, ok := errors.AsType[rpctypes.EtcdError](err)
	return ok && told.Code() == codes.Unavailable
}
