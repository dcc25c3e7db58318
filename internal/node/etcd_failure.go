package node

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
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
		if failure := diagnosis.FailureSince(ctx, root(), m.Node, since); failure != nil {
			if hasFailedBefore {
				giveUp(failure)
			}
			hasFailedBefore = true
		}
		return err
	})
}
