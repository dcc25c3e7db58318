package app

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// valuesMark is the annotation that lists the values of a flag for shells.
const valuesMark = "etcdkit_values"

// Complete makes shells complete a flag with the result of fn. Call it only in a run that completes: cobra never
// releases the flag and its commands, and top builds them again for each command that it runs.
func Complete(cmd *cobra.Command, flag string, fn cobra.CompletionFunc) {
	Must(cmd.RegisterFlagCompletionFunc(flag, fn))
}

// CompleteValues declares the values with which shells complete a flag.
func CompleteValues(cmd *cobra.Command, flag string, values ...string) {
	fs := cmd.Flags()
	if fs.Lookup(flag) == nil {
		fs = cmd.PersistentFlags()
	}
	Must(fs.SetAnnotation(flag, valuesMark, values))
}

// DeclaredValues returns the values of CompleteValues, or nil.
func DeclaredValues(flag *pflag.Flag) []string { return flag.Annotations[valuesMark] }

// Must panics if a flag does not exist, which is a bug that every test finds.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
