// Package nextstep completes the commands that hints suggest, so that a pasted command reaches the same cluster and
// store as the one that printed it. The domain packages that write hints know no flags. So a suggested command is split
// into its words and looked up in the command tree, where it has declared what it reaches.
package nextstep

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Reach says which of the connection flags a command needs. Each value includes those before it.
type Reach byte

// The values of Reach.
const (
	Local         Reach = iota // none
	Configuration              // --config
	Context                    // --context, which selects the default repository
	Backups                    // those that say whose backups are meant
	Cluster                    // all
)

// reachMark has two bytes: the Reach without a source among the arguments, and with one.
const reachMark = "etcdkit_reach"

// Declare sets the reach of a command, and of those below it that declare none. The root has Cluster.
func Declare(r Reach, cmd *cobra.Command) *cobra.Command { return declare(cmd, r, r) }

// DeclareWithoutSource is Declare for a command that needs no cluster if its argument names what to read.
func DeclareWithoutSource(r Reach, cmd *cobra.Command) *cobra.Command { return declare(cmd, r, Local) }

func declare(cmd *cobra.Command, withoutSource, withSource Reach) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[reachMark] = string([]Reach{withoutSource, withSource})
	return cmd
}

// ReachOf returns the reach of cmd with these arguments.
func ReachOf(cmd *cobra.Command, args []string) Reach {
	if cmd == nil {
		return Cluster
	}
	declared := []Reach(cmd.Annotations[reachMark])
	if len(declared) == 0 {
		return ReachOf(cmd.Parent(), args)
	}
	reach := declared[0]
	if len(args) > 0 && !isFlag(args[0]) && args[0] != "REPO" { // the placeholder may stand for a repository of several clusters
		reach = declared[1]
	}
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "@") }) {
		return max(reach, Configuration) // another file may give @NAME to another repository
	}
	return reach
}

// needs reports whether a command with this reach needs a connection flag.
func (r Reach) needs(flag string) bool {
	switch flag {
	case "config":
		return r >= Configuration
	case "context":
		return r >= Context
	case "expect-cluster-id":
		return r >= Cluster
	}
	return r >= Backups
}
