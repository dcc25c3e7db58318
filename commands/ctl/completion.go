package ctl

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/completions"
)

const completionHelp = `Prints a script that makes the shell complete commands, flags and their values:
contexts, members, keys, users, backups, points in a change log and Kubernetes
objects. Keys and objects also come from a file or a backup of up to 64 MiB.
Completion waits about a second at most, and never asks for a password.

The packages install the script. Without a package, load it in the shell's start
file, or save it to a file that the shell reads:

  bash         /etc/bash_completion.d/etcdkit, which the package bash-completion
               reads, or ~/.bashrc: source <(etcdkit completion bash)
  zsh          _etcdkit in a directory of $fpath (requires compinit)
  fish         ~/.config/fish/completions/etcdkit.fish
  powershell   a file that $PROFILE sources

Exit codes: 0 printed, 2 wrong usage.`

const completionExample = `  source <(etcdkit completion bash)
  etcdkit completion zsh > "${fpath[1]}/_etcdkit"
  etcdkit completion fish | source
  etcdkit completion powershell | Out-String | Invoke-Expression`

func newCompletionCmd(t *tree) *cobra.Command {
	cmd := &cobra.Command{
		Annotations:           app.ChangesNothing().PrintsText(),
		Use:                   "completion [bash|zsh|fish|powershell]",
		Short:                 "Print a shell completion script",
		DisableFlagsInUseLine: true,
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		Args:                  cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE:                  t.run(func(_ context.Context, args []string) error { return runCompletion(t, args[0]) }),
		GroupID:               groupUtility,
	}
	if !t.upstream() {
		cmd.Use = "completion SHELL"
		cmd.Long, cmd.Example = completionHelp, completionExample
	}
	return cmd
}

func runCompletion(t *tree, shell string) error {
	root := t.cmd.Root()
	switch shell {
	case "bash":
		if t.upstream() {
			return root.GenBashCompletion(t.Out)
		}
		return completions.Bash(t.Out, root)
	case "zsh":
		if t.upstream() {
			return root.GenZshCompletion(t.Out)
		}
		return completions.Zsh(t.Out, root)
	case "fish":
		if t.upstream() {
			return root.GenFishCompletion(t.Out, true)
		}
		return completions.Fish(t.Out, root)
	}
	return root.GenPowerShellCompletionWithDesc(t.Out)
}
