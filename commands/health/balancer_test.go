package health_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// A load balancer could send another connection to another member.
func TestAMemberIsDefragmentedOverTheConnectionThatHasIdentifiedIt(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.NewTCP(t, strings.TrimPrefix(etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "http://"))
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: &strings.Builder{}, Err: &strings.Builder{}})
	root := &cobra.Command{Use: "etcdkit", PersistentPreRunE: a.Prepare, RunE: a.Run(func(ctx context.Context, _ []string) error {
		tools, _, err := a.Tools(ctx, nil)
		if err != nil {
			return err
		}
		member, err := tools.Operate(ctx, proxy.Addr())
		if err != nil {
			return err
		}
		defer member.Close()
		if _, err := member.Status(ctx, proxy.Addr()); err != nil {
			return err
		}
		before := proxy.Accepted()
		if _, err = member.Defragment(ctx, proxy.Addr()); proxy.Accepted() != before {
			t.Error("Defragment has opened another connection")
		}
		return err
	})}
	a.Global.Bind(root.PersistentFlags(), a.Dialect)
	root.SetArgs([]string{"--endpoints", proxy.Addr()})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Error(err)
	}
}

// startBalancer returns the address of a load balancer that sends each connection to the next endpoint.
func startBalancer(t *testing.T, endpoints []string) string {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				if member, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", strings.TrimPrefix(endpoints[n%len(endpoints)], "http://")); err == nil {
					go func() { _, _ = io.Copy(member, client); member.Close() }()
					_, _ = io.Copy(client, member)
				}
			}()
		}
	}()
	return listener.Addr().String()
}

func TestDefragReportsTheSizesOfTheMemberThatItHasDefragmented(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{Members: 3, Configure: etcdtest.Calm}).Endpoints()
	client := etcdtest.Client(t, endpoints...)
	etcdtest.Fill(t, client, "k/", 200, 10_000)
	deleted, err := client.Delete(t.Context(), "k/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Compact(t.Context(), deleted.Header.Revision); err != nil {
		t.Fatal(err)
	}
	etcdtest.Until(t, "unused space on all members", func(ctx context.Context) bool {
		_, _ = client.Put(ctx, "other", "") // a commit frees the pages
		return !slices.ContainsFunc(endpoints, func(endpoint string) bool {
			s, err := client.Status(ctx, endpoint)
			return err != nil || 2*s.DbSizeInUse > s.DbSize
		})
	})
	code, out, errs := clitest.Run(t, "etcdkit", "defrag", "--endpoints", startBalancer(t, endpoints), "-w", "json")
	var sizes []int
	for _, match := range regexp.MustCompile(`"dbSizeBytes\w+": ?(\d+)`).FindAllStringSubmatch(out, -1) {
		size, _ := strconv.Atoi(match[1])
		sizes = append(sizes, size)
	}
	if code != 0 || len(sizes) != 2 || 2*sizes[1] > sizes[0] {
		t.Errorf("exit code %d, want 0 and half the size: %s%s", code, out, errs)
	}
}

// The members advertise a port at which nothing listens.
func TestASaveOfTheClusterWorksThroughALoadBalancer(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2"}})
	file := filepath.Join(t.TempDir(), "backup.db")
	if code, _, errs := clitest.Run(t, "etcdkit", "snapshot", "save", file, "--cluster", "--endpoints", startBalancer(t, servers.Endpoints())); code != 0 {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

// The members advertise ports at which nothing listens. Upstream's client is the oracle for the quorum. etcd 3.5 reports
// its quota only in its metrics, so the verdict needs them, too.
// One silent connection says nothing about a load balancer, so a late request is repeated over new connections.
func TestLongAMemberThatHangsBehindALoadBalancerIsNoLossOfQuorum(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{
		Program: reference.Etcd35, Members: 3, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"},
	})
	endpoints, opts := []string{"http://" + startBalancer(t, servers.Endpoints())}, cluster.Options{Timeout: 5 * time.Second, Reads: 2, Limits: healthtest.Lenient()}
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
		Members: 3, PeerProxies: true, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"},
	})
	order := servers.Endpoints()
	servers.Members[2].CutPeers()
	etcdtest.Until(t, "a warning, although the last status has a leader", func(context.Context) bool {
		order = slices.Concat(order[1:], order[:1]) // with one order, the last status of every check could come from the same member
		endpoints := []string{"http://" + startBalancer(t, order)}
		report, _ := health.Check(t.Context(), healthtest.Access(), endpoints, cluster.Options{Reads: 1, Limits: healthtest.Lenient()})
		return strings.Contains(fmt.Sprint(report.Problems), "behind this load balancer has no leader") &&
			slices.ContainsFunc(report.Members, func(m cluster.Member) bool { return m.Balancer && m.Status != nil && m.Status.LeaderID != 0 })
	})
}

// The first connections all reach one member, so the load balancer is noticed only later in the check.
func TestALoadBalancerThatIsNoticedLateHidesNoMember(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	members, opts := servers.Endpoints(), cluster.Options{Reads: 1, Limits: healthtest.Lenient()}
	servers.Members[2].Kill()
	etcdtest.Until(t, "a degraded cluster", func(context.Context) bool {
		report, _ := health.Check(t.Context(), healthtest.Access(), members[:2], opts)
		return report.Verdict == verdict.Degraded
	})
	const beforeTheReads = 5 // the connection of the client, its status, and three requests that look for a load balancer
	balancer := startBalancer(t, slices.Concat(slices.Repeat(members[:1], beforeTheReads), slices.Repeat(members[1:2], 100)))
	if report, _ := health.Check(t.Context(), healthtest.Access(), []string{"http://" + balancer}, opts); report.Verdict != verdict.Degraded {
		t.Errorf("%s, want a degraded cluster: %+v", report.Verdict, report.Problems)
	}
}

// The reads use the second connection, which reaches another member than all others.
func TestCheckingOnlyALoadBalancerFindsNoFailedRead(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{Members: 3, Configure: etcdtest.Calm}).Endpoints()
	endpoints = slices.Concat(endpoints[:2], slices.Repeat(endpoints[:1], 100))
	opts := cluster.Options{Only: true, Reads: 1, Limits: healthtest.Lenient()}
	report, _ := health.Check(t.Context(), healthtest.Access(), []string{"http://" + startBalancer(t, endpoints)}, opts)
	if report.Verdict == verdict.Unhealthy || !strings.Contains(fmt.Sprint(report.Problems), "probably a load balancer") {
		t.Errorf("%s, want a warning about the load balancer: %+v", report.Verdict, report.Problems)
	}
}

// A learner returns no member list, and refuses logins. The status and the list use different connections.
func TestALearnerBehindALoadBalancerDoesNotHideTheCluster(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
	voter := servers.Endpoints()[0]
	client, learner := etcdtest.Client(t, voter), servers.Join(t)
	if _, err := client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL}); err != nil {
		t.Fatal(err)
	}
	learner.Start()
	fault := func(turns []string, flags ...string) string {
		balancer := startBalancer(t, turns)
		code, out, errs := clitest.Kit(t, append([]string{"health", "--endpoints", balancer, "--sample", "0s", "-o", "json"}, flags...)...)
		var report verdict.Report
		if err := json.Unmarshal([]byte(out), &report); err != nil || code != 0 || len(report.Members) != 2 || !report.Members[0].Reachable || !report.Members[1].Reachable {
			return fmt.Sprintf("%q: exit code %d, want 0 and two members that answer:\n%s%s", flags, code, out, errs)
		}
		return ""
	}
	check := func(turns []string) {
		if wrong := fault(turns); wrong != "" {
			t.Error(wrong)
		}
	}
	check([]string{learner.Endpoint, learner.Endpoint, voter})
	check([]string{learner.Endpoint, voter, voter, voter})
	check([]string{voter, learner.Endpoint, voter, voter})
	etcdtest.EnableAuth(t, client, "secret")
	// The learner accepts a token only after it has applied the login, which can be late on a busy machine.
	etcdtest.Until(t, "two members that answer with a login", func(context.Context) bool {
		return fault([]string{learner.Endpoint, learner.Endpoint, voter}, "--user", "root:secret") == ""
	})
}
