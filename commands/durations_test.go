package commands_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func TestADurationMeansTheSameEverywhereExceptForMonths(t *testing.T) {
	t.Parallel()
	const day, refused = 24 * time.Hour, time.Duration(-1)
	root := commands.Tree("etcdkit", &cli.Env{})
	flag := func(command, name, text string) time.Duration {
		cmd, _, err := root.Find(strings.Fields(command))
		if err != nil {
			t.Fatal(err)
		}
		value := cmd.Flags().Lookup(name).Value
		if value.Set(text) != nil {
			return refused
		}
		d, err := time.ParseDuration(strings.Replace(value.String(), "min", "m", 1))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	moment := func(text string) time.Duration {
		if d, ok := app.ParseSpan(text); ok {
			return d
		}
		return refused
	}
	// kept is set where retention differs.
	for text, want := range map[string]struct{ length, kept time.Duration }{
		"6m":     {6 * time.Minute, 186 * day},
		"1m2d3h": {51*time.Hour + time.Minute, 33*day + 3*time.Hour},
		"9999m":  {9999 * time.Minute, 36500 * day},
		"3d6m":   {3*day + 6*time.Minute, refused},
		"6 m":    {6 * time.Minute, refused},

		"6min": {length: 6 * time.Minute}, "6 mins": {length: 6 * time.Minute}, "1h6m": {length: 66 * time.Minute},
		"6m30s": {length: 390 * time.Second}, "1.5m": {length: 90 * time.Second}, "250ms": {length: 250 * time.Millisecond},
		"+36h": {length: 36 * time.Hour}, "1.5d": {length: 36 * time.Hour}, "1d12h": {length: 36 * time.Hour},
		"1w": {length: 7 * day}, "1e2d": {length: 100 * day}, "2 days 1 hour": {length: 49 * time.Hour}, "65535d": {length: 65535 * day},

		"": {length: refused}, "5": {length: refused}, "d": {length: refused}, "-1d": {length: refused}, "1d-5h": {length: refused},
		"NaNd": {length: refused}, "1e9d": {length: refused}, "100000d100000d": {length: refused}, "6 months": {length: refused}, "1y": {length: refused},
	} {
		if want.kept == 0 {
			want.kept = want.length
		}
		got := [...]time.Duration{
			moment(text), flag("snapshot age", "max", text), flag("defrag-all", "pause", text),
			flag("snapshot prune", "keep-within", text), flag("snapshot prune", "keep-log", text),
		}
		if got != [...]time.Duration{want.length, want.length, want.length, want.kept, want.kept} {
			t.Errorf("%q as a moment, --max, --pause, --keep-within and --keep-log: got %v, want %v, and %v to keep", text, got, want.length, want.kept)
		}
	}
}
