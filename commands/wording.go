package commands

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/duration"
)

// reword gives the usage lines and the durations of all help pages one style, and makes whole numbers decimal.
func reword(root *cobra.Command) {
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd.HasSubCommands() {
			cmd.Use = cmd.Name()
		}
		cmd.Use = strings.Replace(cmd.Use, " [options]", "", 1) // cobra appends [flags]
		shorten := func(f *pflag.Flag) {
			settings.ReadDecimal(f)
			_, done := f.Value.(shortDuration)
			_, formatsItself := f.Value.(app.Guesser)
			if !done && !formatsItself && f.Value.Type() == "duration" {
				f.Value = shortDuration{f.Value}
				f.DefValue = f.Value.String()
			}
		}
		cmd.Flags().VisitAll(shorten)
		cmd.PersistentFlags().VisitAll(shorten)
	})
}

// shortDuration is the value of a flag that is shown as 2m instead of 2m0s, and accepts every form of a duration.
type shortDuration struct{ pflag.Value }

func (d shortDuration) Set(text string) error {
	length, err := duration.Parse(text)
	if err != nil {
		return err
	}
	return d.Value.Set(length.String())
}

func (d shortDuration) String() string {
	text := d.Value.String()
	if text == "0s" {
		return "0" // help does not show it as a default
	}
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
