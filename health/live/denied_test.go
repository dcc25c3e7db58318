package live_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// A denied read does not return the revision.
func TestLongAUserWhoMayNotReadSeesThatDataWasLost(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35})
	member, m := servers.Members[0], &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()}
	client := healthtest.Connect(t, member.Endpoint)
	healthtest.Put(t, client, "a", "1")
	etcdtest.EnableAuth(t, client, "secret", etcdtest.User{Name: "monitor", Password: "secret", Prefix: "other/"})
	m.Access.Dial = func(_ context.Context, endpoint string) (ask.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Username: "monitor", Password: "secret"})
	}
	awaitAnswers(t, m, 1)
	member.Kill()
	if err := os.RemoveAll(member.DataDir); err != nil {
		t.Fatal(err)
	}
	servers.Start()
	checkProblem(t, m, "the revision went back from 2 to 1")
}

// The monitor is started without quorum, so no read ever returns the revision that is lost.
func TestALossIsNoticedAfterAStartWithoutQuorum(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	healthtest.Put(t, healthtest.Connect(t, servers.Members[0].Endpoint), "a", "1")
	servers.Members[1].Kill()
	m := &live.Monitor{Access: healthtest.WithoutQuorum(healthtest.Access()), Endpoints: servers.Endpoints()[:1], Options: patient}
	checkProblem(t, m, "")
	servers.Members[0].Kill()
	for _, member := range servers.Members {
		if err := os.RemoveAll(member.DataDir); err != nil {
			t.Fatal(err)
		}
	}
	servers.Start()
	m.Access = healthtest.Access()
	checkProblem(t, m, "DATA WAS LOST")
}

// Without a user, the members refuse their status. A learner also refuses reads, as expected.
func TestLongALearnerThatRefusesItsStatusHasNoProblem(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true, Program: reference.Etcd36})
	client, learner := etcdtest.Client(t, servers.Members[0].Endpoint), servers.Join(t)
	if _, err := client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL}); err != nil {
		t.Fatal(err)
	}
	learner.Start()
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: servers.Endpoints()[:1]}
	awaitAnswers(t, m, 2)
	etcdtest.EnableAuth(t, client, "secret")
	var tick *live.Tick
	etcdtest.Until(t, "the refusals", func(ctx context.Context) bool {
		tick, _ = m.Measure(ctx) // nil after an error
		return tick != nil && !slices.ContainsFunc(tick.Members, func(m cluster.Member) bool { return m.Status != nil })
	})
	if tick.Verdict != verdict.Unknown {
		t.Errorf("%s with %+v", tick.Verdict, tick.Problems)
	}
}

// A gRPC proxy returns a member list of its own.
func TestLongAGRPCProxyIsNoMember(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers, address, dir := etcdtest.StartServers(t, etcdtest.ServerOptions{}), porttest.Reserve(t), t.TempDir()
	proxy := process.Start(t, process.Command{Path: reference.Path(t, reference.Etcd36), Log: filepath.Join(dir, "log"), Args: []string{
		"grpc-proxy", "start", "--endpoints", servers.Endpoints()[0], "--listen-addr", address, "--advertise-client-url", address, "--data-dir", dir,
	}})
	proxy.Await(func(context.Context) bool { return strings.Contains(proxy.Log(), "started gRPC proxy") })
	tick, err := (&live.Monitor{Access: healthtest.Access(), Endpoints: []string{"http://" + address}}).Measure(t.Context())
	if err != nil || tick.Verdict != verdict.Unknown || !strings.Contains(fmt.Sprint(tick.Gaps), "this is a gRPC proxy") {
		t.Errorf("%+v, %v", tick, err)
	}
}
