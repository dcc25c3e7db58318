package maintain

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// If a member stops answering after the plan was made, the error is a verdict about the cluster,
// not a failure of the command.
func TestAClusterThatStaysUnhealthyIsAVerdict(t *testing.T) {
	for name, tc := range map[string]struct{ cause, want error }{
		"a member that does not answer": {errors.New("m2 does not answer"), verdict.ErrUnhealthy},
		"a member that is behind":       {checkCaughtUp(cluster.Facts{Members: []cluster.Member{{Name: "m1", Listed: true, Status: &cluster.Status{Index: 9000}}}}), verdict.ErrUnhealthy},
		"a removed member":              {errMemberGone, verdict.ErrUnhealthy},
		"an alarm":                      {errArmed, verdict.ErrUnhealthy},
		"quorum at risk":                {ErrRefused, ErrRefused},
		"no member answers":             {verdict.ErrUnknown, verdict.ErrUnknown},
	} {
		if got := verdictError(tc.cause); !errors.Is(got, tc.want) || !errors.Is(got, tc.cause) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
	access := ask.Access{Dial: func(context.Context, string) (ask.Client, error) { return nil, errors.New("refused") }, Now: time.Now}
	r := newMaintenance(Tools{Doors: access}, []string{"http://127.0.0.1:1"}, DefragOptions{GateTimeout: time.Nanosecond})
	before := cluster.Facts{Members: []cluster.Member{{ID: 1, Listed: true, Endpoint: "http://127.0.0.1:1", Status: &cluster.Status{}}}}
	if _, err := r.waitUntilHealthy(t.Context(), before, true); !errors.Is(err, verdict.ErrUnhealthy) && !errors.Is(err, verdict.ErrUnknown) {
		t.Errorf("got %v, want a verdict", err)
	}
}
