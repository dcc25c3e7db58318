package health_test

import (
	"bufio"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

func TestMemberPromoteWaitsForAName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]int{"m2": 0, "other": 2} {
		servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
		client := etcdtest.Client(t, servers.Endpoints()...)
		peer, clients := "http://"+porttest.Reserve(t), "http://"+porttest.Reserve(t)
		if _, err := client.MemberAddAsLearner(t.Context(), []string{peer}); err != nil {
			t.Fatal(err)
		}
		args := []string{"member", "promote", "m2", "--wait", "--endpoints", servers.Members[0].Endpoint}
		if code, _, errs := clitest.Kit(t, append(args, "--deadline", "1ms")...); code != 1 || !strings.Contains(errs, "learner at "+peer) {
			t.Errorf("nobody starts it: exit code %d, %s", code, errs)
		}
		cmd := exec.CommandContext(clitest.Bounded(t), clitest.Installed(t, t.TempDir()), args...)
		cmd.Env = clitest.Environ(t, args)
		stderr, err := cmd.StderrPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			if strings.Contains(lines.Text(), "no member is called m2 yet") {
				startMember(t, name, peer, clients, servers.InitialCluster()+","+name+"="+peer)
			}
		}
		_ = cmd.Wait()
		list, err := client.MemberList(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		hasLearner := list.Members[0].IsLearner || list.Members[1].IsLearner
		if code := cmd.ProcessState.ExitCode(); code != want || hasLearner != (want != 0) {
			t.Errorf("it starts as %s: exit code %d, want %d; members %v", name, code, want, list.Members)
		}
	}
}
