package maintain_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// toolsFor returns the tools for a cluster of embedded members.
func toolsFor(t *testing.T, servers *embedded.Cluster) maintain.Tools {
	t.Helper()
	d := healthtest.Access()
	d.Scrape = nil // embedded members share this process's metrics
	return maintain.Tools{
		Doors: d,
		Operate: func(_ context.Context, endpoint string) (maintain.Operator, error) {
			return healthtest.Open(t.Context(), endpoint)
		},
		Lock: func(ctx context.Context, ttl time.Duration) (maintain.Lock, error) {
			return maintain.AcquireLock(ctx, healthtest.Connect(t, servers.Endpoints()...), ttl)
		},
	}
}

// done returns the steps as text, with a "!" before each failed one.
func done(o *maintain.Outcome) string {
	var steps []string
	for _, s := range o.Steps {
		steps = append(steps, strings.TrimSpace(map[bool]string{false: "!"}[s.OK]+s.Action+" "+s.Member))
	}
	return strings.Join(steps, ", ")
}

// fragment writes data and deletes most of it, so that the files have unused space.
func fragment(t *testing.T, client *clientv3.Client) {
	t.Helper()
	value := strings.Repeat("x", 10_000)
	for i := range 200 {
		healthtest.Put(t, client, fmt.Sprintf("fill/%03d", i), value)
	}
	resp, err := client.Delete(t.Context(), "fill/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Compact(t.Context(), resp.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	for _, endpoint := range client.Endpoints() {
		healthtest.Poll(t, "free pages", func() (bool, any) {
			healthtest.Put(t, client, "nudge", "") // pages are counted with the next write
			status, err := client.Status(t.Context(), endpoint)
			return err == nil && status.DbSizeInUse < status.DbSize/2, status
		})
	}
}

// Members are defragmented one at a time (ahrtr/etcd-defrag PR #119). The leader is the last one,
// after leadership has moved to a finished member (etcd-io/etcd#15477, ahrtr/etcd-defrag#58).
func TestDefragTakesFollowersFirstAndLeaderLast(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	fragment(t, client)
	leads := servers.Members[healthtest.Leader(t, servers)]
	out, err := maintain.Defrag(healthtest.Patient(t), toolsFor(t, servers), servers.Endpoints(), maintain.DefragOptions{MinFree: 1 << 20})
	if err != nil {
		t.Fatalf("%v; steps %+v", err, out.Steps)
	}
	if len(out.Steps) != 4 || out.Steps[2].Action != "move-leader" || out.Steps[3].Member != leads.Name() || out.Lock != "etcd" {
		t.Errorf("steps %s with lock %s; want two followers, move-leader, defrag %s, lock etcd", done(out), out.Lock, leads.Name())
	}
	for _, m := range servers.Members {
		status, err := client.Status(t.Context(), m.Endpoint())
		if err != nil {
			t.Fatal(err)
		}
		if status.DbSize > 1<<20 {
			t.Errorf("%s: size %d; want below 1 MiB", m.Name(), status.DbSize)
		}
	}
	locks, err := client.Get(t.Context(), maintain.LockKey, clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if locks.Count != 0 {
		t.Errorf("%d lock keys left; want none", locks.Count)
	}
}

func TestOnlyOneMaintenanceAtATime(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 1, nil)
	tools := toolsFor(t, servers)
	held, err := tools.Lock(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), maintain.DefragOptions{All: true})
	if !errors.Is(err, maintain.ErrLocked) || len(out.Steps) != 0 {
		t.Errorf("with the lock held: %v, steps %s; want ErrLocked and no step", err, done(out))
	}
	if err := held.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), maintain.DefragOptions{All: true}); err != nil {
		t.Errorf("after the release of the lock: %v", err)
	}
}

// A compaction cannot be undone, so everything that would refuse the defragmentation is checked
// before it.
func TestARefusalComesBeforeTheCompaction(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 1, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	for range 10 {
		healthtest.Put(t, client, "a", "1")
	}
	tools := toolsFor(t, servers)
	opts := maintain.DefragOptions{Compact: true, Keep: 1, Members: []string{"m9"}}
	if out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), opts); !errors.Is(err, cluster.ErrNoMember) || len(out.Steps) != 0 {
		t.Errorf("an unknown member: %v, steps %s; want ErrNoMember and no step", err, done(out))
	}
	held, err := tools.Lock(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	opts = maintain.DefragOptions{Compact: true, Keep: 1, All: true}
	if out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), opts); !errors.Is(err, maintain.ErrLocked) || len(out.Steps) != 0 {
		t.Errorf("with the lock held: %v, steps %s; want ErrLocked and no step", err, done(out))
	}
	if _, err := client.Get(t.Context(), "a", clientv3.WithRev(3)); err != nil {
		t.Errorf("the history was compacted: %v", err)
	}
	if err := held.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), opts)
	if err != nil || done(out) != "compact, defrag m1" {
		t.Errorf("%v, steps %s; want compact, defrag m1", err, done(out))
	}
	left, err := client.Get(t.Context(), "etcdkit/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	if left.Count != 0 {
		t.Errorf("%d keys of etcdkit left", left.Count)
	}
}

func TestASignalStopsBeforeTheNextMemberAndReleasesTheLock(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	ctx, cancel := context.WithCancelCause(healthtest.Patient(t))
	hangup := errors.New("hung up")
	tools := toolsFor(t, servers)
	tools.Starting = func(string, string) { cancel(hangup) } // while the first step runs
	out, err := maintain.Defrag(ctx, tools, servers.Endpoints(), maintain.DefragOptions{All: true})
	if !errors.Is(err, hangup) || len(out.Steps) != 1 || !out.Steps[0].OK || len(out.Leftover) != 2 {
		t.Errorf("%v, steps %s, left %v; want the first step finished, two members left", err, done(out), out.Leftover)
	}
	resp, err := healthtest.Connect(t, servers.Endpoints()...).Get(t.Context(), maintain.LockKey, clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if resp.Count != 0 {
		t.Errorf("%d lock keys left; want none", resp.Count)
	}
}

// If a member dies before its turn, the run stops, because the cluster could not tolerate another
// blocked member.
func TestAMemberThatDiesBeforeItsTurnStopsTheRun(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	tools := toolsFor(t, servers)
	first := true
	tools.Done = func(s maintain.Step) {
		if first && s.Action == "defrag" {
			first = false
			for _, m := range servers.Members {
				if m.Name() != s.Member && !m.IsLeader() {
					m.Stop()
					return
				}
			}
		}
	}
	out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(),
		maintain.DefragOptions{All: true, GateTimeout: time.Second})
	if err == nil || len(out.Steps) != 1 || len(out.Leftover) != 2 {
		t.Errorf("%v, steps %s, left %v; want an error after one step", err, done(out), out.Leftover)
	}
}

// A process that was suspended before a step may have lost the lock without a notification. It
// checks the lock, and defragments no other member.
func TestASuspendedRunThatLostTheLockChangesNothing(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	client := healthtest.Connect(t, servers.Endpoints()...)
	tools := toolsFor(t, servers)
	steps := 0
	tools.Starting = func(string, string) {
		steps++
		if steps != 2 {
			return
		}
		lock, err := client.Get(t.Context(), maintain.LockKey, clientv3.WithPrefix())
		if err != nil {
			t.Fatal(err)
		}
		if len(lock.Kvs) != 1 {
			t.Errorf("%d locks; want one", len(lock.Kvs))
			return
		}
		if _, err := client.Revoke(t.Context(), clientv3.LeaseID(lock.Kvs[0].Lease)); err != nil {
			t.Error(err)
		}
	}
	out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), maintain.DefragOptions{All: true})
	if !errors.Is(err, maintain.ErrLocked) || len(out.Steps) != 2 || !out.Steps[0].OK || out.Steps[1].OK || len(out.Leftover) != 2 {
		t.Errorf("%v, steps %s, left %v; want no defragmentation of the second member", err, done(out), out.Leftover)
	}
}

// A check that defragments all members leaves the leader as it was.
func TestKeepLeader(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	leader := servers.Members[healthtest.Leader(t, servers)].ID()
	tools := toolsFor(t, servers)
	err := maintain.KeepLeader(healthtest.Patient(t), tools, servers.Endpoints(), func() error {
		out, err := maintain.Defrag(healthtest.Patient(t), tools, servers.Endpoints(), maintain.DefragOptions{All: true})
		if now := servers.Members[healthtest.Leader(t, servers)].ID(); now == leader {
			t.Errorf("the defragmentation did not move the leader: %s", done(out))
		}
		return err
	})
	if now := servers.Members[healthtest.Leader(t, servers)].ID(); err != nil || now != leader {
		t.Errorf("%v; leader %x, want %x", err, now, leader)
	}
}
