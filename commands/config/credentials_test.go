package config_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	healthcluster "github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// withPasswords starts a cluster with TLS and the users root and app. It returns the flags of root.
func withPasswords(t *testing.T, members int) (*etcdtest.Servers, []string) {
	t.Helper()
	ca, password := certs.NewCA(t), filepath.Join(t.TempDir(), "password")
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: members, Elections: true, CA: ca, Flags: []string{"--bcrypt-cost=4"}})
	etcdtest.EnableAuth(t, etcdtest.ClientTLS(t, ca, nil, cluster.Endpoints()...), "root-secret", etcdtest.User{Name: "app", Password: "app-secret", Prefix: "app/"})
	if err := os.WriteFile(password, []byte("root-secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return cluster, []string{"--cacert", ca.File, "--user", "root", "--password-file", password}
}

// A shell runs commands with one home and one machine.
type shell struct {
	T       *testing.T
	Environ []string
}

func newShell(t *testing.T) *shell { return &shell{t, clitest.Environ(t, []string{"--user"})} }

func (s *shell) env(out, errs io.Writer) *cli.Env {
	env := clitest.NewEnv(s.T, nil, out, errs)
	env.Environ, env.Machine = s.Environ, s.machine()
	return env
}

// try runs a command, and returns its exit code and all that it has printed.
func (s *shell) try(args ...string) (int, string) {
	var out clitest.LockedBuffer
	code := commands.Main(s.T.Context(), append([]string{"etcdkit"}, args...), s.env(&out, &out))
	return code, out.String()
}

func (s *shell) getenv(name string) string { return (&cli.Env{Environ: s.Environ}).Getenv(name) }

func (s *shell) machine() machine.Root { return machine.Root(s.getenv(machine.Variable)) }

// run is try for a command that must end with this exit code.
func (s *shell) run(code int, args ...string) string {
	s.T.Helper()
	got, out := s.try(args...)
	if got != code {
		s.T.Fatalf("%q: exit code %d, want %d:\n%s", args, got, code, out)
	}
	return out
}

func TestATypedLoginBeatsTheContext(t *testing.T) {
	t.Parallel()
	cluster, root := withPasswords(t, 1)
	s, endpoint := newShell(t), cluster.Endpoints()[0]
	s.run(0, append([]string{"config", "set-context", "prod", "--use", "--endpoints", endpoint}, root...)...)
	s.run(0, "put", "other", "1", "--endpoints", etcd.HostPort(endpoint))
	for _, login := range []string{"--user app:app-secret", "--user app --password app-secret", "--user app:inline-secret --password app-secret"} {
		s.run(0, append([]string{"put", "app/a", "1"}, strings.Fields(login)...)...)
		s.run(1, append([]string{"put", "other", "1"}, strings.Fields(login)...)...)
	}
	if out := s.run(2, "get", "app/a", "--user", "app"); !strings.Contains(out, "ask for a password") {
		t.Errorf("app has got a password from somewhere: %s", out)
	}
	s.run(1, "make-mirror", endpoint, "--prefix", "app/", "--dest-cacert", root[1], "--dest-user", "app:inline-secret", "--dest-password", "wrong")
	if strings.Contains(cluster.Members[0].Log(), "-secret") {
		t.Error("the log of etcd has a password")
	}
}

func TestAChangedPasswordNamesTheFileOfTheContext(t *testing.T) {
	t.Parallel()
	cluster, root := withPasswords(t, 1)
	s, stored, changed := newShell(t), root[len(root)-1], filepath.Join(t.TempDir(), "new")
	s.run(0, append([]string{"config", "set-context", "prod", "--use", "--endpoints", cluster.Endpoints()[0]}, root...)...)
	if err := os.WriteFile(changed, []byte("new-secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := s.run(0, "user", "passwd", "app", "--new-user-password-file", changed); strings.Contains(out, stored) {
		t.Errorf("the context does not log in as app: %s", out)
	}
	for _, out := range []string{s.run(0, "user", "passwd", "root", "--new-user-password-file", changed), s.run(1, "get", "a")} {
		if !strings.Contains(out, stored) {
			t.Errorf("%s is not named in: %s", stored, out)
		}
	}
	if err := os.Rename(changed, stored); err != nil {
		t.Fatal(err)
	}
	s.run(0, "get", "a")
}

func TestAContextIsLeftOutForOtherEndpoints(t *testing.T) {
	t.Parallel()
	cluster, root := withPasswords(t, 1)
	s, endpoint := newShell(t), cluster.Endpoints()[0]
	s.run(0, append([]string{"config", "set-context", "prod", "--use", "--endpoints", "https://127.0.0.1:1"}, root...)...)
	for _, command := range []string{"get a", "health", "get a --cacert " + root[1]} {
		line := append(strings.Fields(command), "--endpoints", endpoint)
		if code, out := s.try(line...); code == 0 || strings.Count(out, "add --context prod") != 1 {
			t.Errorf("%s: exit code %d, and the hint must name the context once:\n%s", command, code, out)
		}
		s.run(0, append(line, "--context", "prod")...)
	}
}

// The context lists only a member that dies, so health advises a command for the others.
func TestLongPrintedCommandsKeepTheContext(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	cluster, root := withPasswords(t, 3)
	s := newShell(t)
	s.run(0, append([]string{"config", "set-context", "prod", "--use", "--endpoints", cluster.Endpoints()[0]}, root...)...)
	ctx, stop := context.WithCancel(t.Context())
	var watch clitest.LockedBuffer
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watching.Go(func() {
		commands.Main(ctx, strings.Fields("etcdkit health --sample 0 --max-latency 1m --watch 100ms --command-timeout 3s --dial-timeout 3s -o json"), s.env(&watch, &watch))
	})
	etcdtest.Until(t, "the first check", func(context.Context) bool { return strings.Contains(watch.String(), cluster.Endpoints()[2]) })
	cluster.Members[0].Stop()
	advice := regexp.MustCompile(`etcdkit (--.*?--endpoints=\S+) member replace`)
	etcdtest.Until(t, "the advice", func(context.Context) bool { return advice.MatchString(watch.String()) })
	flags := strings.Fields(advice.FindStringSubmatch(watch.String())[1])
	s.run(0, append(flags, "user", "list")...)
}

func TestCommandsWithEndpointsOfMembersKeepTheContext(t *testing.T) {
	t.Parallel()
	cluster, root := withPasswords(t, 1)
	s, endpoint := newShell(t), cluster.Endpoints()[0]
	s.run(0, append([]string{"config", "set-context", "prod", "--use", "--endpoints", "https://127.0.0.1:1"}, root...)...)
	env := s.env(io.Discard, io.Discard)
	a, fs := app.New("etcdkit", cli.Native, env), pflag.NewFlagSet("", pflag.ContinueOnError)
	a.Global.Bind(fs, cli.Native)
	if err := a.Global.Fill(fs, env); err != nil {
		t.Fatal(err)
	}
	report := verdict.Report{Members: []healthcluster.Member{{Endpoint: endpoint}}}
	afterReport := a.AdviseNext(&report, nil)
	for _, command := range []string{"etcdkit user list --endpoints " + endpoint, "etcdkit --endpoints " + endpoint + " snapshot save " + t.TempDir() + "/split.db"} {
		s.run(0, clitest.ShellWords(afterReport(hint.Indent + command))[1:]...)
	}
	for _, command := range []string{
		"etcdkit user list", "etcdkit user list --endpoints a:1", "etcdkit --endpoints a:1 --cert c --key k user list", "etcdkit user list --endpoints a:1 --context lab",
	} {
		if got := afterReport(hint.Indent + command); got != hint.Indent+command {
			t.Errorf("%s has become %s", command, got)
		}
	}
}
