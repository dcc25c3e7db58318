package maintain

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// LockKey is the prefix of the maintenance lock in etcd. It is outside the prefix of Kubernetes.
const LockKey = etcdlock.Prefix + "maintenance"

// ErrLocked means that another process holds the maintenance lock.
var ErrLocked = errors.New("another maintenance command holds the lock")

// Lock is a lock that this process holds.
type Lock interface {
	// Lost is closed when the lock is no longer held.
	Lost() <-chan struct{}
	// Check returns ErrLocked if the lock is no longer held. It asks the server, because
	// Lost is not closed in time if the process was suspended.
	Check(ctx context.Context) error
	// Follow replaces the endpoints through which the lock is held. The member through
	// which it was acquired may leave the cluster.
	Follow(endpoints []string)
	// Release releases the lock. It works even after ctx is done.
	Release(ctx context.Context) error
}

// etcdLock is the maintenance lock in etcd.
type etcdLock struct{ *etcdlock.Lock }

// AcquireLock acquires the maintenance lock in etcd. ttl must be longer than the longest expected
// defragmentation, because it can delay the renewals of the lease.
func AcquireLock(ctx context.Context, client *clientv3.Client, ttl time.Duration) (Lock, error) {
	lock, err := etcdlock.Try(ctx, client, LockKey, "", ttl)
	if errors.Is(err, etcdlock.ErrHeld) {
		return nil, lockedFor(ctx, client)
	}
	if err != nil {
		return nil, err
	}
	return etcdLock{lock}, nil
}

// lockedFor returns ErrLocked with the remaining time of the lock's lease.
func lockedFor(ctx context.Context, client *clientv3.Client) error {
	err := fmt.Errorf("%w, under the key %s/", ErrLocked, LockKey)
	if _, left, holderErr := etcdlock.Holder(ctx, client, LockKey); holderErr == nil && left > 0 {
		return hint.With(err, "wait until it finishes; if its client was killed, the lock expires within %s", output.Duration(left))
	}
	return err
}

func (l etcdLock) Follow(endpoints []string) { l.Client().SetEndpoints(endpoints...) }

// Check reads the remaining time of the lease.
func (l etcdLock) Check(ctx context.Context) error {
	left, err := l.Left(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%w: check that the lock is still held: %w", verdict.ErrUnknown, err)
	case left <= 0:
		return errLost()
	}
	return nil
}

func errLost() error {
	return fmt.Errorf("%w: this run lost the lock, so another one may have started", ErrLocked)
}

const minLockTTL = 20 * time.Second

// takeLock acquires the maintenance lock in etcd, or the local lock if etcd refuses to grant a
// lease. The TTL of the maintenance lock is minLockTTL plus three times the longest expected
// defragmentation.
func (r *maintenance) takeLock(ctx context.Context, facts cluster.Facts) error {
	if r.lock != nil {
		return nil
	}
	longest := time.Duration(0)
	for _, m := range facts.Members {
		if m.Status != nil {
			longest = max(longest, forecast(m.Status.InUseBytes))
		}
	}
	lock, err := r.tools.Lock(ctx, minLockTTL+3*longest)
	kind := "etcd"
	if errors.Is(err, etcdlock.ErrNoLease) && r.tools.LocalLock != nil {
		kind = "local"
		// Another run may have acquired the lock in etcd before the alarm.
		if err := r.ensureEtcdLockFree(ctx, facts); err != nil {
			return err
		}
		lock, err = r.tools.LocalLock()
	}
	if err != nil {
		return err
	}
	r.lock, r.tools.held, r.out.Lock = lock, lock.Check, kind
	return nil
}

// ensureLockFree returns ErrLocked if another run holds a lock that this run needs: the one in etcd,
// and also the local one if an alarm prevents etcd from granting a lease.
func (r *maintenance) ensureLockFree(ctx context.Context, facts cluster.Facts) error {
	if err := r.ensureEtcdLockFree(ctx, facts); err != nil {
		return err
	}
	noLease := len(facts.Alarmed(cluster.AlarmNoSpace))+len(facts.Alarmed(cluster.AlarmCorrupt)) > 0
	if noLease && r.tools.LocalLockFree != nil {
		return r.tools.LocalLockFree()
	}
	return nil
}

// ensureEtcdLockFree returns ErrLocked if another run holds the lock in etcd.
func (r *maintenance) ensureEtcdLockFree(ctx context.Context, facts cluster.Facts) error {
	return r.through(ctx, facts, func(ctx context.Context, client Operator) error {
		resp, err := client.Get(ctx, LockKey+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		switch {
		case err != nil && ask.Denied(err):
			return fmt.Errorf("read the maintenance lock: %w", err) // a user who may not read it cannot acquire it either
		case err != nil:
			return fmt.Errorf("%w: read the maintenance lock: %w", verdict.ErrUnknown, err)
		case resp.Count > 0:
			return hint.With(fmt.Errorf("%w, under the key %s/", ErrLocked, LockKey), "wait until it finishes")
		}
		return nil
	})
}
