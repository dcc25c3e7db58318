package health_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// advertising starts a cluster whose members advertise these client URLs, and
// returns where they listen instead.
func advertising(t *testing.T, urls ...string) []string {
	t.Helper()
	return etcdtest.StartServers(t, etcdtest.ServerOptions{Members: len(urls), Advertise: urls}).Endpoints()
}

// Behind a tunnel the members' own URLs do not answer, and the endpoint given
// does.
func TestClusterFallsBackToTheEndpointsGiven(t *testing.T) {
	t.Parallel()
	s := &clitest.Session{T: t, Endpoint: advertising(t, "http://127.0.0.1:1")[0]}
	for _, args := range [][]string{
		{"endpoint", "status"},
		{"endpoint", "health"},
		{"endpoint", "hashkv"},
		{"defrag"},
		{"snapshot", "save", filepath.Join(t.TempDir(), "backup.db")},
	} {
		got := s.Run(append(args, "--cluster")...)
		if got.Code != 0 || !strings.Contains(got.Err, "because its own URL http://127.0.0.1:1 is unreachable") {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

// With --resolve a member's own URL leads to the end of a tunnel, in every
// command.
func TestResolveLeadsElsewhere(t *testing.T) {
	t.Parallel()
	listen := advertising(t, "http://etcd-1.invalid:2379", "http://etcd-2.invalid:2379", "http://etcd-3.invalid:2379")
	var resolve []string
	for i, u := range listen {
		resolve = append(resolve, fmt.Sprintf("etcd-%d.invalid:2379=%s", i+1, strings.TrimPrefix(u, "http://")))
	}
	s := &clitest.Session{T: t, Endpoint: "http://ETCD-1.invalid:2379", Environ: []string{"ETCDKIT_RESOLVE=" + strings.Join(resolve, ",")}}
	for _, args := range [][]string{
		{"put", "a", "1"},
		{"get", "--prefix", ""},
		{"endpoint", "health", "--cluster"},
		{"endpoint", "hashkv", "--cluster"},
		{"health", "--max-latency", "1m", "--max-fsync", "1m", "--max-commit", "1m", "--sample", "1ms", "--hash", "--require", "metrics,hash,members"},
		{"check", "consistency"},
		{"snapshot", "save", "--cluster", filepath.Join(t.TempDir(), "backup.db")},
		{"defrag-all", "--dry-run"},
	} {
		if got := s.Run(args...); got.Code != 0 {
			t.Errorf("%q: %+v", args, got)
		}
	}
	for _, bad := range []string{"x", "a:1", "a:1=b", "=b:1", "a:1=:2", "a:1=b:1,a:1=c:1"} {
		if got := s.Run("get", "a", "--resolve", bad); got.Code != 2 || !strings.Contains(got.Err, "resolve") {
			t.Errorf("--resolve %s: %+v", bad, got)
		}
	}
}

// Three members that advertise one URL cannot be compared by it: whoever
// answers there would be compared with itself.
func TestMembersWithOneURLAreNotComparedWithThemselves(t *testing.T) {
	t.Parallel()
	var listen string
	etcdtest.Start(t, embedded.Options{Members: 3, Configure: func(i int, cfg *embed.Config) {
		if i == 0 {
			listen = cfg.ListenClientUrls[0].String()
		}
		u, err := url.Parse(listen)
		if err != nil {
			t.Fatal(err)
		}
		cfg.AdvertiseClientUrls = []url.URL{*u}
	}})
	s := &clitest.Session{T: t, Endpoint: listen}
	for want, args := range map[int][]string{4: {"endpoint", "hashkv"}, 3: {"endpoint", "health"}, 1: {"endpoint", "status"}} {
		got := s.Run(append(args, "--cluster")...)
		if got.Code != want || strings.Contains(got.Err, "3 members agree") || !strings.Contains(got.Err, "2 members not reached") {
			t.Errorf("%q: %+v, want %d: two members were not seen", args, got, want)
		}
	}
	if got := s.Run("defrag", "--cluster"); got.Code != 1 || strings.Count(got.Out, "Finished") != 1 || !strings.Contains(got.Err, "2 members not reached") {
		t.Errorf("defrag: %+v, want 1: two members were not defragmented", got)
	}
}

// Members may advertise a shared URL beside their own. Each is visited at its own, and
// one that is dead is not taken for the member behind the shared URL.
func TestClusterVisitsMembersBehindASharedURL(t *testing.T) {
	t.Parallel()
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	shared := servers.Members[0].Endpoint
	for _, m := range servers.Members[1:] {
		m.AddFlags("--advertise-client-urls", shared+","+m.Endpoint)
	}
	servers.Start()
	s := &clitest.Session{T: t, Endpoint: shared}
	visits := [][]string{{"endpoint", "status"}, {"endpoint", "health"}, {"endpoint", "hashkv"}, {"defrag"}}
	for _, args := range visits {
		got := s.Run(append(args, "--cluster")...)
		if got.Code != 0 || strings.Count(got.Out, "http://") != 3 {
			t.Errorf("%q: %+v, want all 3 members", args, got)
		}
	}
	servers.Members[2].Kill()
	for _, args := range visits {
		if got := s.Run(append(args, "--cluster")...); got.Code == 0 || !strings.Contains(got.Out+got.Err, servers.Members[2].Endpoint) {
			t.Errorf("%q with a dead member: %+v", args, got)
		}
	}
}

// A member that is stopped, not dead, keeps what it is asked: each member has a
// deadline of its own.
// The stopped member uses up a real timeout, and the others must answer within the same one.
func TestLongAStoppedMemberDoesNotUseUpTheDeadlineOfTheOthers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	client := etcdtest.Client(t, servers.Endpoints()...)
	status, err := client.Status(t.Context(), servers.Endpoints()[1])
	if err != nil {
		t.Fatal(err)
	}
	list, err := client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var leader, stopped, target int
	for i, m := range servers.Members {
		for _, listed := range list.Members {
			if listed.Name == m.Name && listed.ID == status.Leader {
				leader = i
			}
		}
	}
	stopped, target = (leader+1)%3, (leader+2)%3
	servers.Members[stopped].Pause()
	s := &clitest.Session{T: t, Endpoint: strings.Join([]string{servers.Endpoints()[stopped], servers.Endpoints()[leader], servers.Endpoints()[target]}, ",")}
	if got := s.Run("move-leader", servers.Members[target].Name, "--command-timeout", "10s"); got.Code != 0 || !strings.HasPrefix(got.Out, "Leadership transferred from ") {
		t.Errorf("got %+v, want that leadership moved", got)
	}
	if got := s.Run("get", "a", "--command-timeout", "10s", "--expect-cluster-id", fmt.Sprintf("%x", list.Header.ClusterId)); got.Code != 0 {
		t.Errorf("with --expect-cluster-id: %+v", got)
	}
}

// What ends a lease's renewal is told as what it is.
func TestLongKeepAliveTellsALostClusterFromALostLease(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[0], Client: etcdtest.Client(t, servers.Endpoints()...)}
	if got := s.Run("lease", "keep-alive", "1234", "--endpoints", "127.0.0.1:1"); got.Code != 1 || !strings.Contains(got.Err, "connection refused") {
		t.Errorf("at a wrong endpoint: %+v", got)
	}
	if got := s.Run("lease", "keep-alive", "1234"); got.Code != 1 || !strings.Contains(got.Err, "unknown or expired lease") {
		t.Errorf("of a lease that is none: %+v", got)
	}
	// The command ends with the lease, which is therefore short. On a busy machine it may
	// expire before its first renewal, and another one is granted.
	var ended chan clitest.Outcome
	etcdtest.Until(t, "a lease is renewed", func(ctx context.Context) bool {
		lease, err := s.Client.Grant(ctx, 5)
		if err != nil {
			return false
		}
		out := &clitest.LockedBuffer{}
		ended = make(chan clitest.Outcome, 1)
		go func() {
			ended <- s.RunIn(t.Context(), out, "lease", "keep-alive", fmt.Sprintf("%x", lease.ID), "--command-timeout", "5s")
		}()
		for !strings.Contains(out.String(), "keepalived") {
			select {
			case <-ended:
				return false
			case <-time.After(10 * time.Millisecond):
			}
		}
		return true
	})
	servers.Members[0].Kill()
	select {
	case got := <-ended:
		if got.Code != 1 || strings.Contains(got.Err, "unknown or expired lease") || !strings.Contains(got.Err, "connection refused") {
			t.Errorf("after the server died: %+v", got)
		}
	case <-time.After(time.Minute):
		t.Error("it does not end")
	}
}

// A user who may not ask is not told that the endpoint is unhealthy.
func TestEndpointHealthWithoutCredentials(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	etcdtest.EnableAuth(t, etcdtest.Client(t, cluster.Endpoints()...), "secret")
	s := &clitest.Session{T: t, Endpoint: cluster.Endpoints()[0]}
	got := s.Run("endpoint", "health")
	if got.Code != 4 || strings.Contains(got.Out, "unhealthy") || !strings.Contains(got.Out, "has unknown health") {
		t.Errorf("got %+v, want 4 and no verdict", got)
	}
}

// A next step reaches the cluster that this run reached, and shows no password.
func TestNextStepsCarryTheConnection(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	etcdtest.EnableAuth(t, etcdtest.Client(t, cluster.Endpoints()...), "secret")
	password := filepath.Join(t.TempDir(), "pass word")
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &clitest.Session{T: t, Endpoint: "127.0.0.1:1"}
	for _, access := range [][]string{
		{"--user", "root:secret"}, {"--user", "root", "--password", "secret"}, {"--user", "root", "--password-file", password},
	} {
		args := append([]string{"lease", "timetolive", "1234", "--endpoints", cluster.Endpoints()[0]}, access...)
		got := s.Run(args...)
		want := "etcdkit --endpoints=" + cluster.Endpoints()[0] + " --user=root"
		if !strings.Contains(got.Err, want) || strings.Contains(got.Err, "secret") || !strings.Contains(got.Err, " lease list") {
			t.Errorf("%q: %s\nwant %s, and no password", args, got.Err, want)
		}
		if access[len(access)-1] == password && !strings.Contains(got.Err, "'--password-file="+password+"'") {
			t.Errorf("the password's file is not named: %s", got.Err)
		}
	}
	s = &clitest.Session{T: t, Endpoint: cluster.Endpoints()[0], Environ: []string{"ETCDCTL_USER=root:secret"}}
	if got := s.Run("lease", "timetolive", "1234"); !strings.Contains(got.Err, "\n  etcdkit lease list\n") {
		t.Errorf("variables of the same shell: %s", got.Err)
	}
}
