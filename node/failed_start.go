package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// failureInterval is the time between two looks at the messages of etcd.
const failureInterval = time.Second

// awaitEtcd is await for what etcd must do after its start. If etcd fails meanwhile, it returns the message of etcd
// instead of waiting for the deadline.
//
// It takes two looks that find etcd ended, because its manager starts it again, which cures a single failure.
func (m *Machine) awaitEtcd(ctx context.Context, try func(context.Context) error) error {
	waiting, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	// etcd can fail before this wait begins.
	since := time.Now().Add(-failureInterval)
	lastLook := time.Now()
	hasFailedBefore := false
	return m.await(waiting, func(once context.Context) error {
		err := try(once)
		if err == nil || time.Since(lastLook) < failureInterval {
			return err
		}
		lastLook = time.Now()
		if failure := thisnode.FailureSince(ctx, m.Root, m.Node, since); failure != nil {
			if hasFailedBefore {
				giveUp(failure)
			}
			hasFailedBefore = true
		}
		return err
	})
}

// watchStarter returns a function that says why the kubelet or systemd does not run etcd from now on, or returns nil. It
// shows the first such error at once. The wait goes on, because the next try can succeed, as with a registry that was busy.
func (m *Machine) watchStarter() func(context.Context) error {
	const interval = 5 * time.Second // a journal is slow to read
	since := time.Now()
	lastLook, wasShown := since, false
	var complaint error
	return func(ctx context.Context) error {
		if time.Since(lastLook) < interval {
			return complaint
		}
		complaint, lastLook = thisnode.StartError(ctx, m.Root, m.Node, since), time.Now()
		if complaint != nil && !wasShown {
			m.Waiting(hint.Append(complaint, "then interrupt this command, and run it again"))
			wasShown = true
		}
		return complaint
	}
}

// awaitAPIServer is await for what the API server must do after its start. While it is down, the reason for the wait
// is its last message. The wait ends at its second crash, because a restart can cure the first.
func (m *Machine) awaitAPIServer(ctx context.Context, try func(context.Context) error) error {
	waiting, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	since := time.Now().Add(-failureInterval)
	var lastLook time.Time
	message, crashes := "", 0
	return m.await(waiting, func(once context.Context) error {
		err := try(once)
		if err == nil || errors.Is(err, ErrRefused) {
			return err
		}
		if time.Since(lastLook) >= failureInterval {
			message, crashes = thisnode.APIServerCrashes(ctx, m.Root, m.APIServer, since)
			lastLook = time.Now()
		}
		if message == "" {
			return err
		}
		if crashes > 1 {
			giveUp(hint.WithSteps(fmt.Errorf("the API server exits at each start: %s", message), thisnode.AfterAPIServerCrash(m.APIServer)...))
		}
		return fmt.Errorf("%w; its last run ended with: %s", err, message)
	})
}
