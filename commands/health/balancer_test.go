package health_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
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

func TestDefragReportsTheSizesOfTheMemberThatItHasDefragmented(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{Members: 3}).Endpoints()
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
	code, out, errs := clitest.Run(t, "etcdkit", "defrag", "--endpoints", healthtest.StartBalancer(t, endpoints), "-w", "json")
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
	if code, _, errs := clitest.Run(t, "etcdkit", "snapshot", "save", file, "--cluster", "--endpoints", healthtest.StartBalancer(t, servers.Endpoints())); code != 0 {
		t.Errorf("exit code %d: %s", code, errs)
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
		balancer := healthtest.StartBalancer(t, turns)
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
