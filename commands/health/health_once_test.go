package health_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// If the report and the error go to the same terminal, the error would only repeat the report.
func TestHealthSaysTheReasonOnceOnATerminal(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	status, err := client.Status(t.Context(), cluster.Endpoints()[0])
	if err == nil {
		_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
			Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, terminal := range []bool{true, false} {
		var out, errs strings.Builder
		env := clitest.NewEnv(t, nil, &out, &errs)
		env.OutTTY, env.OneTTY = terminal, terminal
		code := commands.Main(t.Context(), []string{"etcdkit", "--endpoints", cluster.Endpoints()[0], "health"}, env)
		if code != 3 || !strings.Contains(out.String(), "NOSPACE") || strings.Contains(errs.String(), "error: the cluster is not healthy") == terminal {
			t.Errorf("one terminal: %v: exit code %d, want 3\n%s\nstandard error:\n%s", terminal, code, out.String(), errs.String())
		}
	}
}

func TestFirstAttemptsGetOneErrorWithTheNextStep(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("contexts:\n  lab: {endpoints: [127.0.0.1:1]}\n  prod: {endpoints: [127.0.0.1:2]}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"health --context lab":      "connection refused",
		"health localhost:1":        "etcdkit health --endpoints localhost:1",
		"playground -d":             "etcdkit playground -- bash",
		"playground -d --members 3": "etcdkit playground -- bash",
	} {
		var out, errs strings.Builder
		env := clitest.NewEnv(t, nil, &out, &errs)
		env.OutTTY, env.OneTTY = true, true
		code := commands.Main(t.Context(), append([]string{"etcdkit", "--config", file}, strings.Fields(line)...), env)
		if code == 0 || out.Len() > 0 || strings.Count(errs.String(), want) != 1 {
			t.Errorf("%s: exit code %d\n%s%s", line, code, out.String(), errs.String())
		}
	}
}

// The last member that runs cannot answer a login, but tells without one that it has no leader.
func TestALostQuorumIsUnhealthyBehindAPassword(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	etcdtest.EnableAuth(t, etcdtest.Client(t, servers.Endpoints()...), "pw")
	servers.Members[1].Stop()
	servers.Members[2].Stop()
	line := []string{"etcdkit", "health", "--endpoints", strings.Join(servers.Endpoints(), ","), "--user", "root:pw", "--dial-timeout", "2s", "--command-timeout", "3s"}
	etcdtest.Until(t, "a bad verdict", func(ctx context.Context) bool {
		var out strings.Builder
		code := commands.Main(ctx, line, clitest.NewEnv(t, line, &out, io.Discard))
		t.Logf("exit code %d:\n%s", code, &out)
		return code == 3 && hasAll(out.String(), []string{"UNHEALTHY", "has no leader, so it accepts no login", "!without a user"})
	})
}
