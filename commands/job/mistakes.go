package job

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// MisplacedFlagHint corrects a command line of job set that has a flag of the job's command before --. It returns "" for
// a mistyped flag of job set itself.
func MisplacedFlagHint(a *app.App, set *cobra.Command, line []string, flag string) string {
	flags := flagsOfJob(a.Tree(), set)
	if flags.Lookup(flag) == nil && hint.Nearest(flag, jobfile.Keys()) != "" {
		return ""
	}
	var own, moved []string
	hasOnlyRules := true
	err := flags.ParseAll(line, func(f *pflag.Flag, value string) error {
		isOwn := set.Flags().Lookup(f.Name) != nil
		if isOwn {
			own = append(own, spell(f, value)...)
		} else {
			moved = append(moved, spell(f, value)...)
		}
		hasOnlyRules = hasOnlyRules && (f.Name == "config" || slices.Contains(strings.Fields(retention.RuleNames), f.Name))
		return nil
	})
	const next = "the flags of the job's command follow after --"
	args := flags.Args() // job set NAME, and what follows --
	if err != nil || len(args) != 3 {
		return next
	}
	if args[2] == scheduler.Main && hasOnlyRules {
		return "the retention rules belong to the repository:" + hint.Command(slices.Concat([]string{"etcdkit", "config", "set-repository", scheduler.Repository}, moved, own)...)
	}
	return next + ":" + hint.Command(slices.Concat([]string{"etcdkit", "job", "set", args[2]}, own, []string{"--"}, moved)...)
}

// flagsOfJob returns the flags of job set and of the job's command. Unless the name of the job tells its kind, that may be any.
func flagsOfJob(tree, set *cobra.Command) *pflag.FlagSet {
	kinds := scheduler.Kinds()
	if name := set.Flags().Arg(0); scheduler.IsReserved(name) {
		kinds = []string{name}
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.Usage = func() {}
	flags.AddFlagSet(set.Flags())
	for _, kind := range kinds {
		cmd, _, err := tree.Find(strings.Fields(scheduler.Kind(kind).Traits().Command))
		app.Must(err)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if flags.Lookup(f.Name) == nil {
				long := *f
				long.Shorthand = "" // two commands may use the same letter
				flags.AddFlag(&long)
			}
		})
	}
	return flags
}

// isHarmless reports whether a typed value can be repeated. Nothing has checked it yet, so free text may be a misplaced secret.
func isHarmless(f *pflag.Flag, value string) bool {
	names := strings.Fields(retention.RuleNames + " kind schedule repository time-limit retry-for unset config context")
	isPlain := slices.Contains(names, f.Name) || slices.Contains([]string{"bool", "int", "duration"}, f.Value.Type()) || strings.HasPrefix(value, "file:")
	return isPlain && !strings.Contains(value, "://")
}

// spell returns a flag as it can be typed again, if need be with a placeholder.
func spell(f *pflag.Flag, value string) []string {
	if !isHarmless(f, value) {
		value = strings.ToUpper(f.Name[strings.LastIndex(f.Name, "-")+1:]) // such as URL
	}
	switch f.NoOptDefVal {
	case "":
		return []string{"--" + f.Name, value}
	case value:
		return []string{"--" + f.Name}
	}
	return []string{"--" + f.Name + "=" + value}
}
