package everycommand_test

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

func TestASettingIsJudgedWhenItIsUsed(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	file, repo, config := filepath.Join(dir, "a.db"), filepath.Join(dir, "repo")+"/", filepath.Join(dir, "config.yaml")
	for _, target := range []string{file, repo} {
		if got := s.Run("snapshot", "save", target); got.Code != 0 {
			t.Fatalf("%+v", got)
		}
	}
	text := fmt.Sprintf("context: a\ncontexts: {a: {endpoints: [%q], user: ops, password: 'env:PASSWORD_OF_A', repository: r}}\nrepositories: {r: {url: %q}}", s.Endpoint, repo)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		variables, cause string
		listCode         int // the default repository is that of the cluster
	}{
		{"", "PASSWORD_OF_A is not set", 0},
		{"PASSWORD_OF_A=x ETCDCTL_ENDPOINTS=127.0.0.1:1", "refusing to mix", 2},
		{"PASSWORD_OF_A=x ETCDCTL_ENDPOINTS=,127.0.0.1:1", "ETCDCTL_ENDPOINTS", 2},
		{"ETCDKIT_CONTEXT=gone", "gone", 2},
		{"PASSWORD_OF_A=x ETCDKIT_COMMAND_TIMEOUT=30", "ETCDKIT_COMMAND_TIMEOUT", 2},
	} {
		for line, want := range map[string]int{
			"snapshot status " + file: 0,
			"snapshot restore " + file + " --data-dir " + filepath.Join(t.TempDir(), "new"): 0,
			"snapshot list @r": 0,
			"snapshot list":    tc.listCode,
			"get a":            2,
			"health":           2,
			"config view":      2,
			"snapshot save @r --endpoints " + s.Endpoint + " --context gone": 2,
		} {
			var out strings.Builder
			args := append([]string{"etcdkit", "--config", config}, strings.Fields(line)...)
			env := clitest.NewEnv(t, args, &out, &out)
			env.Environ = append(env.Environ, strings.Fields(tc.variables)...)
			code := commands.Main(t.Context(), args, env)
			if isExplained := strings.Contains(out.String(), tc.cause) || strings.HasSuffix(line, "gone"); code != want || (code != 0 && !isExplained) {
				t.Errorf("%s %s: exit code %d, want %d:\n%s", tc.variables, line, code, want, out.String())
			}
		}
	}
}

// The test would not end if these commands waited for the member that is down.
func TestALongTimeoutDoesNotDelayACommandThatGoesOnWithAnotherMember(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Endpoint = "127.0.0.1:1," + s.Endpoint + ","
	for _, line := range []string{"put a 1", "member list", "member add m2 --peer-urls http://127.0.0.1:2", "snapshot save " + filepath.Join(t.TempDir(), "a.db")} {
		if got := s.Run(append(strings.Fields(line), "--command-timeout=10h")...); got.Code != 0 {
			t.Errorf("%s: %+v", line, got)
		}
	}
	s.Endpoint = "127.0.0.1:1"
	if got := s.Run("health", "--command-timeout=10h"); got.Code == 0 {
		t.Errorf("health: %+v", got)
	}
}

func TestATransactionThatEtcdRefusesCostsNoGuard(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	var requests atomic.Int64
	s.Endpoint = faultproxy.StartGRPC(t, s.Endpoint, faultproxy.GRPCHooks{Before: func(_ context.Context, call faultproxy.Call) error {
		if path.Dir(call.Method) == "/etcdserverpb.KV" {
			requests.Add(1)
		}
		return nil
	}})
	text := "\n"
	for i := range 500 {
		text += fmt.Sprintf("put /app/%d/a 1\n", i)
	}
	s.Stdin = strings.NewReader(text + "\n")
	if got := s.Run("txn"); got.Code != 1 || !strings.Contains(got.Err, "too many operations") || requests.Load() != 1 {
		t.Errorf("%+v after %d requests", got, requests.Load())
	}

	large := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--max-txn-ops=1000"}})
	etcdtest.PutEach(t, etcdtest.Client(t, large.Endpoints()...), 1, "k8s\x00", func(int) string { return "/registry/pods/a/b" })
	s.Endpoint, s.Stdin = large.Endpoints()[0], strings.NewReader(text+"del /registry/pods/a/b\n\n")
	if got := s.Run("txn"); got.Code != 5 {
		t.Errorf("a server that accepts it: %+v", got)
	}
}
