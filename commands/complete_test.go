package commands_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A shell puts a completed word into the command line as it is, and runs that
// through eval. Whoever can name something must not run a command by it.
func TestNoCompletionMeansAnythingToAShell(t *testing.T) {
	const evil = "a$(touch PWNED)"
	c := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) { cfg.Name = evil }})
	s := &clitest.Session{T: t, Endpoint: c.Endpoints()[0], Client: etcdtest.Client(t, c.Endpoints()...)}
	for _, key := range []string{
		evil, evil + "/b", "_activeHelp_ \x1b]0;owned\a", "--prefix", "-w", "~root", "=ls", "a`id`", "a;id", "a|id", "a&id", "a>b", "a b", "a\tb", "a\nb",
		"a'b", `a"b`, `a\b`, "a*", "a?", "a[b]", "{a,b}", "!1", "#a", "^a", "a\xffb", "a\u202eb", "plain", "/registry/pods/ä.1:2",
	} {
		s.Put(key, "v")
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := "contexts: {'" + evil + "': {endpoints: [a:1]}, lab: {endpoints: [a:1]}}\nrepositories: {'" + evil + "': {url: /r}, main: {url: /r}}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	plain := regexp.MustCompile(`^([\p{L}\p{N}/.:@_%+,][\p{L}\p{N}/.:@_%+,=-]*(\t[^\pC]*)?|:\d+)?$`)
	seen := ""
	complete := func(args ...string) {
		got := s.Run(append([]string{"__complete"}, args...)...)
		seen += got.Out
		for line := range strings.Lines(got.Out) {
			if !plain.MatchString(strings.TrimSuffix(line, "\n")) {
				t.Errorf("%q offers %q", args, line)
			}
		}
	}
	s.Environ = []string{"ETCDKIT_CONFIG=" + file}
	var each func(cmd *cobra.Command, path []string)
	each = func(cmd *cobra.Command, path []string) {
		for _, sub := range cmd.Commands() {
			each(sub, append(slices.Clip(path), sub.Name()))
		}
		if cmd.Runnable() && len(path) > 0 {
			complete(append(path, "")...)
		}
	}
	each(commands.Tree("etcdkit", &cli.Env{}), nil)
	for _, flag := range []string{"--endpoints", "--context", "--members"} {
		complete("defrag-all", flag, "")
	}
	for _, want := range []string{"plain\n", "lab\t", "@main\n", s.Endpoint + "\t"} {
		if !strings.Contains(seen, want) {
			t.Errorf("%q is not offered", want)
		}
	}
}
