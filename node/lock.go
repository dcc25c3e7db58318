package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// maintenanceLock is the lock under which one node at a time is out of service.
type maintenanceLock struct {
	*Machine
	plan    *Plan       // gets the warnings
	command string      // that wants the lock, such as "node rejoin"
	through etcd.Config // the members that serve

	// At most one of these is set.
	inEtcd *etcdlock.Lock
	local  maintain.Lock // while etcd does not grant the lock
}

// maintenanceLock returns the lock, which is not held yet. The caller sets its members.
func (m *Machine) maintenanceLock(p *Plan, command string) *maintenanceLock {
	return &maintenanceLock{Machine: m, plan: p, command: command}
}

// hold returns nil if this process has the lock now, and takes it if it is free. It does not wait.
func (l *maintenanceLock) hold(ctx context.Context) error {
	if l.local != nil {
		return nil
	}
	if held := l.inEtcd; held != nil {
		held.Client().SetEndpoints(l.through.Endpoints...)
		if left, err := held.Left(ctx); err != nil || left > 0 {
			return err
		}
		l.release(ctx) // it has expired, for example while this process was suspended
	}
	if err := l.checkFree(ctx); err != nil {
		return err
	}
	client, err := etcd.Dial(context.WithoutCancel(ctx), l.through)
	if err != nil {
		return err
	}
	l.inEtcd, err = etcdlock.Try(ctx, client, maintain.LockKey, l.owner(), etcdlock.ShortTTL)
	if err == nil {
		return nil
	}
	_ = client.Close() // it holds nothing
	if !errors.Is(err, etcdlock.ErrNoLease) {
		return err
	}
	l.local, err = l.LocalLock()
	if err == nil {
		l.plan.warn("an alarm keeps etcd from granting the maintenance lock, so only this machine is locked: start no rejoin or other maintenance elsewhere until this one is done")
	}
	return err
}

// owner is the value of the lock while the command holds it on this node.
func (l *maintenanceLock) owner() string {
	return l.command + " (" + cmp.Or(strings.Join(l.PeerURLs, ","), l.hostname()) + ")"
}

// hostname names a node that has only an API server. Its address can be the same on all nodes.
func (l *maintenanceLock) hostname() string {
	name, _ := os.Hostname() // the address is left then
	return name + " " + l.APIAddress
}

// releaseKilled ends the lock of an earlier run on this node. That run is dead, because this one has the Lock of the machine.
func (l *maintenanceLock) releaseKilled(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	_ = withClient(ctx, l.through, func(client *clientv3.Client) error { // otherwise it expires
		return etcdlock.ReleaseOwn(ctx, client, maintain.LockKey, l.owner())
	})
}

// checkFree returns an error while another process holds the lock in etcd. A lock whose time has run
// out is free: during the alarm CORRUPT, etcd cannot delete it.
func (l *maintenanceLock) checkFree(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	return withClient(ctx, l.through, func(client *clientv3.Client) error {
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

// release releases the lock, if this process has it. One that cannot be released expires within seconds.
func (l *maintenanceLock) release(ctx context.Context) {
	if held := l.inEtcd; held != nil {
		_ = errors.Join(held.Release(ctx), held.Client().Close())
	}
	if held := l.local; held != nil {
		_ = held.Release(ctx)
	}
	l.inEtcd, l.local = nil, nil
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
