package ctl

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
)

func newOptionsCmd(t *tree) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsText().
			FlagGroup("Cluster", "endpoints context all-contexts config discover discovery-srv discovery-srv-name insecure-discovery resolve expect-cluster-id").
			FlagGroup("Certificates", "cacert cert key insecure-transport insecure-skip-tls-verify").
			FlagGroup("User", "user password-file password auth-jwt-token").
			FlagGroup("Output", "output write-out quiet color hex debug").
			FlagGroup("Safety", "yes force ignore-space no-journal").
			FlagGroup("Limits", "command-timeout dial-timeout keepalive-time keepalive-timeout max-request-bytes max-recv-bytes"),
		Use: "options", Short: "Show the global flags", GroupID: groupUtility,
		Long: t.details(`Lists the flags that all commands accept, and those of all commands that work
with a bucket. You can also set them with a variable (ETCDKIT_NAME) or in the
configuration file, except flags such as --yes and --force, which disable safety
checks.

  etcdkit options

Exit codes: 0 shown, 2 wrong usage.`),
		RunE: t.run(func(_ context.Context, args []string) error {
			if err := t.tooMany(args, 0); err != nil {
				return err
			}
			global := unhiddenFlags(t.cmd.Root().PersistentFlags())
			if t.upstream() {
				_, err := fmt.Fprintf(t.Out, "Flags of all commands:\n%s", global.FlagUsagesWrapped(t.Width))
				return err
			}
			width := cmp.Or(t.Width, app.HelpWidth)
			return t.PrintHelp(fmt.Sprintf("Flags of all commands:\n%s\nFlags of commands that work with a bucket:\n%s",
				app.GroupedFlagUsages(t.cmd, global, width), app.FlagUsages("", bucketFlags(t.cmd.Root()), width)))
		}),
	}
	return t.offer(cmd)
}

// unhiddenFlags returns a copy of the flags with every flag visible.
func unhiddenFlags(hidden *pflag.FlagSet) *pflag.FlagSet {
	all := pflag.NewFlagSet("global", pflag.ContinueOnError)
	hidden.VisitAll(func(f *pflag.Flag) {
		visible := *f
		visible.Hidden = false
		all.AddFlag(&visible)
	})
	return all
}

// bucketFlags returns the flags for the connection to a bucket. It takes them from
// "snapshot save".
func bucketFlags(root *cobra.Command) *pflag.FlagSet {
	all := pflag.NewFlagSet("bucket", pflag.ContinueOnError)
	if cmd, _, err := root.Find([]string{"snapshot", "save"}); err == nil {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if settings.IsStoreFlag(f.Name) {
				all.AddFlag(f)
			}
		})
	}
	return all
}
