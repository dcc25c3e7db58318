package health_test

import (
	"context"
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

func TestTheWaitForMembersBeginsBeforeTheFirstConnection(t *testing.T) {
	t.Parallel()
	waiting, explained := false, false
	ctx := progress.WithWaits(t.Context(), func(string) func() {
		waiting = true
		return func() { waiting = false }
	})
	doors := health.Doors{Dial: func(context.Context, string) (health.Client, error) {
		explained = waiting
		return nil, errors.New("down")
	}}
	if _, err := health.Gather(ctx, doors, []string{"127.0.0.1:1"}, health.Options{}); !explained || waiting {
		t.Errorf("explained: %t, still waiting: %t, error: %v", explained, waiting, err)
	}
}
