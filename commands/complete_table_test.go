package commands

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// Every argument and every flag for text has a completer, unless the user invents its value.
func TestEveryArgumentAndFlagIsCompleted(t *testing.T) {
	t.Parallel()
	freeFlags := strings.Fields(`auth-jwt-token azure-endpoint chat-url dest-password dest-prefix dest-user discovery-srv discovery-srv-name expect-cluster-id
		initial-advertise-peer-urls initial-cluster initial-cluster-token key-stored label lock-until metrics-urls min-free name new-user-password
		owner password peer-urls ping-fail-url ping-url prefix quota resolve s3-endpoint s3-profile s3-proxy s3-region user`)
	eachCommand(Tree("etcdkit", &cli.Env{}), func(cmd *cobra.Command) {
		path := app.PathOf(cmd)
		takesArguments := strings.Contains(cmd.Use, " ") && !cmd.HasSubCommands()
		if takesArguments && argumentCompleter(cmd) == nil && cmd.ValidArgs == nil && cmd.ValidArgsFunction == nil {
			t.Errorf("%s: declare its arguments with Takes in its constructor", path)
		}
		for place, kind := range app.ArgKinds(cmd) {
			if kind != app.ArgMore && kindCompleter(kind, place) == nil {
				t.Errorf("%s: add the kind of argument %d to kindCompleter", path, place+1)
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			_, own := cmd.GetFlagCompletionFunc(f.Name)
			free := slices.Contains(freeFlags, strings.TrimPrefix(f.Name, "to-")) || !strings.HasPrefix(f.Value.Type(), "string")
			if !own && !free && flagCompleter(cmd, f.Name) == nil {
				t.Errorf("%s --%s: add it to flagCompleter, or to freeFlags", path, f.Name)
			}
			if values := strings.Fields(valuesOf(f.Name)); len(values) > 0 && f.DefValue != "" &&
				!slices.ContainsFunc(values, func(v string) bool { return strings.HasPrefix(v, f.DefValue) }) {
				t.Errorf("%s --%s: %q lacks the default %q", path, f.Name, values, f.DefValue)
			}
		})
	})
}

func TestCompletionAsksForNoPassword(t *testing.T) {
	t.Parallel()
	env := &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now, TTY: func() (cli.Terminal, error) {
		t.Error("the terminal was opened")
		return nil, cli.ErrNoTerminal
	}}
	Main(t.Context(), strings.Fields("etcdkit __complete get --config none --endpoints 127.0.0.1:1 --user ops /"), env)
}

func TestABlockedCompleterDoesNotBlockThePrompt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, cmd, release := app.New("etcdkit", cli.Native, &cli.Env{}), &cobra.Command{}, make(chan []string)
		defer close(release)
		a.Global.ConfigFile = "none"
		cmd.SetContext(t.Context())
		completer(func(context.Context, *prompt) []string { return <-release }).forShell(a)(cmd, nil, "")
	})
}
