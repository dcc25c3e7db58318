package maintain_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// While alarm CORRUPT is armed, etcd refuses to write the lock and the note. The member can still
// be replaced, even in several runs.
func TestLongReplaceOfACorruptMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	endpoints := servers.Endpoints()
	client := healthtest.Connect(t, endpoints[1:]...)
	id := servers.Members[0].ID()
	arm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_CORRUPT}
	if _, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), arm); err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Stop()
	healthtest.Leader(t, servers)
	if _, err := maintain.Defrag(t.Context(), recoverTools(t, servers), endpoints, maintain.DefragOptions{All: true}); !errors.Is(err, verdict.ErrUnhealthy) {
		t.Errorf("defragment: %v; want ErrUnhealthy at once", err)
	}

	peer := servers.Members[0].PeerURL()
	opts := maintain.ReplaceOptions{Old: output.ID(id), Name: "m1", PeerURLs: []string{peer}, Deadline: time.Minute}
	for _, want := range []string{"remove m1", "add m1"} {
		ctx, cancel := context.WithCancel(t.Context())
		tools := recoverTools(t, servers)
		tools.Done = func(maintain.Step) { cancel() }
		out, err := maintain.Replace(ctx, tools, endpoints, opts)
		cancel()
		if !errors.Is(err, context.Canceled) || done(out) != want || out.Lock != "local" || !strings.Contains(hint.Of(err), opts.Old) {
			t.Fatalf("%v, hint %q, lock %s, steps %s; want %s, and a hint how to resume", err, hint.Of(err), out.Lock, done(out), want)
		}
	}
	opts.Added = func(command string) { join(t, "m1", peer, command) }
	if out, err := maintain.Replace(t.Context(), recoverTools(t, servers), endpoints, opts); err != nil || done(out) != "promote m1" {
		t.Fatalf("%v, steps %s; want promote m1", err, done(out))
	}
	if got := voters(t, client); got != "m1,m2,m3" {
		t.Errorf("voters %s", got)
	}

	// The alarm of the removed member is still armed. The next step is a comparison.
	report, err := health.Check(t.Context(), healthtest.Access(), endpoints[1:], cluster.Options{})
	if !errors.Is(err, verdict.ErrUnhealthy) || report.Problems[0].Next != verdict.GoneNext {
		t.Errorf("health: %v, %+v; want the command that disarms the alarm", err, report.Problems)
	}
	if _, err := maintain.Recover(t.Context(), recoverTools(t, servers), endpoints[1:], maintain.RecoverOptions{}); !errors.Is(err, maintain.ErrCorrupt) {
		t.Errorf("recover: %v; want ErrCorrupt", err)
	}
}

// The quota is used up and a member cannot be recovered. The recovery is accepted, and a
// replacement works without writes.
// Two refusals must never refer to each other.
func TestLongReplaceWhileTheQuotaIsUsedUp(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	endpoints := servers.Endpoints()
	client := healthtest.Connect(t, endpoints[1:]...)
	id := servers.Members[0].ID()
	arm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_NOSPACE}
	if _, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), arm); err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Stop()
	healthtest.Leader(t, servers)
	if _, err := maintain.Recover(t.Context(), recoverTools(t, servers), endpoints, maintain.RecoverOptions{DryRun: true}); err != nil {
		t.Errorf("recover: %v, hint %q; want a plan that needs no removal", err, hint.Of(err))
	}
	peer := servers.Members[0].PeerURL()
	out, err := maintain.Replace(t.Context(), recoverTools(t, servers), endpoints, maintain.ReplaceOptions{
		Old: "m1", Name: "m1", PeerURLs: []string{peer}, Deadline: time.Minute, Added: func(command string) { join(t, "m1", peer, command) },
	})
	if err != nil || done(out) != "remove m1, add m1, promote m1" {
		t.Fatalf("replace: %v, steps %s", err, done(out))
	}
	if _, err := maintain.Recover(t.Context(), recoverTools(t, servers), endpoints[1:], maintain.RecoverOptions{}); err != nil {
		t.Errorf("recover afterwards: %v", err)
	}
	healthtest.Put(t, client, "a", "1")
}

// Learners are not compared, and are not reported as missing.
func TestConsistencyIgnoresLearners(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	peer := "http://" + porttest.Reserve(t)
	var added *clientv3.MemberAddResponse
	err := maintain.Patiently(healthtest.Patient(t), func(ctx context.Context) (err error) {
		added, err = client.MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := healthtest.Consistency(t, servers.Endpoints())
	if err != nil || got.Result != cluster.HashesEqual {
		t.Errorf("before its start: %s, %v, gaps %v; want equal", got.Result, err, got.Gaps)
	}
	list, err := client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	initial := "l=" + peer
	for _, m := range list.Members {
		if m.ID != added.Member.ID {
			initial += "," + m.Name + "=" + m.PeerURLs[0]
		}
	}
	join(t, "l", peer, "--initial-cluster "+initial)
	healthtest.Poll(t, "a learner that answers", func() (bool, any) {
		report, err := health.Check(t.Context(), healthtest.Access(), servers.Endpoints(), cluster.Options{Timeout: time.Minute, Require: []problem.Group{problem.GroupMembers}})
		return err == nil && report.Cluster.Learners == 1 && len(report.Members) == 4, report.Gaps
	})
	got, err = healthtest.Consistency(t, servers.Endpoints())
	if err != nil || got.Result != cluster.HashesEqual {
		t.Errorf("beside it: %s, %v, gaps %v; want equal", got.Result, err, got.Gaps)
	}
}
