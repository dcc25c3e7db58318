package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A Branch is a command below the root that is built only when it is needed. Building
// all of them takes a fifth of the run time of a short command.
type Branch struct {
	Name  string // of the command
	Group string // on the root's help page, unless the command sets it
	Build func() *cobra.Command
	Whole bool // the command works on the whole tree
}

// Grow builds the branches that a command line needs and adds them to root: the one
// that follows the global flags, or all if something else follows, such as another flag,
// an abbreviation or a request for help.
func Grow(root *cobra.Command, all []Branch, line []string) {
	for _, b := range neededBranches(all, afterFlags(root.PersistentFlags(), line)) {
		cmd := b.Build()
		if b.Group != "" {
			cmd.GroupID = b.Group
		}
		root.AddCommand(cmd)
	}
}

// afterFlags returns the line from the first word on that is neither one of the flags nor its value.
func afterFlags(flags *pflag.FlagSet, line []string) []string {
	for len(line) > 0 {
		name, _, hasValue := strings.Cut(line[0], "=")
		var flag *pflag.Flag
		if long, ok := strings.CutPrefix(name, "--"); ok {
			flag = flags.Lookup(long)
		} else if len(name) == 2 && name[0] == '-' {
			flag = flags.ShorthandLookup(name[1:])
		}
		switch {
		case flag == nil:
			return line
		case hasValue || flag.NoOptDefVal != "" || len(line) == 1:
			line = line[1:]
		default:
			line = line[2:]
		}
	}
	return line
}

func neededBranches(all []Branch, line []string) []Branch {
	if len(line) == 0 {
		return all
	}
	i := slices.IndexFunc(all, func(b Branch) bool { return b.Name == line[0] })
	if i < 0 || all[i].Whole {
		return all
	}
	return all[i : i+1]
}
