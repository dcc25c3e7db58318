package ask_test

import (
	"context"
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

func TestTheWaitForMembersBeginsBeforeTheFirstConnection(t *testing.T) {
	t.Parallel()
	waiting, explained := false, false
	ctx := progress.WithWaits(t.Context(), func(string) func() {
		waiting = true
		return func() { waiting = false }
	})
	access := ask.Access{Dial: func(context.Context, string) (ask.Client, error) {
		explained = waiting
		return nil, errors.New("down")
	}}
	if _, err := ask.Gather(ctx, access, []string{"127.0.0.1:1"}, cluster.Options{}); !explained || waiting {
		t.Errorf("explained: %t, still waiting: %t, error: %v", explained, waiting, err)
	}
}
