package live_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// An idle cluster has no requests, because the monitor does not count its own. If all members stop, they keep their names.
func TestLongAnIdleClusterHasNoRequests(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()[:1], Options: cluster.Options{
		Timeout: time.Minute, Sample: 10 * time.Millisecond, Limits: healthtest.Lenient(),
	}}
	measure := func() *live.Tick {
		tick, err := m.Measure(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return tick
	}
	for range 20 {
		for _, load := range measure().Load {
			if !load.Measured || load.Requests != (live.Requests{}) {
				t.Errorf("%s has %+v, want no requests", load.Member, load.Requests)
			}
		}
	}
	before := measure()
	for _, s := range servers.Members {
		s.Kill()
	}
	for range 2 {
		silent := measure()
		if silent.Answered() || silent.Revision != before.Revision || len(silent.Members) != 3 {
			t.Errorf("after all members have stopped: %+v", silent)
		}
		for i, member := range silent.Members {
			if member.Name != before.Members[i].Name || member.ID != before.Members[i].ID {
				t.Errorf("%s has become %s", before.Members[i].Named(), member.Named())
			}
		}
		if found := problem.Findings(silent.Problems); len(found) != 1 || len(found[0].Lines) != 3 {
			t.Errorf("got %+v, want one finding", silent.Problems)
		}
	}
}

// The metrics have had the same names since etcd 3.5.
func TestTheNewestVersionIsMeasured(t *testing.T) {
	t.Parallel()
	checkMeasured(t, reference.Etcd37)
}

func TestLongOlderVersionsAreMeasured(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	checkMeasured(t, reference.OlderServers()...)
}

func checkMeasured(t *testing.T, programs ...reference.Program) {
	for _, program := range programs {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program})
			client := healthtest.Connect(t, servers.Endpoints()...)
			lease, err := client.Grant(t.Context(), 600)
			if err != nil {
				t.Fatal(err)
			}
			client.Watch(t.Context(), "a")
			m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints(), Options: cluster.Options{
				Timeout: time.Minute, Sample: 10 * time.Millisecond, Limits: healthtest.Lenient(),
			}}
			done := errors.New("measured")
			var last live.Load
			ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
			defer cancel()
			err = m.Run(ctx, 10*time.Millisecond, func(tick *live.Tick) error {
				last = tick.Load[0]
				if _, err := client.Put(ctx, "a", "b", clientv3.WithLease(lease.ID)); err != nil {
					return err
				}
				if _, err := client.Get(ctx, "a"); err != nil {
					return err
				}
				if last.Requests.Put > 0 && last.Requests.Range > 0 && last.Watches.Watchers == 1 && tick.RevisionRate > 0 && len(last.Operations) > 0 {
					return done
				}
				return nil
			})
			if !errors.Is(err, done) {
				t.Errorf("%v: last seen %+v", err, last)
			}
			list, err := live.ListLeases(ctx, client, 5)
			if err != nil || list.Total != 1 || list.First[0].Key != "a" || list.First[0].TTL != 10*time.Minute {
				t.Errorf("got %+v, %v; want the lease with its key", list, err)
			}
		})
	}
}

// The timeout is longer than the test, so a single request that waits for it fails the test.
func TestLongMembersThatHangDelayNoMeasurement(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()[:1], Patience: 200 * time.Millisecond, Options: cluster.Options{
		Timeout: time.Hour, Sample: 10 * time.Millisecond, Limits: healthtest.Lenient(),
	}}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// After the cancellation, the goroutines would no longer show where they hang.
	stacks := make(chan string, 1)
	deadline := time.AfterFunc(time.Minute, func() {
		var dump strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&dump, 2) // a Builder does not fail
		stacks <- dump.String()
		cancel()
	})
	first, second := servers.Members[0], servers.Members[1]
	steps := []struct {
		alive, silent int
		then          func()
	}{
		{3, 0, first.Pause},
		{2, 1, second.Pause},
		{0, 2, func() { first.Resume(); second.Resume() }},
		{3, 0, cancel},
	}
	var last string
	err := m.Run(ctx, 50*time.Millisecond, func(tick *live.Tick) error {
		silent, measured := 0, 0
		for _, load := range tick.Load {
			if load.SilentSince != nil {
				silent++
			} else if load.Measured {
				measured++
			}
		}
		last = fmt.Sprintf("%d alive, %d silent and %d measured at %s", tick.Cluster.Alive, silent, measured, time.Now().Format(time.TimeOnly))
		if tick.Cluster.Alive == steps[0].alive && silent == steps[0].silent && measured == 3-silent {
			steps[0].then()
			steps = steps[1:]
		}
		return nil
	})
	if !deadline.Stop() {
		t.Logf("the goroutines after a minute:\n%s", <-stacks)
	}
	if len(steps) > 0 {
		t.Errorf("no measurement with %d alive and %d silent members: %v; the last had %s", steps[0].alive, steps[0].silent, err, last)
	}
}

// The patience grows with the real time that the answers take.
func TestLongAMemberBehindASlowLinkIsNotSilent(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const patience = 20 * time.Millisecond
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	access := healthtest.Access()
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		if err := sleep.For(ctx, 25*patience); err != nil {
			return nil, err
		}
		return healthtest.Access().Dial(ctx, endpoint)
	}
	m := &live.Monitor{Access: access, Endpoints: servers.Endpoints(), Patience: patience, Options: patient}
	done, ticks := errors.New("measured"), 0
	err := m.Run(t.Context(), patience, func(tick *live.Tick) error {
		if !tick.Answered() {
			return errors.New(tick.Members[0].Error)
		}
		ticks++
		if ticks == 2 {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) {
		t.Error(err)
	}
}

// patient are the options of a monitor whose requests must not time out.
var patient = cluster.Options{Timeout: time.Minute}

// killingClient kills its member just before a read.
type killingClient struct {
	ask.Client
	kill func()
}

func (c killingClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	c.kill()
	return c.Client.Get(ctx, key, opts...)
}

func TestAMemberThatDiesDuringAMeasurementDoesNotDelayIt(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	access := healthtest.Access()
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := healthtest.Access().Dial(ctx, endpoint)
		return killingClient{client, servers.Members[0].Kill}, err
	}
	m := &live.Monitor{Access: access, Endpoints: servers.Endpoints(), Patience: time.Second, Options: cluster.Options{Timeout: time.Hour}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	done := errors.New("measured")
	if err := m.Run(ctx, time.Second, func(*live.Tick) error { return done }); !errors.Is(err, done) {
		t.Error(err)
	}
}

// listKillingClient kills all members between the status and the member list.
type listKillingClient struct {
	ask.Client
	kill func()
}

func (c listKillingClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	c.kill()
	return c.Client.MemberList(ctx, opts...)
}

// checkKnown measures once, and passes the tick to wantKnown.
func checkKnown(t *testing.T, m *live.Monitor, members int) {
	t.Helper()
	tick, err := m.Measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wantKnown(t, tick, members)
}

// wantKnown checks that a tick has the names of all members, but no good verdict.
func wantKnown(t *testing.T, tick *live.Tick, members int) {
	t.Helper()
	if len(tick.Listed()) != members || len(tick.Members) != members || tick.ClusterID() == 0 || tick.Verdict == verdict.Healthy || tick.Verdict == verdict.Degraded {
		t.Fatalf("%s with %+v, want a bad verdict and %d known members", tick.Verdict, tick.Members, members)
	}
	for _, p := range tick.Problems {
		if strings.Contains(p.Next, "member replace") {
			t.Errorf("%q needs quorum", p.Next)
		}
	}
}

// awaitAnswers measures until a number of members answer and the member list is new.
func awaitAnswers(t *testing.T, m *live.Monitor, members int) {
	t.Helper()
	etcdtest.Until(t, "all members", func(ctx context.Context) bool {
		tick, err := m.Measure(ctx)
		return err == nil && tick.Cluster.HasList() && len(tick.Listed()) == members &&
			!slices.ContainsFunc(tick.Members, func(m cluster.Member) bool { return !m.Reachable })
	})
}

// A repeated check keeps the last member list, asks all its members again, and gives no good verdict without a new list.
func TestMembersThatAllDieDuringAMeasurementStayKnown(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()[:1], Options: patient}
	awaitAnswers(t, m, 3)
	dead := make(chan struct{})
	kill := sync.OnceFunc(func() {
		for _, member := range servers.Members {
			member.Kill()
		}
		close(dead)
	})
	m.Access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := healthtest.UntilDead(healthtest.Access(), dead).Dial(ctx, endpoint)
		return listKillingClient{client, kill}, err
	}
	checkKnown(t, m, 3)
	checkKnown(t, m, 3)
}

// A learner answers, but does not return the member list. The voter dies after it has returned the list.
func TestLongVotersStayKnownWhileOnlyALearnerAnswers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, killing := range map[string]func(ask.Client, func()) ask.Client{
		"before its reads": func(c ask.Client, kill func()) ask.Client { return killingClient{c, kill} },
		"after its reads":  func(c ask.Client, kill func()) ask.Client { return alarmKillingClient{c, kill} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loseTheVoter(t, killing)
		})
	}
}

func loseTheVoter(t *testing.T, killing func(ask.Client, func()) ask.Client) {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true, Elections: true})
	voter, learner := servers.Members[0], servers.Join(t)
	if _, err := etcdtest.Client(t, voter.Endpoint).MemberAddAsLearner(t.Context(), []string{learner.PeerURL}); err != nil {
		t.Fatal(err)
	}
	learner.Start()
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: []string{voter.Endpoint}, Options: cluster.Options{Timeout: 2 * time.Second}}
	awaitAnswers(t, m, 2)
	plain := m.Access.Dial
	m.Access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := plain(ctx, endpoint)
		return killing(client, voter.Kill), err
	}
	// On a busy machine, a measurement can time out before the request that kills the voter.
	etcdtest.Until(t, "the end of the voter", func(context.Context) bool {
		tick, err := m.Measure(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if voter.Running() {
			return false
		}
		wantKnown(t, tick, 2)
		return true
	})
	m.Access.Dial = plain
	checkKnown(t, m, 2)
	checkKnown(t, m, 2)
	voter.Start()
	awaitAnswers(t, m, 2)
}

// A repeated check must not end because of an endpoint that it has added itself. It stays with the first cluster.
func TestLongAMemberThatReturnsAsAnotherClusterIsAProblem(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers, other := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true}), etcdtest.StartServers(t, etcdtest.ServerOptions{})
	first := servers.Endpoints()[0]
	alias := strings.Replace(first, "127.0.0.1", "localhost", 1)
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: []string{alias}, Options: cluster.Options{Timeout: 3 * time.Second}}
	awaitAnswers(t, m, 3)
	m.Access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		if endpoint == first || endpoint == alias {
			client, err := healthtest.Access().Dial(ctx, other.Endpoints()[0])
			return redirectedClient{client, other.Endpoints()[0]}, err
		}
		return healthtest.Access().Dial(ctx, endpoint)
	}
	for range 2 {
		tick, err := m.Measure(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(tick.Listed()) != 3 || !slices.ContainsFunc(tick.Problems, func(p problem.Problem) bool { return strings.Contains(p.Next, "ANOTHER CLUSTER") }) {
			t.Errorf("%+v, want 3 members and a problem with another cluster", tick.Problems)
		}
	}
	servers.Members[1].Kill()
	servers.Members[2].Kill()
	for _, want := range []verdict.Verdict{verdict.Unknown, verdict.Unhealthy, verdict.Unhealthy} { // at first, only the dead ones are asked
		if tick, err := m.Measure(t.Context()); err != nil || tick.Verdict != want {
			t.Fatalf("only the other cluster answers: %+v, %v", tick, err)
		}
	}
	servers.Members[1].Start()
	etcdtest.Until(t, "the first cluster", func(ctx context.Context) bool {
		tick, err := m.Measure(ctx)
		return err == nil && len(tick.Listed()) == 3
	})
}

// redirectedClient reads the status at another endpoint.
type redirectedClient struct {
	ask.Client
	endpoint string
}

func (c redirectedClient) Status(ctx context.Context, _ string) (*clientv3.StatusResponse, error) {
	return c.Client.Status(ctx, c.endpoint)
}

func TestAMemberThatWasRemovedIsNoProblem(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
	client, learner := etcdtest.Client(t, servers.Endpoints()...), servers.Join(t)
	added, err := client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	learner.Start()
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()[:1], Options: patient}
	awaitAnswers(t, m, 2)
	learner.Kill()
	if _, err := client.MemberRemove(t.Context(), added.Member.GetID()); err != nil {
		t.Fatal(err)
	}
	if tick, err := m.Measure(t.Context()); err != nil || len(tick.Members) != 1 {
		t.Errorf("%+v, %v; want one member", tick, err)
	}
}

// alarmKillingClient kills its member just before the entry that a learner is to receive.
type alarmKillingClient struct {
	ask.Client
	kill func()
}

func (c alarmKillingClient) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	c.kill()
	return c.Client.AlarmList(ctx)
}

// The member returns with the same IDs.
// An empty disk looks healthy, so a revision that went back stays critical until the command is started again.
func TestACheckRemembersThatDataWasLost(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	member, m := servers.Members[0], &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints(), Options: patient}
	healthtest.Put(t, healthtest.Connect(t, member.Endpoint), "a", "1")
	awaitAnswers(t, m, 1)
	member.Kill()
	if err := os.RemoveAll(member.DataDir); err != nil {
		t.Fatal(err)
	}
	servers.Start()
	for _, text := range []string{"DATA WAS LOST", "DATA MAY BE LOST", "DATA MAY BE LOST"} {
		checkProblem(t, m, text+": the revision went back from 2 to 1")
		healthtest.Put(t, healthtest.Connect(t, member.Endpoint), "b", "1")
	}
}

// Upstream's programs restore the member under the same IDs.
func TestACheckNoticesARestoreThatBumpsTheRevision(t *testing.T) {
	t.Parallel()
	checkBump(t, 1, 1_000_000) // the log of raft is longer than before
	checkBump(t, 30, 100)
}

// checkBump restores a backup after some more writes.
func checkBump(t *testing.T, writes, bump int) {
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	member, m := servers.Members[0], &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints(), Options: patient}
	run := func(p reference.Program, args ...string) {
		if out, err := exec.CommandContext(t.Context(), reference.Path(t, p), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v", out, err)
		}
	}
	isReported := func() bool {
		tick, err := m.Measure(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(tick.Problems, func(p problem.Problem) bool {
			return strings.Contains(p.Evidence, fmt.Sprintf("restored from a backup after revision %d:", 1+writes))
		})
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	run(reference.Etcdctl, "--endpoints", member.Endpoint, "snapshot", "save", backup)
	awaitAnswers(t, m, 1)
	client := healthtest.Connect(t, member.Endpoint)
	for range writes {
		healthtest.Put(t, client, "a", "1")
	}
	if isReported() {
		t.Error("a write counts as a restore")
	}
	member.Kill()
	if err := os.RemoveAll(member.DataDir); err != nil {
		t.Fatal(err)
	}
	run(reference.Etcdutl, "snapshot", "restore", backup, "--data-dir", member.DataDir, "--bump-revision", fmt.Sprint(bump), "--mark-compacted",
		"--name", member.Name, "--initial-cluster", servers.InitialCluster(), "--initial-advertise-peer-urls", member.PeerURL,
		"--initial-cluster-token", filepath.Dir(member.DataDir))
	servers.Start()
	for range 5 {
		healthtest.Put(t, healthtest.Connect(t, member.Endpoint), "a", "2")
	}
	if first, second := isReported(), isReported(); !first || !second {
		t.Errorf("bumped by %d: reported: %t, and in the next check: %t", bump, first, second)
	}
}

// checkProblem measures once, and checks that the cluster is unhealthy because of a problem.
func checkProblem(t *testing.T, m *live.Monitor, text string) {
	t.Helper()
	tick, err := m.Measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if tick.Verdict != verdict.Unhealthy || !slices.ContainsFunc(tick.Problems, func(p problem.Problem) bool { return strings.Contains(p.Evidence, text) }) {
		t.Errorf("%s with %+v, want the problem %q", tick.Verdict, tick.Problems, text)
	}
}

// Only a member with an empty disk runs at first. The one with the data starts later.
func TestASilentEndpointIsAskedAgain(t *testing.T) {
	t.Parallel()
	empty, late := etcdtest.StartServers(t, etcdtest.ServerOptions{}), etcdtest.StartServers(t, etcdtest.ServerOptions{})
	late.Members[0].Kill()
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: slices.Concat(empty.Endpoints(), late.Endpoints()), Options: patient}
	for range 2 {
		if tick, err := m.Measure(t.Context()); err != nil || tick.Verdict != verdict.Degraded {
			t.Fatalf("%+v, %v", tick, err)
		}
	}
	late.Start()
	for range 2 {
		checkProblem(t, m, "ANOTHER CLUSTER answers at "+late.Endpoints()[0])
	}
}

func TestAnUnexpectedClusterAtTheURLOfAMemberIsAProblem(t *testing.T) {
	t.Parallel()
	servers, access := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3}), healthtest.Access()
	access.Final = func(err error) bool { _, ok := errors.AsType[*ask.UnexpectedClusterError](err); return ok }
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		if endpoint == servers.Endpoints()[0] {
			return nil, &ask.UnexpectedClusterError{Got: 1, Want: 2}
		}
		return healthtest.Access().Dial(ctx, endpoint)
	}
	checkProblem(t, &live.Monitor{Access: access, Endpoints: servers.Endpoints()[1:], Options: patient}, "one of cluster 0000000000000001")
	if _, err := (&live.Monitor{Access: access, Endpoints: servers.Endpoints(), Options: patient}).Measure(t.Context()); err == nil {
		t.Error("an endpoint of the caller was not refused")
	}
}
