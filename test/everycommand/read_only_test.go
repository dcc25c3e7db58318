package everycommand_test

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// commandsBelow returns all commands that have no subcommands.
func commandsBelow(group *cobra.Command) (all []*cobra.Command) {
	if !group.HasSubCommands() {
		return []*cobra.Command{group}
	}
	for _, cmd := range group.Commands() {
		all = append(all, commandsBelow(cmd)...)
	}
	return all
}

// The list is independent of what the commands declare, so a new command must either be refused or be added here.
func TestReadOnlyRefusesAllOtherCommands(t *testing.T) {
	t.Parallel()
	allowed := regexp.MustCompile(`^(` + strings.Join([]string{
		`get|watch|lock|elect|health|top|slowlog|hashkv|playground|version|completion|options|help`,
		`(config|endpoint|job|kube) .*|(alarm|member) list|(user|role) (get|list)|lease (list|timetolive|keep-alive)`,
		`auth status|check consistency|disk check|downgrade validate|secrets scan|db (diff|du|get|history|info|keys|rank|wal)`,
		`snapshot (age|archive|check-store|copy|init|keygen|list|rescue|restore|save|show|status|verify)`,
	}, "|") + `)$`)
	home := t.TempDir()
	for _, cmd := range commandsBelow(commands.Tree("etcdkit", &cli.Env{})) {
		var messages strings.Builder
		env := &cli.Env{
			In: strings.NewReader(""), Out: &messages, Err: &messages, Now: time.Now, Machine: machinetest.New(t),
			Environ: []string{"HOME=" + home, "ETCDKIT_READ_ONLY=true", "ETCDKIT_ENDPOINTS=127.0.0.1:1", "ETCDKIT_DISCOVER=none"},
		}
		path := app.PathOf(cmd)
		if allowed.MatchString(path) {
			cmd.SetContext(t.Context())
			guardsOnly := app.New("etcdkit", cli.Native, env).Run(func(context.Context, []string) error { return nil })
			if err := guardsOnly(cmd, nil); err != nil {
				t.Errorf("%s: %v", path, err)
			}
			continue
		}
		var args []string
		for len(args) < 2 && cmd.ValidateArgs(args) != nil {
			args = append(args, filepath.Join(home, "missing"))
		}
		if path == "migrate" {
			args = []string{"--data-dir", home, "--target-version", "3.6"}
		}
		code := commands.Main(t.Context(), slices.Concat(strings.Fields(cmd.CommandPath()), args, []string{"--yes", "--force"}), env)
		if code != 5 || !strings.Contains(messages.String(), "ETCDKIT_READ_ONLY is set") {
			t.Errorf("%s: exit code %d, want 5\n%s", path, code, messages.String())
		}
	}
}
