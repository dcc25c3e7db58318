package maintain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// gateRun is a maintenance of three simulated members, which were healthy when it began.
type gateRun struct {
	*maintenance
	w      *world
	facts  cluster.Facts
	cancel func()
}

// gateCase changes a gateRun, and says how and when a step of it ends.
type gateCase struct {
	change func(*gateRun)
	want   error
	after  time.Duration
}

func checkGate(t *testing.T, step func(context.Context, *gateRun) error, cases map[string]gateCase) {
	t.Helper()
	for name, tc := range cases {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			w, endpoints := soundWorld(t, 3)
			g := &gateRun{maintenance: newMaintenance(w.tools(), endpoints, DefragOptions{All: true}), w: w, cancel: cancel}
			var err error
			g.facts, err = g.plan(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if tc.change != nil {
				tc.change(g)
			}
			start := time.Now()
			if err := step(ctx, g); !errors.Is(err, tc.want) || time.Since(start) != tc.after {
				t.Errorf("%s: got %v after %s, want %v after %s", name, err, time.Since(start), tc.want, tc.after)
			}
		})
	}
}

// showMetrics makes all members show a page of metrics for some time.
func (g *gateRun) showMetrics(page string, d time.Duration) {
	end := time.Now().Add(d)
	g.tools.Scrape = func(context.Context, string) (cluster.Samples, error) {
		if !time.Now().Before(end) {
			return nil, errNoConnection
		}
		return cluster.ParseMetrics(strings.NewReader(page))
	}
}

const (
	defragmentingPage = "# TYPE " + cluster.MetricDefrag + " gauge\n" + cluster.MetricDefrag + " 1\n"
	snapshotPage      = "# TYPE grpc_server_started_total counter\n" +
		`grpc_server_started_total{grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance"} 1` + "\n"
)

// expiredLock is a lock that has been lost.
type expiredLock struct{ freeLock }

func (expiredLock) Lost() <-chan struct{} {
	lost := make(chan struct{})
	close(lost)
	return lost
}

// Between two members, maintenance waits only for what can pass by itself.
func TestHowLongTheGateWaits(t *testing.T) {
	t.Parallel()
	checkGate(t, func(ctx context.Context, g *gateRun) error {
		_, err := g.waitUntilHealthy(ctx, g.facts, false)
		return err
	}, map[string]gateCase{
		"healthy":             {},
		"a pause":             {func(g *gateRun) { g.opts.Pause = time.Minute }, nil, time.Minute},
		"a member stays down": {func(g *gateRun) { g.w.members[2].dead = true }, verdict.ErrUnhealthy, 2*time.Minute + gateInterval},
		"a shorter timeout":   {func(g *gateRun) { g.w.members[2].dead, g.opts.GateTimeout = true, time.Second }, verdict.ErrUnhealthy, time.Second + gateInterval},
		"a dry run":           {func(g *gateRun) { g.w.members[2].dead, g.dry = true, true }, verdict.ErrUnhealthy, gateInterval},
		"no member answers":   {func(g *gateRun) { clear(g.w.urls); g.dry = true }, verdict.ErrUnknown, gateInterval},
		"a member is removed": {func(g *gateRun) { g.w.members, g.w.built = g.w.members[:2], nil }, errMemberGone, 0},
		"an alarm":            {func(g *gateRun) { g.w.members[1].alarms = []pb.AlarmType{pb.AlarmType_CORRUPT} }, errArmed, 0},
		"the lock is lost":    {func(g *gateRun) { g.lock = expiredLock{} }, ErrLocked, 0},
		"a signal":            {func(g *gateRun) { g.cancel() }, context.Canceled, 0},
		"an alarm after a pause": {func(g *gateRun) {
			g.opts.Pause, g.w.members[1].alarms = time.Minute, []pb.AlarmType{pb.AlarmType_CORRUPT}
		}, errArmed, time.Minute},
		"a member lags":       {func(g *gateRun) { g.w.members[1].lags, g.w.commit, g.opts.GateTimeout = true, 10000, time.Second }, verdict.ErrUnhealthy, time.Second + gateInterval},
		"a signal in a pause": {func(g *gateRun) { g.opts.Pause = time.Minute; time.AfterFunc(time.Second, g.cancel) }, context.Canceled, time.Second},
	})
}

func TestWhatTheGateChecksBeforeTheFirstChange(t *testing.T) {
	t.Parallel()
	checkGate(t, func(ctx context.Context, g *gateRun) error {
		_, err := g.checkReady(ctx, g.facts)
		return err
	}, map[string]gateCase{
		"there is no pause yet":    {func(g *gateRun) { g.opts.Pause = time.Minute }, nil, 0},
		"another tool defragments": {func(g *gateRun) { g.showMetrics(defragmentingPage, time.Hour) }, ErrRefused, 0},
		"the same, outside of the plan": {func(g *gateRun) {
			g.showMetrics(defragmentingPage, time.Hour)
			g.out.Plan = []Action{{Action: actionMove}}
		}, nil, 0},
		"the metrics cannot be read":      {func(g *gateRun) { g.showMetrics(defragmentingPage, 0) }, nil, 0},
		"a dry run reads the lock":        {func(g *gateRun) { g.w.keys[LockKey+"/1"], g.dry = "", true }, ErrLocked, 0},
		"a dry run checks the health":     {func(g *gateRun) { g.w.members[2].dead, g.dry = true, true }, verdict.ErrUnhealthy, gateInterval},
		"a real run takes the lock later": {func(g *gateRun) { g.w.keys[LockKey+"/1"] = "" }, nil, 0},
	})
}

func TestTheGateWaitsForASnapshot(t *testing.T) {
	t.Parallel()
	checkGate(t, func(ctx context.Context, g *gateRun) error { return g.waitForSnapshots(ctx, g.out.Plan[0]) }, map[string]gateCase{
		"no snapshot":     {},
		"it ends":         {func(g *gateRun) { g.showMetrics(snapshotPage, time.Minute) }, nil, time.Minute},
		"it does not end": {func(g *gateRun) { g.showMetrics(snapshotPage, time.Hour) }, ErrRefused, 2*time.Minute + gateInterval},
		"forced":          {func(g *gateRun) { g.showMetrics(snapshotPage, time.Hour); g.opts.Force = true }, nil, 0},
		"a signal":        {func(g *gateRun) { g.showMetrics(snapshotPage, time.Hour); g.cancel() }, context.Canceled, 0},
	})
}

// compactor calls a function in place of a compaction.
type compactor struct {
	Operator
	compact func(revision int64) error
}

func (c compactor) Compact(_ context.Context, revision int64, _ ...clientv3.CompactOption) (*clientv3.CompactResponse, error) {
	return &clientv3.CompactResponse{}, c.compact(revision)
}

func (g *gateRun) onCompaction(compact func(revision int64) error) {
	g.tools.Operate = func(_ context.Context, url string) (Operator, error) { return compactor{g.w.dial(url), compact}, nil }
}

// After the compaction, the servers get time to count the freed space. Then the plan is made and shown again.
func TestACompactionComesBeforeTheFinalPlan(t *testing.T) {
	t.Parallel()
	failing := func(err error, keep int64) func(*gateRun) {
		return func(g *gateRun) { g.opts.Keep = keep; g.onCompaction(func(int64) error { return err }) }
	}
	checkGate(t, func(ctx context.Context, g *gateRun) error {
		var shown []Action
		g.tools.Planned = func(plan []Action) { shown = plan }
		g.opts.Compact, g.out.Plan = true, []Action{{Action: actionCompact}}
		_, err := g.compactFirst(ctx, g.facts)
		if err == nil && (!hasDefrag(shown) || shown[0].Action == actionCompact || len(g.out.Plan) != 1+len(shown) || g.w.changes < 2 || len(g.w.keys) > 0) {
			return fmt.Errorf("showed %v of %v, and left the keys %v after %d changes", shown, g.out.Plan, g.w.keys, g.w.changes)
		}
		return err
	}, map[string]gateCase{
		"done":                       {nil, nil, time.Second},
		"already compacted":          {failing(rpctypes.ErrCompacted, 0), nil, time.Second},
		"denied":                     {failing(rpctypes.ErrPermissionDenied, 99), rpctypes.ErrPermissionDenied, 0},
		"all 100 revisions are kept": {failing(rpctypes.ErrPermissionDenied, 100), nil, time.Second},
		"the lock is lost":           {func(g *gateRun) { g.lock = expiredLock{} }, ErrLocked, 0},
		"no member answers":          {func(g *gateRun) { clear(g.w.urls) }, errNoConnection, 0},
		"no member is known":         {func(g *gateRun) { g.facts.Members = []cluster.Member{{Status: g.facts.Members[0].Status}} }, verdict.ErrUnknown, 0},
		"a signal before":            {func(g *gateRun) { failing(rpctypes.ErrPermissionDenied, 0)(g); g.cancel() }, context.Canceled, 0},
		"a member has no status":     {func(g *gateRun) { g.facts.Members[2].Status = nil }, nil, time.Second},
		"a signal meanwhile":         {func(g *gateRun) { g.onCompaction(func(int64) error { g.cancel(); return nil }) }, context.Canceled, 0},
		"all members fail meanwhile": {func(g *gateRun) { g.onCompaction(func(int64) error { clear(g.w.urls); return nil }) }, verdict.ErrUnknown, time.Second},
		"another tool has begun":     {func(g *gateRun) { g.showMetrics(defragmentingPage, time.Hour) }, ErrRefused, time.Second},
	})
}

func TestACompactionReportsItsRevision(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 3)
		out, err := Defrag(t.Context(), w.tools(), endpoints, DefragOptions{Compact: true, Keep: 30})
		if err != nil {
			t.Fatal(err)
		}
		if out.Steps[0].Detail != "at revision 70" {
			t.Errorf("got %+v", out.Steps)
		}
	})
}

// One or two members tolerate no failure even when they are healthy, and five tolerate another one.
func TestTheGateRefusesOnlyIfAFailureHasUsedUpTheReserve(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		voters, dead int
		want         error
	}{{1, 0, nil}, {2, 0, nil}, {3, 1, ErrRefused}, {5, 1, nil}, {5, 2, ErrRefused}} {
		synctest.Test(t, func(t *testing.T) {
			w, endpoints := soundWorld(t, tc.voters)
			for _, m := range w.members[:tc.dead] {
				m.dead = true
			}
			r := newMaintenance(w.tools(), endpoints, DefragOptions{GateTimeout: time.Second})
			facts, err := r.gather(t.Context())
			if err == nil {
				_, err = r.waitUntilHealthy(t.Context(), facts, true)
			}
			if !errors.Is(err, tc.want) || errors.Is(err, verdict.ErrUnhealthy) { // which has another exit code
				t.Errorf("%d of %d are dead: got %v, want %v", tc.dead, tc.voters, err, tc.want)
			}
		})
	}
}
