package maintain_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

const smallQuota = 16 << 20

// full starts three members with a small quota and uses it up, mostly with old revisions.
func full(t *testing.T) (*embedded.Cluster, *clientv3.Client) {
	t.Helper()
	cluster := healthtest.Start(t, 3, func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = smallQuota })
	client := healthtest.Connect(t, cluster.Endpoints()...)
	fillUp(t, client, func(i int) string { return fmt.Sprintf("/registry/pods/%d", i%10) })
	return cluster, client
}

// fillUp writes until the quota is used up. It ignores other errors, such as those during an
// election on a busy machine.
func fillUp(t *testing.T, client *clientv3.Client, key func(i int) string) {
	t.Helper()
	const size, writes = 300_000, 10 * smallQuota / 300_000 // far more than necessary
	value := strings.Repeat("x", size)
	var err error
	for i := range writes {
		if _, err = client.Put(t.Context(), key(i), value); errors.Is(err, rpctypes.ErrNoSpace) {
			return
		}
	}
	t.Fatalf("the quota was never used up; the last write: %v", err)
}

func recoverTools(t *testing.T, cluster *embedded.Cluster) maintain.Tools {
	tools := toolsFor(t, cluster)
	tools.LocalLock = func() (maintain.Lock, error) { return noLock{}, nil }
	return tools
}

// noLock is a lock that is always free.
type noLock struct{}

func (noLock) Lost() <-chan struct{}         { return nil }
func (noLock) Check(context.Context) error   { return nil }
func (noLock) Follow([]string)               {}
func (noLock) Release(context.Context) error { return nil }

// Recovers from alarm NOSPACE (etcd-io/etcd#9992, #16779). Without a defragmentation, compaction and
// disarming are not enough.
func TestRecoverFromAQuotaUsedUp(t *testing.T) {
	t.Parallel()
	cluster, client := full(t)
	tools := recoverTools(t, cluster)

	dry, err := maintain.Recover(healthtest.Patient(t), tools, cluster.Endpoints(), maintain.RecoverOptions{DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	if len(dry.Steps) != 0 || len(dry.Plan) < 6 {
		t.Fatalf("dry run: steps %s, plan %+v", done(&dry.Outcome), dry.Plan)
	}
	dry, err = maintain.Recover(healthtest.Patient(t), tools, cluster.Endpoints(), maintain.RecoverOptions{DryRun: true, Keep: 1 << 40})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(dry.Plan[0].Detail, "nothing to compact: the newest revision is ") {
		t.Errorf("more revisions to keep than exist: plan %+v, want no compaction", dry.Plan)
	}

	got, err := maintain.Recover(healthtest.Patient(t), tools, cluster.Endpoints(), maintain.RecoverOptions{Keep: 5, ReadsUsage: true})
	if err != nil {
		t.Fatalf("%v; steps %+v", err, got.Steps)
	}
	if got.Lock != "local" {
		t.Errorf("lock %q, want local, because etcd refuses to grant a lease", got.Lock)
	}
	if c := got.Content; c == nil || len(c.Prefixes) != 1 || c.Prefixes[0].Prefix != "/registry/pods/" || c.Keys != 10 || c.RestBytes < c.LiveBytes {
		t.Errorf("content %+v, want ten pods and more history than live data", c)
	}
	alarms, err := client.AlarmList(t.Context())
	if err != nil || len(alarms.Alarms) != 0 {
		t.Errorf("alarms %v, %v; want none", alarms, err)
	}
	healthtest.Put(t, client, "a", "1")
	probes, err := client.Get(t.Context(), maintain.ProbePrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	if probes.Count != 0 {
		t.Errorf("%d probe keys left", probes.Count)
	}

	again, err := maintain.Recover(healthtest.Patient(t), tools, cluster.Endpoints(), maintain.RecoverOptions{Keep: 5})
	if err != nil {
		t.Fatal(err)
	}
	if len(again.Steps) != 0 {
		t.Errorf("run again: steps %s; want nothing to do", done(&again.Outcome))
	}
}

// A recovery can be resumed after an interruption at any step.
func TestRecoverResumesAfterAnInterruption(t *testing.T) {
	t.Parallel()
	cluster, client := full(t)
	stopped := errors.New("hung up")
	for runs := 1; ; runs++ {
		ctx, cancel := context.WithCancelCause(healthtest.Patient(t))
		tools := recoverTools(t, cluster)
		steps := 0
		tools.Done = func(maintain.Step) {
			steps++
			if steps == runs {
				cancel(stopped)
			}
		}
		got, err := maintain.Recover(ctx, tools, cluster.Endpoints(), maintain.RecoverOptions{Keep: 5})
		cancel(nil)
		if err == nil {
			break
		}
		if !errors.Is(err, stopped) || runs > 10 {
			t.Fatalf("run %d: %v; steps %+v", runs, err, got.Steps)
		}
	}
	healthtest.Put(t, client, "a", "1")
}

func TestRecoverReportsThatLiveDataFillsTheQuota(t *testing.T) {
	t.Parallel()
	cluster := healthtest.Start(t, 1, func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = smallQuota })
	client := healthtest.Connect(t, cluster.Endpoints()...)
	fillUp(t, client, func(i int) string { return fmt.Sprint("live/", i) })
	got, err := maintain.Recover(healthtest.Patient(t), recoverTools(t, cluster), cluster.Endpoints(), maintain.RecoverOptions{DisarmBelow: 0.5})
	if !errors.Is(err, maintain.ErrNoRoom) {
		t.Fatalf("%v, want ErrNoRoom; steps %+v", err, got.Steps)
	}
	if alarms, err := client.AlarmList(t.Context()); err != nil || len(alarms.Alarms) != 1 {
		t.Errorf("alarms %v, %v; want NOSPACE still active", alarms, err)
	}
}

func TestRecoverNeverDisarmsCorrupt(t *testing.T) {
	t.Parallel()
	cluster := healthtest.Start(t, 1, nil)
	client := healthtest.Connect(t, cluster.Endpoints()...)
	tools := recoverTools(t, cluster)
	tools.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		c, err := healthtest.Open(ctx, endpoint)
		return corrupt{c, cluster.Members[0].ID()}, err
	}
	got, err := maintain.Recover(healthtest.Patient(t), tools, cluster.Endpoints(), maintain.RecoverOptions{})
	if !errors.Is(err, maintain.ErrCorrupt) || !errors.Is(err, maintain.ErrRefused) || len(got.Steps) != 0 {
		t.Errorf("%v, steps %s; want a refusal and no step", err, done(&got.Outcome))
	}
	healthtest.Put(t, client, "a", "1")
}

// corrupt is a member that reports two alarms.
type corrupt struct {
	*clientv3.Client
	id uint64
}

func (c corrupt) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	resp, err := c.Client.Status(ctx, endpoint)
	if err == nil {
		for _, kind := range []pb.AlarmType{pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT} {
			resp.Errors = append(resp.Errors, (&pb.AlarmMember{MemberID: c.id, Alarm: kind}).String())
		}
	}
	return resp, err
}

// Few large values fill the quota with less than 1,000 revisions. A recovery that kept all of them
// would free almost nothing, and the next writes would fill the quota again.
func TestRecoverKeepsOnlyTheHistoryThatFits(t *testing.T) {
	t.Parallel()
	cluster := healthtest.Start(t, 1, func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = smallQuota })
	client := healthtest.Connect(t, cluster.Endpoints()...)
	fillUp(t, client, func(int) string { return "large" })
	opts := maintain.RecoverOptions{Keep: 1000, KeepFewer: true, ReadsUsage: true}

	dry := opts
	dry.DryRun = true
	planned, err := maintain.Recover(healthtest.Patient(t), recoverTools(t, cluster), cluster.Endpoints(), dry)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(planned.Plan[0].Detail, "more of them would take too much space") {
		t.Fatalf("dry run: plan %+v; want fewer revisions", planned.Plan)
	}
	newest, err := client.Get(t.Context(), "large", clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}

	got, err := maintain.Recover(healthtest.Patient(t), recoverTools(t, cluster), cluster.Endpoints(), opts)
	namesOnlyTheCause := len(got.Problems) == 1 && got.Problems[0].Code == problem.HistoryFills // nothing compacts this cluster
	if err != nil || !namesOnlyTheCause || got.Plan[0].Detail != planned.Plan[0].Detail {
		t.Fatalf("%v, problems %+v, plan %+v; want that of the dry run", err, got.Problems, got.Plan)
	}
	status, err := client.Status(t.Context(), cluster.Endpoints()[0])
	if err != nil {
		t.Fatal(err)
	}
	if status.DbSize > smallQuota*6/10 {
		t.Errorf("%d of %d bytes are used, want about half", status.DbSize, smallQuota)
	}
	// A revision that was to be kept is there, and so is the newest value.
	if old, err := client.Get(t.Context(), "large", clientv3.WithRev(newest.Header.Revision-10)); err != nil || len(old.Kvs) != 1 {
		t.Errorf("10 revisions ago: %v", err)
	}
	for range 10 {
		healthtest.Put(t, client, "large", strings.Repeat("y", 300_000))
	}
}

// If the caller sets the number of revisions, the result says that the quota stays nearly used up,
// and the next step frees the space although no alarm is armed any more.
func TestRecoverFreesANearlyFullQuota(t *testing.T) {
	t.Parallel()
	cluster := healthtest.Start(t, 1, func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = smallQuota })
	client := healthtest.Connect(t, cluster.Endpoints()...)
	// Free pages count toward the quota, and their number depends on when etcd commits. They must not displace the kept revisions.
	for i := range 48 {
		healthtest.Put(t, client, "large", strings.Repeat("x", 300_000))
		if i >= 20 && i%2 == 1 {
			if _, err := client.Defragment(t.Context(), cluster.Endpoints()[0]); err != nil {
				t.Fatal(err)
			}
		}
	}
	fillUp(t, client, func(int) string { return "large" })
	full, err := maintain.Recover(healthtest.Patient(t), recoverTools(t, cluster), cluster.Endpoints(), maintain.RecoverOptions{Keep: 48, DisarmBelow: 0.99})
	if err != nil {
		t.Fatal(err)
	}
	if len(full.Problems) != 1 || !strings.Contains(full.Problems[0].Advice.String(), "etcdkit alarm recover --keep 0") {
		t.Fatalf("problems %+v; want one with the command that frees space", full.Problems)
	}
	again, err := maintain.Recover(healthtest.Patient(t), recoverTools(t, cluster), cluster.Endpoints(), maintain.RecoverOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(again.Steps) == 0 || len(again.Problems) != 0 {
		t.Fatalf("steps %s, problems %+v; want a recovery without an alarm", done(&again.Outcome), again.Problems)
	}
	status, err := client.Status(t.Context(), cluster.Endpoints()[0])
	if err != nil {
		t.Fatal(err)
	}
	if status.DbSize > smallQuota/10 {
		t.Errorf("%d of %d bytes are used, want only the newest value", status.DbSize, smallQuota)
	}
}
