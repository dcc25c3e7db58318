package maintain

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/output"
)

// DefaultStallTimeout is how long a member may show no sign of life during a long request.
const DefaultStallTimeout = 30 * time.Second

const lifeInterval = time.Second

// Attended runs a long request, and cancels it if the member stops responding for stall (0 means
// DefaultStallTimeout). To check this, it keeps listing the members, which needs neither quorum
// nor the database: a member that defragments answers nothing else.
func Attended(ctx context.Context, client ask.Client, stall time.Duration, request func(context.Context) error) error {
	if stall <= 0 {
		stall = DefaultStallTimeout
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- request(ctx) }()
	ticker := time.NewTicker(min(lifeInterval, stall/4))
	defer ticker.Stop()
	alive := time.Now()
	for {
		select {
		case err := <-done:
			if cause := context.Cause(ctx); err != nil && cause != nil {
				return cause
			}
			return err
		case <-ticker.C:
			if responds(ctx, client, stall) {
				alive = time.Now()
			}
			if since := time.Since(alive); since >= stall {
				cancel(fmt.Errorf("the member has shown no sign of life for %s", output.Duration(since.Round(time.Second))))
			}
		}
	}
}

// responds reports whether the member responds within half of the given time.
func responds(ctx context.Context, client ask.Client, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within/2)
	defer cancel()
	_, err := client.MemberList(ctx, clientv3.WithSerializable())
	return err == nil || ask.Denied(err)
}
