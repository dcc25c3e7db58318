package commands

import (
	"slices"

	"github.com/spf13/cobra"
)

// findCommand returns the command with this path below the root, or nil. It does not use
// root.Find, which also parses flags and took half of the time to build the tree.
func findCommand(root *cobra.Command, names ...string) *cobra.Command {
	cmd := root
	for _, name := range names {
		i := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == name })
		if i < 0 {
			return nil
		}
		cmd = cmd.Commands()[i]
	}
	return cmd
}
