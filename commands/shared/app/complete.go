package app

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// valuesMark is the annotation that lists the values of a flag for shells.
const valuesMark = "etcdkit_values"

// Complete makes shells complete a flag with the result of fn. etcdkit calls it only in a run that completes: cobra never
// releases the flag and its commands, and top builds them again for each command that it runs.
func Complete(cmd *cobra.Command, flag string, fn cobra.CompletionFunc) {
	Must(cmd.RegisterFlagCompletionFunc(flag, fn))
}

// CompleteValues makes shells complete a flag with these values. Under upstream's names, they also offer files, like upstream.
func (a *App) CompleteValues(cmd *cobra.Command, flag string, values ...string) {
	if a.Dialect == cli.Native {
		DeclareValues(cmd, flag, values...)
	} else {
		Complete(cmd, flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveDefault))
	}
}

// DeclareValues declares the values of a flag of etcdkit for a run that completes it.
func DeclareValues(cmd *cobra.Command, flag string, values ...string) {
	Must(cmd.Flags().SetAnnotation(flag, valuesMark, values))
}

// DeclaredValues returns the values of DeclareValues, or nil.
func DeclaredValues(flag *pflag.Flag) []string { return flag.Annotations[valuesMark] }

// Must panics if a flag does not exist, which is a bug that every test finds.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
