package health_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// The members advertise ports at which nothing listens. Upstream's client is the oracle for the quorum. etcd 3.5 reports
// its quota only in its metrics, so the verdict needs them, too.
// One silent connection says nothing about a load balancer, so a late request is repeated over new connections.
func TestLongAMemberThatHangsBehindALoadBalancerIsNoLossOfQuorum(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{
		Program: reference.Etcd35, Members: 3, Elections: true, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"},
	})
	endpoints, opts := []string{"http://" + healthtest.StartBalancer(t, servers.Endpoints())}, cluster.Options{Timeout: 5 * time.Second, Reads: 2, Limits: healthtest.Lenient()}
	access, known := live.Supervised(t.Context(), healthtest.Access(), 300*time.Millisecond, opts.Timeout), []cluster.Member(nil) // as in top
	check := func() verdict.Report {
		report, _ := health.Check(t.Context(), access(known), endpoints, opts)
		opts.Previous, known = &report.Facts, report.Members
		return report
	}
	etcdtest.Until(t, "the load balancer", func(context.Context) bool { return check().HasBalancer() })
	servers.Members[2].Pause()
	client := etcdtest.Client(t, servers.Endpoints()[0])
	etcdtest.Until(t, "a write without the third member", func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Put(ctx, "a", "1")
		return err == nil
	})
	for range 3 {
		if report := check(); report.Verdict != verdict.Degraded || verdict.Hidden(report.Facts) == "" {
			t.Fatalf("%s, want a degraded cluster with quorum: %+v", report.Verdict, report.Problems)
		}
	}
	servers.Members[1].Kill()
	servers.Members[2].Kill()
	etcdtest.Until(t, "the loss of quorum", func(context.Context) bool {
		report := check()
		return report.Verdict == verdict.Unhealthy && strings.Contains(verdict.Stalled(report.Facts), "quorum is probably lost")
	})
}

func TestAMemberThatIsCutOffBehindALoadBalancerIsReported(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{
		Members: 3, Elections: true, PeerProxies: true, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"},
	})
	order := servers.Endpoints()
	servers.Members[2].CutPeers()
	etcdtest.Until(t, "a warning, although the last status has a leader", func(context.Context) bool {
		order = slices.Concat(order[1:], order[:1]) // with one order, the last status of every check could come from the same member
		endpoints := []string{"http://" + healthtest.StartBalancer(t, order)}
		report, _ := health.Check(t.Context(), healthtest.Access(), endpoints, cluster.Options{Reads: 1, Limits: healthtest.Lenient()})
		return strings.Contains(fmt.Sprint(report.Problems), "behind this load balancer has no leader") &&
			slices.ContainsFunc(report.Members, func(m cluster.Member) bool { return m.Balancer && m.Status != nil && m.Status.LeaderID != 0 })
	})
}

// The first connections all reach one member, so the load balancer is noticed only later in the check.
func TestALoadBalancerThatIsNoticedLateHidesNoMember(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	members, opts := servers.Endpoints(), cluster.Options{Timeout: time.Minute, Reads: 1, Limits: healthtest.Lenient()}
	servers.Members[2].Kill()
	etcdtest.Until(t, "a degraded cluster", func(context.Context) bool {
		report, _ := health.Check(t.Context(), healthtest.Access(), members[:2], opts)
		return report.Verdict == verdict.Degraded
	})
	const beforeTheReads = 5 // the connection of the client, its status, and three requests that look for a load balancer
	balancer := healthtest.StartBalancer(t, slices.Concat(slices.Repeat(members[:1], beforeTheReads), slices.Repeat(members[1:2], 100)))
	if report, _ := health.Check(t.Context(), healthtest.Access(), []string{"http://" + balancer}, opts); report.Verdict != verdict.Degraded {
		t.Errorf("%s, want a degraded cluster: %+v", report.Verdict, report.Problems)
	}
}

// The reads use the second connection, which reaches another member than all others.
func TestCheckingOnlyALoadBalancerFindsNoFailedRead(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{Members: 3}).Endpoints()
	endpoints = slices.Concat(endpoints[:2], slices.Repeat(endpoints[:1], 100))
	opts := cluster.Options{Timeout: time.Minute, Only: true, Reads: 1, Limits: healthtest.Lenient()}
	report, _ := health.Check(t.Context(), healthtest.Access(), []string{"http://" + healthtest.StartBalancer(t, endpoints)}, opts)
	if report.Verdict == verdict.Unhealthy || !strings.Contains(fmt.Sprint(report.Problems), "probably a load balancer") {
		t.Errorf("%s, want a warning about the load balancer: %+v", report.Verdict, report.Problems)
	}
}
