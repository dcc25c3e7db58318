package top_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestTopShowsAMemberThatIsKilled(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	given := servers.Members[2]
	cmd := clitest.Program(t, "etcdkit", given.Endpoint, "top --interval 500ms --command-timeout 1m")
	term := pty.Start(t, 80, cmd)
	clitest.Shows(t, term, "3 of 3 voters alive")
	term.Type("3") // writers
	client := etcdtest.Client(t, servers.Endpoints()...)
	etcdtest.Until(t, "the key on the screen", func(ctx context.Context) bool {
		_, err := client.Put(ctx, "/app/busy", "1")
		return err == nil && strings.Contains(strings.Join(term.Screen(), "\n"), "/app/busy")
	})
	term.Type("1") // problems
	given.Kill()   // the view goes on through the others
	clitest.Shows(t, term, "2 of 3 voters alive")
	clitest.Shows(t, term, "no answer")
	clitest.Shows(t, term, given.Name+" stopped answering")
	given.Start()
	clitest.Shows(t, term, "3 of 3 voters alive")
	term.Resize(60, 20)
	etcdtest.Until(t, "the smaller screen", func(context.Context) bool { return len(term.Screen()) == 20 })
	term.Type("q")
	term.End()
	if err := cmd.Wait(); err != nil {
		t.Errorf("quit: %v\n%s", err, term.Text())
	}
}

func TestTopOpensAnObjectAndHidesSecrets(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	cmd := clitest.Program(t, "etcdkit", endpoint, "top --interval 500ms --etcd-prefix /registry")
	term := pty.Start(t, 80, cmd)
	clitest.Shows(t, term, "1 of 1 voter")
	n := 0
	for _, step := range [][2]string{
		{"3", "  secrets"},
		{"/secrets\r\r", "  shop/db"},
		{"\r", "last change"},
		{"\x1b", "Writers > secrets"},
		{"\x1b", "filter: secrets"},
		{"/not\r\r", "  /app/db"},
		{"\r", "REVISION"},
	} {
		term.Type(step[0])
		etcdtest.Until(t, step[1]+" on the screen", func(ctx context.Context) bool {
			n++
			value := `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"db"},"data":{"password":"aHVudGVy` + strings.Repeat("AAAA", n%2) + `"}}`
			_, _ = client.Put(ctx, "/registry/secrets/shop/db", value)
			_, _ = client.Put(ctx, "/app/db", value)
			return strings.Contains(strings.Join(term.Screen(), "\n"), step[1])
		})
	}
	term.Type("q")
	term.End()
	if err := cmd.Wait(); err != nil || strings.Contains(term.Raw(), "aHVudGVy") || strings.Contains(term.Raw(), "hunter") {
		t.Errorf("top showed the value or failed: %v", err)
	}
}

func TestTopBrowsesObjectsAndHandsOverACommand(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	for _, name := range []string{"api", "db"} {
		value := `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"` + name + `"},"type":"Opaque","data":{"password":"aHVudGVy"}}`
		if _, err := client.Put(t.Context(), "/registry/secrets/shop/"+name, value); err != nil {
			t.Fatal(err)
		}
	}
	cmd := clitest.Program(t, "etcdkit", endpoint, "top --interval 500ms --etcd-prefix /registry")
	term := pty.Start(t, 100, cmd)
	for _, step := range [][2]string{
		{"", "1 of 1 voter"},
		{"7", "2 keys by resource or directory"},
		{"\r", "Opaque"},
		{"\x1b", "2 keys by resource or directory"},
		{":secret sho\r", "No objects."},
		{":secret shop\r", "secrets in shop  2 objects"},
		{":secret\r", "secrets  2 objects"},
		{"n", "secrets in shop  2 objects"},
		{"n", "secrets  2 objects"},
		{"d", "Namespace: "},
		{"y", "kind: Secret"},
		{"/opaque\r", "1 of 1   "},
		{"\x1b", "Esc back"},
		{"\x1b", "secrets  2 objects"},
		{"/db\r", "secrets  1 matching object"},
		{"\r", "password: "},
		{"a", "COMMANDS FOR secrets shop/db"},
		{"jy", "Copied."},
	} {
		term.Type(step[0])
		clitest.Shows(t, term, step[1])
	}
	term.Type("p")
	term.End()
	const command = "etcdkit kube get /registry/secrets/shop/db -o yaml"
	_, after, _ := strings.Cut(term.Raw(), "\x1b[?1049l")
	if err := cmd.Wait(); err != nil || !strings.Contains(after, command) {
		t.Errorf("%v; after the view: %q", err, after)
	}
	if !strings.Contains(term.Raw(), "\x1b]52;c;"+base64.StdEncoding.EncodeToString([]byte(command))+"\a") {
		t.Error("the command was not copied")
	}
	if strings.Contains(term.Raw(), "aHVudGVy") || strings.Contains(term.Raw(), "hunter") {
		t.Error("top showed the value")
	}
}

// In a total outage, "no answer" replaces the role of each member. The view resumes when the members return.
func TestTopKeepsThePictureInAnOutage(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	cmd := clitest.Program(t, "etcdkit", servers.Endpoints()[0], "top --interval 500ms")
	cmd.Env = append(cmd.Env, "NO_COLOR=1")
	term := pty.Start(t, 100, cmd)
	clitest.Shows(t, term, "3 of 3 voters alive")
	for _, m := range servers.Members {
		m.Kill()
	}
	clitest.Shows(t, term, "no member answers; last values of ")
	clitest.Shows(t, term, "leader    unknown")
	clitest.Shows(t, term, "critical ")
	clitest.Shows(t, term, "start etcd there")
	for _, m := range servers.Members {
		row := regexp.MustCompile(`\n. ` + m.Name + ` +no answer since `)
		etcdtest.Until(t, m.Name+" without an answer", func(context.Context) bool { return row.MatchString(strings.Join(term.Screen(), "\n")) })
	}
	if screen := strings.Join(term.Screen(), "\n"); strings.Contains(screen, "revision  0") {
		t.Errorf("the last values are gone:\n%s", screen)
	}
	servers.Start()
	clitest.Shows(t, term, "3 of 3 voters alive")
	term.Type("q")
	term.End()
	if err := cmd.Wait(); err != nil {
		t.Errorf("quit: %v\n%s", err, term.Text())
	}
}

func TestTopLeavesTheTerminalAsItWas(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for name, tc := range map[string]struct {
		end  func(term *pty.Terminal, pid int)
		code string
	}{
		"q":       {func(term *pty.Terminal, _ int) { term.Type("q") }, "0"},
		"Ctrl-C":  {func(term *pty.Terminal, _ int) { term.Type("\x03") }, "0"},
		"SIGQUIT": {func(_ *pty.Terminal, pid int) { _ = syscall.Kill(pid, syscall.SIGQUIT) }, "131"},
		"SIGABRT": {func(_ *pty.Terminal, pid int) { _ = syscall.Kill(pid, syscall.SIGABRT) }, "2"},
		"SIGTERM": {func(_ *pty.Terminal, pid int) { _ = syscall.Kill(pid, syscall.SIGTERM) }, "143"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			top := clitest.Program(t, "etcdkit", endpoint, "")
			// Only a shell that stays can compare the settings: the terminal loses them with its session.
			shell := exec.CommandContext(t.Context(), "sh", "-c",
				`echo "before $(stty -g)"; "$0" top & echo "pid $!"; wait $!; echo "code $?"; echo "after $(stty -g)"`, clitest.Installed(t, t.TempDir()))
			shell.Env = append(top.Env, "PATH=/usr/bin:/bin")
			term := pty.Start(t, 80, shell)
			clitest.Shows(t, term, "1 of 1 voter")
			pid, err := strconv.Atoi(clitest.Found(t, term, `pid (\d+)`))
			if err != nil {
				t.Fatal(err)
			}
			tc.end(term, pid)
			term.End()
			if code := clitest.Found(t, term, `code (\d+)`); code != tc.code {
				t.Errorf("exit code %s, want %s:\n%s", code, tc.code, term.Text())
			}
			if before, after := clitest.Found(t, term, `before (\S+)`), clitest.Found(t, term, `after (\S+)`); before != after {
				t.Errorf("the settings were %s and are %s", before, after)
			}
			if raw := term.Raw(); strings.LastIndex(raw, "\x1b[?1049l") < strings.LastIndex(raw, "\x1b[?1049h") || !strings.Contains(raw, "\x1b[?25h") {
				t.Errorf("the view is still on the terminal: %q", raw)
			}
		})
	}
}

// The shell changes the terminal while a program is stopped, so the settings are restored before Ctrl-Z, and set again afterwards.
func TestTopCanBeStoppedAndContinued(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	shell := exec.CommandContext(t.Context(), "sh", "-c", `set -m; echo "before $(stty -g)"; "$0" top; echo "stopped $(stty -g)"; read -r _; fg; echo "code $?"`,
		clitest.Installed(t, t.TempDir()))
	shell.Env = append(clitest.Program(t, "etcdkit", endpoint, "").Env, "PATH=/usr/bin:/bin")
	term := pty.Start(t, 80, shell)
	clitest.Shows(t, term, "1 of 1 voter")
	term.Type("\x1a")
	term.Wait("stopped ")
	term.Type("\n")
	etcdtest.Until(t, "the view again", func(context.Context) bool {
		_, again, _ := strings.Cut(term.Raw(), "stopped ")
		return strings.Contains(again, "1 of 1 voter")
	})
	term.Type("q")
	term.Wait("code 0")
	if before, after := clitest.Found(t, term, `before (\S+)`), clitest.Found(t, term, `stopped (\S+)`); before != after {
		t.Errorf("the settings were %s, and %s while the view was stopped", before, after)
	}
}

func TestAPasswordStaysHiddenAfterCtrlZ(t *testing.T) {
	t.Parallel()
	// bash and zsh turn the echo on while a job is stopped.
	shell := exec.CommandContext(t.Context(), "sh", "-c", `set -m; "$0" get a --user u; stty echo
		(until stty -a </dev/tty | grep -q ' -echo '; do sleep 0.05; done; printf 'hid%s' den) & fg %1`, clitest.Installed(t, t.TempDir()))
	shell.Env = append(clitest.Program(t, "etcdkit", porttest.Reserve(t), "").Env, "PATH=/usr/bin:/bin")
	term := pty.Start(t, 80, shell)
	term.Wait("assword")
	term.Type("\x1a")
	term.Wait("hidden")
	term.Type("\x03")
	term.End()
}

func TestAPasswordFromStandardInputIsHiddenOnATerminal(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for _, line := range []string{
		"get a --user u --password-file -", "get a --user u --password-file /dev/stdin", "user add a --new-user-password-file -", "user add b --interactive=false",
	} {
		cmd := clitest.Program(t, "etcdkit", endpoint, line)
		term := pty.Start(t, 80, cmd)
		term.Wait("Password")
		term.Type("hunter2\n")
		term.End()
		if err := cmd.Wait(); err != nil || strings.Contains(term.Raw(), "hunter2") {
			t.Errorf("%s failed or showed the password: %v", line, err)
		}
	}
}

// timeout(1) runs its command in the background. A full screen would stop the command there, beyond the reach of SIGTERM.
func TestHealthWatchPrintsLinesInTheBackground(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	shell := exec.CommandContext(t.Context(), "sh", "-c", `set -m; "$0" health --watch & read -r _; kill $!; wait $!; echo "code $?"`, clitest.Installed(t, t.TempDir()))
	shell.Env = append(clitest.Program(t, "etcdkit", endpoint, "").Env, "PATH=/usr/bin:/bin")
	term := pty.Start(t, 200, shell)
	term.Wait("1 of 1 voter")
	term.Type("\n")
	term.Wait("code 143")
}

func TestTopGoesOnWhileAMemberHangs(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	// The panels connect to the first endpoint.
	endpoints := slices.Sorted(slices.Values(servers.Endpoints()))
	hung := servers.Members[slices.Index(servers.Endpoints(), endpoints[0])]
	// top waits a fifth of the timeout for a silent member, and the default of these tests is minutes.
	term := pty.Start(t, 80, clitest.Program(t, "etcdkit", hung.Endpoint, "top --interval 500ms --command-timeout 1m"))
	client := etcdtest.Client(t, endpoints[1:]...)
	showsWriter := func(key string) {
		etcdtest.Until(t, key+" on the screen", func(ctx context.Context) bool {
			_, err := client.Put(ctx, key, "1")
			return err == nil && strings.Contains(strings.Join(term.Screen(), "\n"), key)
		})
	}
	clitest.Shows(t, term, "3 of 3 voters alive")
	term.Type("3")
	showsWriter("/before")
	hung.Pause()
	clitest.Shows(t, term, "2 of 3 voters alive")
	showsWriter("/after")
	term.Type("1")
	clitest.Shows(t, term, "no answer since ")
	term.Type("q")
	term.End()
}

func TestTopSwitchesTheContext(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "config.yaml")
	contexts := fmt.Sprintf("contexts: {locked: {endpoints: [%q], user: root}, other: {endpoints: [%[1]q]}, "+
		"stuck: {endpoints: [%[1]q], user: root, password-file: %q}}", etcdtest.Start(t, embedded.Options{}).Endpoints()[0], file+".pipe")
	if err := errors.Join(os.WriteFile(file, []byte(contexts), 0o600), syscall.Mkfifo(file+".pipe", 0o600)); err != nil {
		t.Fatal(err)
	}
	// The typed endpoint does not answer, and must not apply to the contexts. Neither must its password.
	cmd := clitest.Program(t, "etcdkit", "", "top --config "+file+" --user root --endpoints "+porttest.Reserve(t))
	cmd.Env = append(cmd.Env, "ETCDCTL_PASSWORD=first")
	term := pty.Start(t, 100, cmd)
	for _, step := range [][2]string{
		{"", "q quit"},
		{"cj\r", "this context asks for a password"},
		{"j\r", "1 of 1 voters alive"},
		{"c", "* other"},
		{"kk\r", "no member answers"},
		{"cjjj\r", "Opening the context"},
		{"c", "1 Overview"},
	} {
		term.Type(step[0])
		clitest.Shows(t, term, step[1])
	}
}

func TestTopLeadsFromAnObjectToItsPods(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	pod := func(name, set, node string) string {
		return fmt.Sprintf(`{"kind":"Pod","apiVersion":"v1","metadata":{"name":%q,"labels":{"id":%[1]q},`+
			`"ownerReferences":[{"kind":"ReplicaSet","name":%q}]},"spec":{"nodeName":%q},"status":{"phase":%q}}`,
			name, set, node, map[string]string{"n1": "Running", "n2": "Failed"}[node])
	}
	set := func(owner string) string {
		return fmt.Sprintf(`{"kind":"ReplicaSet","apiVersion":"apps/v1","metadata":{"ownerReferences":[{"apiVersion":%q,"kind":"Deployment","name":"web"}]}}`, owner)
	}
	for key, value := range map[string]string{
		"namespaces/shop": `{"kind":"Namespace","apiVersion":"v1"}`, "minions/n1": `{"kind":"Node","apiVersion":"v1"}`,
		"deployments/shop/web":   `{"kind":"Deployment","apiVersion":"apps/v1"}`,
		"replicasets/shop/web-h": set("apps/v1"), "replicasets/shop/web-api-h": set("example.com/v1"),
		"pods/shop/a": pod("a", "web-h", "n1"), "pods/shop/b": pod("b", "web-api-h", "n2"), "pods/other/c": pod("c", "web-h", "n1"),
	} {
		if _, err := etcdtest.Client(t, endpoint).Put(t.Context(), "/registry/"+key, value); err != nil {
			t.Fatal(err)
		}
	}
	term := pty.Start(t, 100, clitest.Program(t, "etcdkit", endpoint, "top --interval 500ms --etcd-prefix /registry"))
	for _, step := range [][2]string{
		{"", "1 of 1 voter"},
		{":deploy\r", "Enter pods"},
		{"\r", "pods in shop of deployment web  1 object"},
		{"\x1b", "deployments.apps  1 object"},
		{":podz\r", `unknown resource "podz"; did you mean pods?`},
		{"", "deployments.apps  1 object"},
		{":nodes\r", "nodes  1 object"},
		{"\r", "pods of node n1  2 objects"},
		{":ns\r", "namespaces  1 object"},
		{"\r", "pods in shop  2 objects"},
		{"", " n2 "},
		{"f", "pods in shop  1 object, 1 failing"},
		{"\x1b", "pods in shop  2 objects"},
		{"/-l id in (a\r", "invalid"},
		{")\r", "pods in shop  1 matching object"},
		{"w", "id=a"},
		{":pods -l id!=a\r", "pods  2 matching objects"},
		{" f", "Press space to apply"},
	} {
		term.Type(step[0])
		clitest.Shows(t, term, step[1])
	}
}

func TestTopSaysThatThePasswordIsWrong(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "right")
	clitest.Shows(t, pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoint, "top --user root:wrong")), "etcd refuses the user name or password")
}
