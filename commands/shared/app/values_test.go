package app_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// An empty value is usually an unset shell variable: --expect-cluster-id would protect nothing, and --context would select the
// default. Zero is a value, not the default.
func TestValuesThatNoFlagCanMeanAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"--pause -1s":            "invalid --pause -1s: a duration cannot be negative",
		"--share 1.5":            "invalid --share 1.5: want a number between 0 and 1, such as 0.5",
		"--share -0.1":           "invalid --share -0.1: want a number",
		"--share NaN":            "invalid --share NaN: want a number",
		"--share +Inf":           "invalid --share +Inf: want a number",
		"--command-timeout 0":    "every request would time out immediately",
		"--command-timeout 0s":   "every request would time out immediately",
		"--dial-timeout -1s":     "invalid --dial-timeout -1s: a duration cannot be negative",
		"--upgrade-to=":          "--upgrade-to is empty",
		"--members=":             "--members is empty",
		"--expect-cluster-id=":   "--expect-cluster-id is empty",
		"--context=":             "--context is empty",
		"--config=":              "--config is empty",
		"--resolve=":             "--resolve is empty",
		"--discovery-srv=":       "--discovery-srv is empty",
		"--share 0 --pause 0":    "",
		"--share 1":              "",
		"--command-timeout 10s":  "",
		"--command-timeout 1ms":  "",
		"--command-timeout 100s": "",
	} {
		t.Run(line, func(t *testing.T) {
			var stderr strings.Builder
			a := app.New("etcdkit", cli.Native, &cli.Env{Out: &strings.Builder{}, Err: &stderr})
			root := &cobra.Command{
				Use: "etcdkit", SilenceErrors: true, SilenceUsage: true, PersistentPreRunE: a.Prepare,
				RunE: a.Run(func(context.Context, []string) error { return nil }),
			}
			a.Global.Bind(root.PersistentFlags(), a.Dialect)
			root.Flags().Duration("pause", time.Second, "")
			root.Flags().String("upgrade-to", "", "")
			root.Flags().StringSlice("members", nil, "")
			root.Flags().Float64("share", 0.5, "")
			root.SetArgs(strings.Fields(line))
			cmd, err := root.ExecuteContextC(t.Context())
			code := a.Report(cmd.CommandPath(), err)
			if (want == "" && code != 0) || (want != "" && (code != 2 || !strings.Contains(stderr.String(), want))) {
				t.Errorf("exit code %d and %q, want %q", code, stderr.String(), want)
			}
		})
	}
}
