// Package etcdlock provides locks in etcd. Each lock has a lease of its own, so it expires if
// its process is killed.
package etcdlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Prefix is the beginning of the keys of all locks of etcdkit.
const Prefix = "etcdkit/lock/"

// ShortTTL is the time to live of a lock that another process must take over soon after its holder was killed.
const ShortTTL = 10 * time.Second

var (
	// ErrHeld means that another process holds the lock.
	ErrHeld = errors.New("another process holds the lock")
	// ErrNoLease means that etcd refuses to grant the lease of the lock, because alarm NOSPACE or
	// CORRUPT is armed.
	ErrNoLease = errors.New("etcd refuses to grant a lease")
	// ErrExpired means that the lease of a process ended while it waited for the lock.
	ErrExpired = concurrency.ErrSessionExpired
)

// The user can allow more time than these limits.
const (
	requestTimeout = 5 * time.Second
	// releaseTimeout limits the release of a lock. After it, the lease expires by itself.
	releaseTimeout = 10 * time.Second
)

// Lock is a lock that this process holds.
type Lock struct {
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

// Try acquires the lock with a key, or returns ErrHeld. The key of this holder gets the value.
func Try(ctx context.Context, client *clientv3.Client, key, value string, ttl time.Duration) (*Lock, error) {
	return acquire(ctx, client, key, ttl, func(l *Lock) error { return l.try(ctx, key, value) })
}

// Wait acquires the lock with a key as soon as no other process holds it. The key of this holder gets the value.
func Wait(ctx context.Context, client *clientv3.Client, key, value string, ttl time.Duration) (*Lock, error) {
	return acquire(ctx, client, key, ttl, func(l *Lock) error {
		// A restored cluster may lack this lease.
		waiting, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.session.Ctx(), cancel)()
		err := concurrency.ErrLocked
		for errors.Is(err, concurrency.ErrLocked) {
			if err = l.awaitTurn(waiting, key, value); err == nil {
				err = l.try(waiting, key, value)
			}
		}
		if ctx.Err() == nil && waiting.Err() != nil {
			return ErrExpired
		}
		return err
	})
}

// try takes the lock if it is free, or if this process is the first in its queue.
func (l *Lock) try(ctx context.Context, key, value string) error {
	ctx, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	if err := cmp.Or(l.removeCopies(ctx, key), l.putValue(ctx, key, value)); err != nil {
		return err
	}
	return l.mutex.TryLock(ctx)
}

// removeCopies deletes the keys of a lock that have no lease. No process holds them: make-mirror or an import has copied them.
func (l *Lock) removeCopies(ctx context.Context, key string) error {
	found, err := l.Client().Get(ctx, key+"/", clientv3.WithPrefix())
	for i := 0; err == nil && i < len(found.Kvs); i++ {
		if name := string(found.Kvs[i].Key); found.Kvs[i].Lease == 0 {
			_, err = l.Client().Txn(ctx).If(clientv3.Compare(clientv3.LeaseValue(name), "=", 0)).Then(clientv3.OpDelete(name)).Commit()
		}
	}
	return err
}

// awaitTurn joins the queue of the lock, and waits until no other process is before this one. It polls, because a watch on a member
// that hangs or is cut off never reports the release, while the other members renew the lease: all later processes would wait forever.
func (l *Lock) awaitTurn(ctx context.Context, key, value string) error {
	const every = 500 * time.Millisecond
	joining, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	if err := l.putValue(joining, key, value); err != nil {
		return err
	}
	for timeout := 2 * every; sleep.For(ctx, every) == nil; {
		asking, cancel := context.WithTimeout(ctx, timeout) // the next request goes to the next member
		first, err := l.Client().Get(asking, key+"/", clientv3.WithFirstCreate()...)
		cancel()
		switch {
		case err != nil && timeout > requestTimeout: // this process would not see its turn, so it leaves the queue
			return err
		case err != nil:
			timeout *= 2
		case len(first.Kvs) == 0 || first.Kvs[0].Lease == 0 || clientv3.LeaseID(first.Kvs[0].Lease) == l.session.Lease():
			return nil
		default:
			timeout = 2 * every
		}
	}
	return ctx.Err()
}

// putValue creates the key of this holder before the mutex does, which would leave its value empty.
func (l *Lock) putValue(ctx context.Context, key, value string) error {
	if value == "" {
		return nil
	}
	lease := l.session.Lease()
	_, err := l.Client().Put(ctx, fmt.Sprintf("%s/%x", key, lease), value, clientv3.WithLease(lease))
	return err
}

func acquire(ctx context.Context, client *clientv3.Client, key string, ttl time.Duration, lock func(*Lock) error) (*Lock, error) {
	grantCtx, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	grant, err := client.Grant(grantCtx, int64(ttl.Seconds()))
	if err != nil {
		return nil, explain(err)
	}
	// The lock must survive a signal until the running step ends.
	held := context.WithoutCancel(ctx)
	session, err := concurrency.NewSession(client, concurrency.WithLease(grant.ID), concurrency.WithContext(held))
	if err != nil {
		return nil, explain(err)
	}
	l := &Lock{session, concurrency.NewMutex(session, key)}
	if err := lock(l); err != nil {
		_ = l.closeSession(ctx)
		return nil, explain(err)
	}
	go l.renew()
	return l, nil
}

func explain(err error) error {
	switch {
	case errors.Is(err, concurrency.ErrLocked):
		err = ErrHeld
	case etcd.RefusesWrites(err):
		err = fmt.Errorf("%w: %w", ErrNoLease, err)
	}
	return fmt.Errorf("acquire lock: %w", err)
}

// Holder returns the lease of the process that holds the lock with a key, with its remaining time. The
// lease is 0 if the lock is free.
func Holder(ctx context.Context, client *clientv3.Client, key string) (lease clientv3.LeaseID, left time.Duration, err error) {
	ctx, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	first := append(clientv3.WithFirstCreate(), clientv3.WithPrefix())
	resp, err := client.Get(ctx, key+"/", first...)
	if err != nil || len(resp.Kvs) == 0 {
		return 0, 0, err
	}
	lease = clientv3.LeaseID(resp.Kvs[0].Lease)
	ttl, err := client.TimeToLive(ctx, lease)
	if err != nil {
		return lease, 0, err
	}
	return lease, time.Duration(ttl.TTL) * time.Second, nil
}

// ReleaseOwn releases each lock with a key whose value begins with owner. The caller must no longer rely on these
// locks. A lock that etcd does not release expires by itself.
func ReleaseOwn(ctx context.Context, client *clientv3.Client, key, owner string) error {
	ctx, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	all, err := client.Get(ctx, key+"/", clientv3.WithPrefix())
	if err != nil {
		return explain(err)
	}
	for _, kv := range all.Kvs {
		if owner != "" && strings.HasPrefix(string(kv.Value), owner) {
			_, _ = client.Revoke(ctx, clientv3.LeaseID(kv.Lease))
		}
	}
	return nil
}

// Lost returns a channel that is closed when the lock is no longer held. It is closed too late if the
// process was suspended.
func (l *Lock) Lost() <-chan struct{} { return l.session.Done() }

// Key returns the key of this holder, which contains the ID of its lease.
func (l *Lock) Key() string { return l.mutex.Key() }

// Client returns the client through which the lock is held.
func (l *Lock) Client() *clientv3.Client { return l.session.Client() }

// Left returns the remaining time of the lock, which is not positive if the lock was lost.
func (l *Lock) Left(ctx context.Context) (time.Duration, error) {
	ctx, cancel := etcd.Bound(ctx, requestTimeout)
	defer cancel()
	left, err := l.Client().TimeToLive(ctx, l.session.Lease())
	if err != nil {
		return 0, err
	}
	return time.Duration(left.TTL) * time.Second, nil
}

// Release revokes the lease, which removes the key. It works even after ctx is done.
func (l *Lock) Release(ctx context.Context) error {
	defer progress.Waiting(ctx, "the cluster to release the lock")()
	if err := l.closeSession(ctx); err != nil {
		return fmt.Errorf("release lock: %w", err)
	}
	return nil
}

// closeSession works like Session.Close, but has a timeout and retries. The client may first ask
// a member that is stopping, for example because it was just removed.
func (l *Lock) closeSession(ctx context.Context) error {
	ctx, cancel := etcd.Bound(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	l.session.Orphan()
	for {
		_, err := l.Client().Revoke(ctx, l.session.Lease())
		if err == nil || etcd.Is(err, rpctypes.ErrLeaseNotFound) {
			return nil
		}
		if sleep.For(ctx, releaseTimeout/20) != nil {
			return err
		}
	}
}
