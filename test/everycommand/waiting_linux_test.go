package everycommand_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestALongWaitSaysWhatItIsFor(t *testing.T) {
	t.Parallel()
	hung, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hung.Close() })
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "contexts: {a: {endpoints: [%q]}}", hung.Addr()), 0o600); err != nil {
		t.Fatal(err)
	}
	busy := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	if _, err := etcdtest.Client(t, busy.Endpoints()...).Put(t.Context(), "taken/1", ""); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ line, want string }{
		"save":   {"snapshot save " + file + ".db", "waiting for"},
		"kube":   {"kube get pods", "waiting for"},
		"fleet":  {"health --all-contexts --config " + file, "waiting for all clusters"},
		"bucket": {"snapshot list s3://backups/ --s3-endpoint http://" + hung.Addr().String(), "waiting for " + hung.Addr().String()},
		"file":   {"snapshot status " + busy.Members[0].DataDir, "waiting for a running etcd"},
		"lock":   {"lock taken --endpoints " + busy.Endpoints()[0], "waiting for"},
		"elect":  {"elect taken me --endpoints " + busy.Endpoints()[0], "waiting for"},
		"decode": {"kube decode", "standard input"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := clitest.Program(t, "etcdkit", hung.Addr().String(), tc.line)
			cmd.Env = append(cmd.Env, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=key", "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://127.0.0.1:1")
			pty.Start(t, 80, cmd).Wait(tc.want)
		})
	}
}

func TestCtrlCEndsAnEndlessCommandWithoutAnError(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	lease, err := etcdtest.Client(t, endpoint).Grant(t.Context(), 600)
	if err != nil {
		t.Fatal(err)
	}
	keepAlive := fmt.Sprintf("lease keep-alive %x", lease.ID)
	for line, running := range map[string]string{"top -w json": "verdict", "lock a": "a/", "elect b me": "b/", keepAlive: "TTL"} {
		cmd := clitest.Program(t, "etcdkit", endpoint, line)
		term := pty.Start(t, 80, cmd)
		term.Wait(running)
		term.Type("\x03")
		text := term.End()
		if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 130 || strings.Contains(text, "interrupted") {
			t.Errorf("%s: %s\n%s", line, cmd.ProcessState, text)
		}
	}
}

func TestAWaitForALostQuorumIsExplained(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	servers.Members[1].Kill()
	for _, line := range []string{"kube get pods", "alarm recover"} {
		pty.Start(t, 80, clitest.Program(t, "etcdkit", servers.Endpoints()[0], line)).Wait("waiting for")
	}
}
