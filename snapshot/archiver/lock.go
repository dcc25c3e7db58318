package archiver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
)

const (
	// lockTTL is how long a run that was killed keeps the lock.
	lockTTL = etcdlock.ShortTTL
	// relock is the time between two attempts of an active run to get the lock that etcd refused.
	relock = 10 * time.Second
)

// ErrActive means that another run archives the cluster.
var ErrActive = errors.New("another run archives this cluster")

// held is the right of this run to be active.
type held struct {
	lost    chan struct{} // closed when the run must no longer be active
	release func(ctx context.Context) error
}

// lock waits until no other run is active.
func (a *archiver) lock(ctx context.Context) (*held, error) {
	if a.Connect == nil {
		return &held{make(chan struct{}), func(context.Context) error { return nil }}, nil
	}
	for tries := 1; ; tries++ {
		h, err := a.tryLock(ctx)
		if errors.Is(err, etcdlock.ErrExpired) {
			a.begun = true // the cluster was reachable, so the next failure counts as transient
			continue
		}
		if !errors.Is(err, ErrActive) || a.Once {
			return h, err
		}
		a.observe(plan.LockBusy{})
		if tries == 1 { // without a lease, this run cannot wait for the lock in etcd
			a.note("%v; this one is on standby", err)
		}
		if err := sleep.For(ctx, lockTTL/2); err != nil {
			return nil, err
		}
	}
}

// tryLock waits for the lock. If etcd refuses to grant a lease, this run is active without the lock, or it returns
// ErrActive if another run holds it.
func (a *archiver) tryLock(ctx context.Context) (*held, error) {
	client, err := a.connectLock(ctx)
	if err != nil {
		return nil, err
	}
	if a.Once {
		_, err = etcdlock.AwaitAbandoned(ctx, client, watch.LockKey, a.note)
	}
	var lock *etcdlock.Lock
	if err == nil {
		lock, err = a.acquire(ctx, client)
	}
	switch {
	case errors.Is(err, etcdlock.ErrHeld) && a.Once:
		err = fmt.Errorf("%w: it holds the lock %s/", ErrActive, watch.LockKey)
	case errors.Is(err, etcdlock.ErrHeld):
		a.begun = true // the cluster has answered, so the settings are right
		a.observe(plan.LockBusy{})
		a.note("on standby: another run holds the lock, or was just killed; this one takes over at most %s after that run has ended", output.Duration(lockTTL))
		stop := a.followEnd(ctx, client)
		lock, err = etcdlock.Wait(ctx, client, watch.LockKey, a.lockOwner+rand.Text(), lockTTL)
		stop()
	case errors.Is(err, etcdlock.ErrNoLease):
		return a.withoutLock(ctx, client, err)
	}
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	a.record(lockGranted(lock.Key()))
	h := &held{make(chan struct{}), func(ctx context.Context) error { return errors.Join(lock.Release(ctx), client.Close()) }}
	go func() {
		awaitLoss(context.WithoutCancel(ctx), lock) // the release ends it
		close(h.lost)
	}()
	return h, nil
}

// acquire gets the lock, unless another run holds it. It releases the earlier locks of this run first: they remain if the
// cluster was unreachable at their release, and etcd renews all leases when it elects a leader.
func (a *archiver) acquire(ctx context.Context, client *clientv3.Client) (*etcdlock.Lock, error) {
	if err := etcdlock.ReleaseOwn(ctx, client, watch.LockKey, a.lockOwner); err != nil {
		return nil, err
	}
	return etcdlock.Try(ctx, client, watch.LockKey, a.lockOwner+rand.Text(), lockTTL)
}

// awaitLoss waits until a lock is no longer held, or ctx is done. Its lease continues if a user deletes its key.
func awaitLoss(ctx context.Context, lock *etcdlock.Lock) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-lock.Lost():
			return
		case <-time.After(lockTTL / 2):
		}
		asking, cancel := context.WithTimeout(ctx, time.Second)
		found, err := lock.Client().Get(asking, lock.Key(), clientv3.WithCountOnly())
		cancel()
		if err == nil && found.Count == 0 {
			return
		}
	}
}

// withoutLock makes this run active although etcd refuses to grant a lease, unless another run holds the
// lock. It gets the lock as soon as etcd allows that.
func (a *archiver) withoutLock(ctx context.Context, client *clientv3.Client, refused error) (*held, error) {
	lease, _, err := etcdlock.Holder(ctx, client, watch.LockKey)
	if err == nil && lease != 0 {
		err = ErrActive
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", err, refused), client.Close())
	}
	a.warn("archiving without a lock, because %v; make sure that no other run archives this cluster", refused)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	h, ended := &held{lost: make(chan struct{})}, make(chan struct{})
	var lock *etcdlock.Lock
	go func() {
		defer close(ended)
		lock = a.lockLater(running, client)
		if lock != nil {
			awaitLoss(running, lock)
		}
		close(h.lost)
	}()
	h.release = func(ctx context.Context) error {
		stop()
		<-ended
		if lock != nil {
			err = lock.Release(ctx)
		}
		return errors.Join(err, client.Close())
	}
	return h, nil
}

// lockLater tries to get the lock until that succeeds. It returns nil if another run has it, or if ctx is
// done.
func (a *archiver) lockLater(ctx context.Context, client *clientv3.Client) *etcdlock.Lock {
	for {
		if sleep.For(ctx, relock) != nil {
			return nil
		}
		lock, err := a.acquire(ctx, client)
		if err == nil {
			a.record(lockGranted(lock.Key()))
			a.note("etcd grants leases again; this run now holds the lock")
			return lock
		}
		if errors.Is(err, etcdlock.ErrHeld) {
			return nil
		}
	}
}
