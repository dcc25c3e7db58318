package everycommand_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// Runs what people look at most on real terminals of several widths.
func TestTablesFitRealTerminals(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 3})
	endpoints := strings.Join(cluster.Endpoints(), ",")
	repo, file := filepath.Join(t.TempDir(), "repo")+"/", filepath.Join(t.TempDir(), "b.db")
	for _, args := range [][]string{
		{"put", "/registry/apiextensions.k8s.io/customresourcedefinitions/a", "1"},
		{"snapshot", "save", repo},
		{"snapshot", "save", file},
	} {
		if code, _, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoints}, args...)...); code != 0 {
			t.Fatalf("%v: %s", args, stderr)
		}
	}
	for name, tc := range map[string]struct {
		args         string
		narrow, wide string // what shows the form at 80 columns, and at 200
	}{
		"health":               {"health --sample 0 --max-latency 1m", "\nMEMBER  STATUS  ", "  QUOTA USED  READS"},
		"snapshot list":        {"snapshot list " + repo, "\nID        CREATED  ", "  REVISION  SIZE  "},
		"member list -w table": {"member list -w table", "NAME  PEER ADDRS", "  PEER ADDRS  "},
		"db du":                {"db du --depth 3 " + file, "-o wide also shows: keys", "customresourcedefinitions/  59 B "},
	} {
		t.Run(name, func(t *testing.T) {
			for columns, want := range map[int]string{60: "", 80: tc.narrow, 200: tc.wide} {
				got := clitest.OnTerminal(t, columns, clitest.Program(t, "etcdkit", endpoints, tc.args))
				if !strings.Contains(got, want) {
					t.Errorf("%d columns: no %q in\n%s", columns, want, got)
				}
				for line := range strings.Lines(got) {
					if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); columns >= 80 && n > columns {
						t.Errorf("%d columns: a line of %d: %s", columns, n, line)
					}
				}
			}
			piped, err := clitest.Program(t, "etcdkit", endpoints, tc.args).Output()
			if err != nil || !strings.Contains("\n"+string(piped), tc.wide) {
				t.Errorf("piped: %v, want %q in\n%s", err, tc.wide, piped)
			}
		})
	}
}

func TestUpstreamsTablesStayAsTheyAre(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	narrow := clitest.OnTerminal(t, 60, clitest.Program(t, "etcdctl", endpoint, "member list -w table"))
	piped, err := clitest.Program(t, "etcdctl", endpoint, "member list -w table").Output()
	if err != nil || narrow != "\n"+string(piped) {
		t.Errorf("got %v and on a terminal\n%s\npiped\n%s", err, narrow, piped)
	}
}

func TestAPasswordOnATerminalCanBeLeft(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for name, tc := range map[string]struct {
		program, keys string
		code          int
	}{
		"Ctrl-C":           {"etcdkit", "\x03", 130},
		"Ctrl-D":           {"etcdkit", "\x04", 2},
		"etcdctl's Ctrl-C": {"etcdctl", "\x03", 255},
		"etcdctl's Ctrl-D": {"etcdctl", "\x04", 128},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := clitest.Program(t, tc.program, endpoint, "user add alice")
			term := pty.Start(t, 80, cmd)
			term.Wait("Password of alice: ")
			term.Type(tc.keys)
			term.End()
			_ = cmd.Wait()
			if got := cmd.ProcessState.ExitCode(); got != tc.code {
				t.Errorf("exit code %d, want %d:\n%s", got, tc.code, term.Text())
			}
		})
	}
}

func TestAMistakeInAnInteractiveTxnCanBeCorrected(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	term := pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoint, "txn -i"))
	for _, step := range []struct{ wait, keys string }{
		{`such as value("KEY")`, "mod(\"a\") ~ \"0\"\r"},
		{"type the line again", "\r"},
		{"success requests", "pug a 1\r"},
		{"invalid txn request", "put a 1x\x7f\r\r"}, // with a typing error that is erased
		{"failure requests", "put b \"x\r"},
		{"closing quote", "y\"\r\r"},
	} {
		term.Wait(step.wait)
		term.Type(step.keys)
	}
	if text := term.End(); !strings.Contains(text, "SUCCESS") {
		t.Errorf("got %s", text)
	}
	if got, err := clitest.Program(t, "etcdkit", endpoint, "get a --print-value-only").Output(); err != nil || string(got) != "1\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestAMistypedNewPasswordIsAskedAgain(t *testing.T) {
	t.Parallel()
	term := pty.Start(t, 80, clitest.Program(t, "etcdkit", etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "user add bob"))
	for i, password := range []string{"a", "b", "a", "a"} {
		etcdtest.Until(t, "the next prompt", func(context.Context) bool { return strings.Count(term.Text(), "assword of bob") > i })
		term.Type(password + "\r")
	}
	term.Wait("try again")
	term.Wait("created")
}

// The member accepts the write, but cannot commit it.
func TestCtrlCSaysThatAWriteMayHaveBeenApplied(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	servers.Members[1].Kill()
	etcdtest.Until(t, "a write that is interrupted after it was sent", func(context.Context) bool {
		cmd := clitest.Program(t, "etcdkit", servers.Endpoints()[0], "put a 1 --command-timeout 1m")
		term := pty.Start(t, 80, cmd)
		term.Wait("waiting for")
		term.Type("\x03")
		text, _ := term.End(), cmd.Wait()
		return cmd.ProcessState.ExitCode() == 130 && strings.Contains(text, "etcdkit: interrupted") && strings.Contains(text, "may have been applied")
	})
}

func TestCtrlCOfAWatchIsNoError(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	if err := clitest.Program(t, "etcdkit", endpoint, "put a seen").Run(); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"watch a --rev 1", "watch -i"} {
		cmd := clitest.Program(t, "etcdkit", endpoint, line)
		term := pty.Start(t, 80, cmd)
		if line == "watch -i" {
			term.Wait("> ")
			term.Type("watch\rwatch a --rev 1\r")
		}
		term.Wait("seen")
		term.Type("\x03")
		text := term.End()
		_ = cmd.Wait()
		if code := cmd.ProcessState.ExitCode(); code != 130 || strings.Contains(text, "error") {
			t.Errorf("%s: exit code %d:\n%s", line, code, text)
		}
	}
}

// A person can start another watch. A script must not wait for events that never come.
func TestAnInteractiveWatchReportsThatItWasCancelled(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for _, line := range []string{"put a 1", "put a seen", "compaction 3"} {
		if err := clitest.Program(t, "etcdkit", endpoint, line).Run(); err != nil {
			t.Fatal(err)
		}
	}
	script := clitest.Program(t, "etcdkit", endpoint, "watch -i")
	script.Stdin = strings.NewReader("watch a --rev 1\n")
	if out, _ := script.CombinedOutput(); script.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "--rev 3") {
		t.Errorf("in a pipe: exit code %d:\n%s", script.ProcessState.ExitCode(), out)
	}
	cmd := clitest.Program(t, "etcdkit", endpoint, "watch -i")
	term := pty.Start(t, 200, cmd)
	term.Wait("> ")
	for line, answer := range map[string]string{
		"watch": "missing argument <key>", "watch a --rev x": "whole number", "watch a --rev 1": "watch from there with --rev 3",
		"watch a --prefx": "did you mean --prefix?",
	} {
		term.Type(line + "\r")
		term.Wait(answer)
	}
	term.Type("watch a --rev 3\r")
	term.Wait("seen")
	term.Type("\x04")
	if text, err := term.End(), cmd.Wait(); err != nil {
		t.Errorf("%v:\n%s", err, text)
	}
}

// An archive runs for months, so its terminal says that it works.
func TestAnArchiveShowsHowFarItIs(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	cmd := clitest.Program(t, "etcdkit", endpoint, "snapshot archive "+t.TempDir()+"/new/ --interval 1s")
	earlier := clitest.Program(t, "etcdkit", endpoint, "snapshot archive "+t.TempDir()+"/ --once") // its other folder causes a warning
	earlier.Env = cmd.Env
	if out, err := earlier.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	term := pty.Start(t, 80, cmd)
	term.Wait("archived up to revision ")
	written, err := clitest.Program(t, "etcdkit", endpoint, "put a 1 -w json").Output()
	revision := regexp.MustCompile(`"revision":(\d+)`).FindSubmatch(written)
	if err != nil || revision == nil {
		t.Fatalf("%v: %s", err, written)
	}
	now := "archived up to revision " + string(revision[1])
	term.Wait(now + ", ")
	term.Type("\x03")
	term.End()
	if shown := strings.TrimSpace(term.Raw()); !regexp.MustCompile(`\r\x1b\[K\d\d:\d\d:\d\d etcdkit: ` + now + "$").MatchString(shown) {
		t.Errorf("want the end of the archive in place of the last line:\n%q", shown)
	}
	if shown := term.Raw(); !regexp.MustCompile(`\x1b\[33m[\d:]+ etcdkit: warning:`).MatchString(shown) {
		t.Errorf("want the warning about the new directory in color:\n%q", shown)
	}
}

// A load test redraws one line. Its hint names this program.
func TestALoadTestDoesNotFloodTheTerminal(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0] // embedded servers would show each other's defragmentations
	term := pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoint, "check perf --duration 3s"))
	term.Wait("database size")
	term.End()
	raw := term.Raw()
	progress, _, _ := strings.Cut(raw, "Throughput")
	if !strings.Contains(progress, "writing: 1 of 3 s") || strings.Count(progress, "\n") > 1 {
		t.Errorf("want one line that is redrawn: %q", raw)
	}
	if err := clitest.Program(t, "etcdkit", endpoint, "put /etcdctl-check-perf/left 1").Run(); err != nil {
		t.Fatal(err)
	}
	if text := clitest.OnTerminal(t, 80, clitest.Program(t, "etcdkit", endpoint, "check perf")); !strings.Contains(text, "\n  etcdkit del --prefix /etcdctl-check-perf/\n") {
		t.Errorf("no command that deletes the old keys:\n%s", text)
	}
}

// A scheduled job that runs with a terminal would hang at a question.
func TestASaveToANewRepositoryAsksNothing(t *testing.T) {
	t.Parallel()
	cmd := clitest.Program(t, "etcdkit", etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "snapshot save typo/")
	cmd.Dir = t.TempDir()
	if text := clitest.OnTerminal(t, 80, cmd); !strings.Contains(text, "is a new repository") || !strings.Contains(text, "Saved to a NEW REPOSITORY") {
		t.Errorf("want a warning and a backup:\n%s", text)
	}
}

func TestGetNamesTheCommandThatDecodesAnObject(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	if _, err := etcdtest.Client(t, endpoint).Put(t.Context(), "/registry/pods/a/b", "k8s\x00pod"); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]bool{"etcdkit get /registry/pods/a/b": true, "etcdkit get /registry/pods/a/b --keys-only": false, "etcdctl get /registry/pods/a/b": false} {
		name, args, _ := strings.Cut(line, " ")
		if shown := pty.Start(t, 200, clitest.Program(t, name, endpoint, args)).End(); strings.Contains(shown, "kube get") != want {
			t.Errorf("%s shows %q", line, shown)
		}
	}
}

func TestATerminalGetsNamesAndRevisions(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0] // embedded servers would show each other's defragmentations
	if _, err := etcdtest.Client(t, endpoint).Put(t.Context(), "/registry/pods/shop/web", "k8s\x00\x0a"); err != nil {
		t.Fatal(err)
	}
	if _, err := etcdtest.Client(t, endpoint).Put(t.Context(), "secret", "k8s:enc:aescbc:v1:key1:"+strings.Repeat("\x01", 32)); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"get secret":          "<Kubernetes object, encrypted with aescbc and the key key1, 55 B>",
		"get secret -o table": "<encrypted Kubernetes object>",

		"def":                      `"def" is short for "defrag"`,
		"defrag":                   "Defragmented " + endpoint + " in ",
		"member lis":               `"lis" is short for "member list"`,
		"move-leader m1":           "m1 is already the leader",
		"watch --prefix / --rev 1": "PUT at revision 2",
		"get --prefix /":           "etcdkit kube get /registry/pods/shop/web -o yaml",

		"get --prefix /registry":            "<Kubernetes object, 5 B>",
		"watch --prefix /registry --rev 1":  "<Kubernetes object, 5 B>",
		"get --prefix / --print-value-only": `k8s\x00`,
	} {
		pty.Start(t, 100, clitest.Program(t, "etcdkit", endpoint, line)).Wait(want)
	}
}
