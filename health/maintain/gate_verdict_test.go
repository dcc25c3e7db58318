package maintain

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
)

// If a member stops answering after the plan was made, the error is a verdict about the cluster,
// not a failure of the command.
func TestAClusterThatStaysUnhealthyIsAVerdict(t *testing.T) {
	for name, tc := range map[string]struct{ cause, want error }{
		"a member that does not answer": {errors.New("m2 does not answer"), health.ErrUnhealthy},
		"a member that is behind":       {checkCaughtUp(health.Facts{Members: []health.Member{{Name: "m1", Listed: true, Status: &health.Status{Index: 9000}}}}), health.ErrUnhealthy},
		"a removed member":              {errMemberGone, health.ErrUnhealthy},
		"an alarm":                      {errArmed, health.ErrUnhealthy},
		"quorum at risk":                {ErrRefused, ErrRefused},
		"no member answers":             {health.ErrUnknown, health.ErrUnknown},
	} {
		if got := verdictError(tc.cause); !errors.Is(got, tc.want) || !errors.Is(got, tc.cause) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
	doors := health.Doors{Dial: func(context.Context, string) (health.Client, error) { return nil, errors.New("refused") }, Now: time.Now}
	r := newMaintenance(Tools{Doors: doors}, []string{"http://127.0.0.1:1"}, DefragOptions{GateTimeout: time.Nanosecond})
	before := health.Facts{Members: []health.Member{{ID: 1, Listed: true, Endpoint: "http://127.0.0.1:1", Status: &health.Status{}}}}
	if _, err := r.waitUntilHealthy(t.Context(), before, true); !errors.Is(err, health.ErrUnhealthy) && !errors.Is(err, health.ErrUnknown) {
		t.Errorf("got %v, want a verdict", err)
	}
}
