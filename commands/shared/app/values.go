package app

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// checkValues rejects invalid flag values for all native commands: negative durations
// and sizes, shares outside of 0 to 1, and an empty value of a flag that guards or
// limits what the command does.
func checkValues(fs *pflag.FlagSet) (err error) {
	fs.VisitAll(func(f *pflag.Flag) {
		if err == nil {
			err = checkValue(f)
		}
	})
	return err
}

// mustNotBeEmpty reports whether a flag is a guard or a requirement, limits what is changed, or
// selects the cluster. An empty value must not turn such a flag off.
func mustNotBeEmpty(flag string) bool {
	return slices.Contains([]string{
		"expect-cluster-id", "members", "require", "upgrade-to", "snapshot", "repository",
		"config", "context", "discovery-srv", "resolve",
	}, flag)
}

func checkValue(f *pflag.Flag) error {
	text := f.Value.String()
	if f.Changed && strings.Trim(text, "[]") == "" && mustNotBeEmpty(f.Name) {
		return cli.Usage(hint.With(fmt.Errorf("--%s is empty", f.Name), "check that the shell variable is set, or omit the flag"))
	}
	if err := settings.RefuseKey(text); err != nil {
		return cli.Usage(fmt.Errorf("invalid --%s: %w", f.Name, err))
	}
	if f.Name == "color" && !slices.Contains([]string{"auto", settings.ColorAlways, settings.ColorNever}, text) {
		return cli.Usagef("invalid --color %q: want auto, always or never", text)
	}
	switch f.Value.Type() {
	case "duration":
		if d, err := time.ParseDuration(text); err == nil && d < 0 {
			return cli.Usagef("invalid --%s %s: a duration cannot be negative", f.Name, text)
		}
	case "float64":
		share, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(share) || share < 0 || share > 1 {
			return cli.Usagef("invalid --%s %s: want a number between 0 and 1, such as 0.5", f.Name, text)
		}
	}
	if f.Name == "command-timeout" && strings.Trim(text, "0hms.") == "" {
		return cli.Usagef("invalid --command-timeout %s: every request would time out immediately", text)
	}
	return nil
}
