package app

import "github.com/spf13/cobra"

// Complete makes shells complete a flag with the result of fn. cobra never releases the flag, nor anything that its value
// refers to, and top builds the commands again for each one that it runs.
func Complete(cmd *cobra.Command, flag string, fn cobra.CompletionFunc) {
	Must(cmd.RegisterFlagCompletionFunc(flag, fn))
}

// CompleteValues makes shells complete a flag with these values. Under upstream's names, they
// also offer files, like upstream.
func CompleteValues(cmd *cobra.Command, flag string, values ...string) {
	Complete(cmd, flag, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		if cmd.Root().Name() == "etcdkit" {
			return values, cobra.ShellCompDirectiveNoFileComp
		}
		return values, cobra.ShellCompDirectiveDefault
	})
}

// Must panics if a flag does not exist, which is a bug that every test finds.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
