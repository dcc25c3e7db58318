package etcdlock

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

const (
	// renewEvery is the time between two renewals of a lease. It does not depend on the TTL, so other processes
	// soon see that the holder is alive. It exceeds a second, which is the unit of the remaining time.
	renewEvery = 1500 * time.Millisecond
	pollEvery  = 100 * time.Millisecond
)

// renew renews the lease until the lock is released or lost.
func (l *Lock) renew() {
	for ctx := l.session.Ctx(); sleep.For(ctx, renewEvery) == nil; {
		_, _ = l.Client().KeepAliveOnce(ctx, l.session.Lease()) // the session renews it too, and notices a loss
	}
}

// AwaitAbandoned waits until a lock that is not renewed has expired. Its process was killed, or the cluster was
// restored from a backup that contains the lock. expired is false if the lock was free from the start. The error is
// ErrHeld as soon as a holder proves to be alive. note is called if the wait takes longer than a moment.
//
// The lease is never revoked: a holder that is blocked by a defragmentation relies on all of its time.
func AwaitAbandoned(ctx context.Context, client *clientv3.Client, key string, note func(format string, args ...any)) (expired bool, err error) {
	var last observation
	for started, noted := time.Now(), false; ; {
		now := observation{at: time.Now()}
		now.lease, now.left, err = Holder(ctx, client, key)
		switch {
		case err != nil:
			return false, fmt.Errorf("read the lock %s/: %w", key, err)
		case last.lease != 0 && now.contradicts(last):
			return false, ErrHeld
		case now.lease == 0:
			return last.lease != 0, nil
		case !noted && time.Since(started) > 2*renewEvery:
			noted = true
			note("the lock %s/ is not being renewed: its process was killed, or the cluster was restored from a backup; waiting %d s until it expires",
				key, max(0, int(now.left.Seconds()))+1)
		}
		if now.lease != last.lease || (now.left >= 0 && now.left < last.left) {
			last = now
		}
		if err := sleep.For(ctx, pollEvery); err != nil {
			return false, err
		}
	}
}

// observation is the holder of a lock at one moment.
type observation struct {
	at    time.Time
	lease clientv3.LeaseID // 0 if the lock is free
	left  time.Duration
}

// contradicts reports whether the lease of an earlier observation failed to expire normally: it was released early,
// was renewed, or is overdue.
func (o observation) contradicts(earlier observation) bool {
	overdue := time.Since(earlier.at) - earlier.left
	if o.lease != earlier.lease {
		return overdue < 0
	}
	return o.left > earlier.left || overdue > releaseTimeout
}
