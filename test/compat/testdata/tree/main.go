// Command tree prints the commands, flags and variables of etcdkit; with -all, in every way that they can be
// reached. It is compiled in the source of the release that is recorded.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func main() {
	for _, program := range []string{"etcdkit", "etcdctl", "etcdutl"} {
		printCommand(program, commands.Tree(program, &cli.Env{}), slices.Contains(os.Args, "-all"))
	}
}

func printCommand(path string, cmd *cobra.Command, all bool) {
	fmt.Println("command", path)
	// "PATH ..." stands for a command and all below it.
	printFlags(path+" ...", cmd.PersistentFlags())
	printFlags(path, cmd.LocalNonPersistentFlags())
	if all {
		printFlags(path+" ...", cmd.InheritedFlags())
		printFlags(path, cmd.InheritedFlags())
		printFlags(path, cmd.PersistentFlags())
	}
	for _, sub := range cmd.Commands() {
		printCommand(path+" "+sub.Name(), sub, all)
		for _, alias := range sub.Aliases {
			if all {
				printCommand(path+" "+alias, sub, all)
			} else {
				fmt.Println("command", path, alias)
			}
		}
	}
}

func printFlags(path string, flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		value := ""
		if f.NoOptDefVal == "" {
			value = " VALUE"
		}
		fmt.Printf("flag %s --%s%s\n", path, f.Name, value)
		if f.Shorthand != "" {
			fmt.Printf("flag %s -%s for --%s\n", path, f.Shorthand, f.Name)
		}
		if f.Annotations["etcdkit_env"] != nil && strings.HasPrefix(path, "etcdkit") {
			fmt.Printf("variable %s ETCDKIT_%s\n", path, strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_")))
		}
	})
}
