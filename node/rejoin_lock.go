package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// heldLock is the maintenance lock of a rejoin. At most one of its fields is set.
type heldLock struct {
	inEtcd *etcdlock.Lock
	local  maintain.Lock // while an alarm keeps etcd from granting a lease
}

// holdLock returns nil if this process has the maintenance lock now, and takes it if it is free. It does not wait.
func (j *joining) holdLock(ctx context.Context) error {
	if j.lock.local != nil {
		return nil
	}
	if held := j.lock.inEtcd; held != nil {
		held.Client().SetEndpoints(j.voters.Endpoints...)
		if left, err := held.Left(ctx); err != nil || left > 0 {
			return err
		}
		j.releaseLock(ctx) // it has expired, for example while this process was suspended
	}
	if err := j.checkLockFree(ctx); err != nil {
		return err
	}
	client, err := etcd.Dial(context.WithoutCancel(ctx), j.voters)
	if err != nil {
		return err
	}
	j.lock.inEtcd, err = etcdlock.Try(ctx, client, maintain.LockKey, j.lockOwner(), etcdlock.ShortTTL)
	if err == nil {
		return nil
	}
	_ = client.Close() // it holds nothing
	if !errors.Is(err, etcdlock.ErrNoLease) {
		return err
	}
	j.lock.local, err = j.LocalLock()
	if err == nil {
		j.plan.warn("an alarm keeps etcd from granting the maintenance lock, so only this machine is locked: start no rejoin or other maintenance elsewhere until this one is done")
	}
	return err
}

// lockOwner is the value of the lock while a rejoin of this node holds it.
func (j *joining) lockOwner() string {
	return "node rejoin (" + strings.Join(j.PeerURLs, ",") + ")"
}

// releaseKilled ends the lock of an earlier run on this node. That run is dead, because this one has the Lock of the machine.
func (j *joining) releaseKilled(ctx context.Context) {
	_ = withClient(ctx, j.voters, func(client *clientv3.Client) error { // otherwise it expires
		return etcdlock.ReleaseOwn(ctx, client, maintain.LockKey, j.lockOwner())
	})
}

// checkLockFree returns an error while another process holds the maintenance lock in etcd. A lock whose time has run
// out is free: during the alarm CORRUPT, etcd cannot delete it.
func (j *joining) checkLockFree(ctx context.Context) error {
	return withClient(ctx, j.voters, func(client *clientv3.Client) error {
		_, left, err := etcdlock.Holder(ctx, client, maintain.LockKey)
		switch {
		case etcd.RefusesWrites(err): // some versions also refuse reads during CORRUPT
			return nil
		case err != nil:
			return fmt.Errorf("read the maintenance lock: %w", err)
		case left > 0:
			return hint.With(maintain.ErrLocked, "wait until it finishes; if it was killed, the lock expires within %s", output.Duration(left))
		}
		return nil
	})
}

// releaseLock releases the lock, if this process has it. One that cannot be released expires within seconds.
func (j *joining) releaseLock(ctx context.Context) {
	if held := j.lock.inEtcd; held != nil {
		_ = errors.Join(held.Release(ctx), held.Client().Close())
	}
	if held := j.lock.local; held != nil {
		_ = held.Release(ctx)
	}
	j.lock = heldLock{}
}

// dropRestoredLock deletes a maintenance lock that came back with the source of a restore. Its holder worked on
// another cluster, and its time begins anew, so it would delay the rejoins that follow.
func (m *Machine) dropRestoredLock(ctx context.Context, job *Job) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	_ = withClient(ctx, m.Client.At(m.LocalURL), func(client *clientv3.Client) error { // without permission, it expires
		found, err := client.Get(ctx, maintain.LockKey+"/", clientv3.WithPrefix(), clientv3.WithMaxCreateRev(job.Revision))
		if err != nil {
			return err
		}
		for _, kv := range found.Kvs {
			_, err = client.Delete(ctx, string(kv.Key))
		}
		return err
	})
}
