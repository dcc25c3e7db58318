package commands

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/top"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// A command line that begins with a command's name builds that command alone:
// nobody may see that.
func TestACommandBuiltAloneIsTheOneOfTheWholeTree(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for _, name := range []string{"etcdkit", "etcdctl"} {
		for _, cmd := range Tree(name, &cli.Env{}).Commands() {
			alone := programFor(name, &cli.Env{}, []string{cmd.Name()}).root
			whole := cmd.Name() == "completion" || (cmd.Name() == "options" && name == "etcdkit")
			if n := len(alone.Commands()); n != 1 && !whole {
				t.Errorf("%s %s: %d commands were built", name, cmd.Name(), n)
			}
			for _, sub := range append(cmd.Commands(), cmd) {
				path := strings.Fields(sub.CommandPath())[1:]
				got := told(t, name, append(path, "--help")...)
				want := told(t, name, append([]string{"help"}, path...)...)
				if got != want {
					t.Errorf("%s: the help of the command alone differs from that in the whole tree:\n%s\nwant:\n%s", sub.CommandPath(), got, want)
				}
			}
		}
	}
}

// What etcdctl understands, etcdkit understands alike. Its help command is one
// of cobra's own.
func TestUpstreamsAbbreviationsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	ours := Tree("etcdkit", &cli.Env{})
	var check func(theirs *cobra.Command)
	check = func(theirs *cobra.Command) {
		path := strings.Fields(theirs.CommandPath())[1:]
		for _, sub := range theirs.Commands() {
			for n := 1; n <= len(sub.Name()); n++ {
				words := append(slices.Clone(path), sub.Name()[:n])
				want, _, err := sub.Root().Find(words)
				if err != nil || want != sub {
					continue
				}
				got, _, err := ours.Find(words)
				if err != nil || strings.TrimPrefix(got.CommandPath(), "etcdkit") != strings.TrimPrefix(want.CommandPath(), "etcdctl") {
					if strings.Join(words, " ") != "snapshot s" { // etcdutl's snapshot status
						t.Errorf("%q: got %v, %v, want %q", words, got, err, want.CommandPath())
					}
				}
			}
			check(sub)
		}
	}
	check(Tree("etcdctl", &cli.Env{}))
}

// All three names share their descriptions, but only etcdkit has guards, its own flags and its own exit codes.
func TestUpstreamsNamesShowNoHelpForWhatTheyLack(t *testing.T) {
	t.Parallel()
	guardOrCode := regexp.MustCompile(`(?i).*(confirm|refus|guard|safety|exit code|exits? (with )?\d).*`)
	flag := regexp.MustCompile(`[\s(](?:--([a-z][\w-]*)|-(\w)\b)`)
	native := Tree("etcdkit", &cli.Env{})
	for _, name := range []string{"etcdctl", "etcdutl"} {
		eachCommand(Tree(name, &cli.Env{}), func(cmd *cobra.Command) {
			path := strings.Fields(cmd.CommandPath())[1:]
			page := told(t, name, append(path, "--help")...)
			if cmd.Name() == "options" {
				page += told(t, name, path...)
			}
			for _, line := range guardOrCode.FindAllString(page, -1) {
				t.Errorf("%s describes a guard or an exit code: %s", cmd.CommandPath(), line)
			}
			cmd.InitDefaultHelpFlag() // also adds the inherited flags
			for _, found := range flag.FindAllStringSubmatch(page, -1) {
				if cmd.Flags().Lookup(found[1]) == nil && cmd.Flags().ShorthandLookup(found[2]) == nil {
					t.Errorf("%s mentions%s, which it lacks", cmd.CommandPath(), found[0])
				}
			}
			if same := findCommand(native, path...); same != nil && cmd.HasParent() {
				for _, sub := range same.Commands() {
					if findCommand(cmd, sub.Name()) == nil && strings.Contains(cmd.Short, sub.Name()) {
						t.Errorf("%s mentions the command %s, which it lacks", cmd.CommandPath(), sub.Name())
					}
				}
			}
		})
	}
}

// told returns what a command line prints.
func told(t *testing.T, name string, line ...string) string {
	t.Helper()
	var out bytes.Buffer
	root := programFor(name, &cli.Env{Out: &out, Err: &out}, line).root
	root.SetOut(&out)
	root.SetArgs(line)
	if err := root.ExecuteContext(t.Context()); err != nil || out.Len() == 0 {
		t.Fatalf("%s %q: %v\n%s", name, line, err, out.String())
	}
	return out.String()
}

// mute is a terminal that discards its output.
type mute struct{ cli.Terminal }

func (mute) Write(p []byte) (int, error) { return len(p), nil }

// top can run for weeks.
func TestLongACommandInTopLeavesNoMemoryBehind(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	list, err := etcdtest.Client(t, endpoint).MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	env := &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now, Environ: []string{"ETCDKIT_CONFIG=none", "ETCDKIT_ENDPOINTS=" + endpoint, "ETCDKIT_COMMAND_TIMEOUT=2m"}}
	a, flags := app.New("etcdkit", cli.Native, env), pflag.NewFlagSet("top", pflag.ContinueOnError)
	a.RunWith = runWith
	a.Global.Bind(flags, cli.Native)
	if err := a.Global.Fill(flags, env); err != nil {
		t.Fatal(err)
	}
	run, err := top.RunnerOf(a)
	if err != nil {
		t.Fatal(err)
	}
	terminal := &mute{}
	used := weak.Make(terminal) // all commands of the run refer to it
	if code := run(t.Context(), []string{"get", "a"}, output.ID(list.Header.GetClusterId()), terminal, 80); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	etcdtest.Until(t, "the release of the commands", func(context.Context) bool {
		runtime.GC()
		return used.Value() == nil
	})
}
