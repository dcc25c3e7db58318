package commands

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/job"
	"github.com/etcdkit/etcdkit/commands/kube"
	"github.com/etcdkit/etcdkit/commands/playground"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// explainMistakes makes errors about the command line name the nearest command or flag,
// and the missing argument.
func explainMistakes(a *app.App, root *cobra.Command, line []string) {
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return explainFlag(a, cmd, line, err) })
	eachCommand(root, func(cmd *cobra.Command) {
		switch {
		case cmd.HasSubCommands():
			cmd.Args = onlySubcommands
		case cmd.Args != nil:
			cmd.Args = cobra.MatchAll(refuseGuessedArguments, a.SuggestContext(app.ExplainArguments(cmd.Args)))
		default:
			cmd.Args = refuseGuessedArguments
		}
	})
}

// requireWholeNames refuses abbreviations of native commands that delete something or remove
// a member. Those that upstream accepts keep working.
func requireWholeNames(root *cobra.Command, line []string) {
	eachCommand(root, func(cmd *cobra.Command) {
		if line == nil || !app.IsUnabbreviated(cmd) {
			return
		}
		check := cmd.Args
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(line, cmd.Name()) {
				return hint.With(fmt.Errorf("%q cannot be abbreviated, because it deletes something", cmd.CommandPath()), "write the whole name")
			}
			if check == nil {
				return nil
			}
			return check(cmd, args)
		}
	})
}

// onlySubcommands refuses an argument of a command that only has subcommands.
func onlySubcommands(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	if habit := commandOfOthers(cmd.CommandPath(), args[0]); habit != "" {
		return hint.With(err, "use:\n  %s", habit)
	}
	if habit := kube.KubectlCommandHint(args[0]); habit != "" && app.IsLikeKubectl(cmd) {
		return hint.With(err, "%s", habit)
	}
	var names []string
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			names = append(names, sub.Name())
		}
	}
	begun := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, args[0]) })
	if len(begun) > 1 { // cobra accepts the beginning of one name
		return hint.With(err, "%q is ambiguous: %s", args[0], strings.Join(begun, ", "))
	}
	if below := commandsCalled(cmd, args[0]); below != "" {
		return hint.With(err, "did you mean:%s", below)
	}
	if nearest := hint.Nearest(args[0], names); nearest != "" {
		return hint.With(err, "did you mean:\n  %s", cmd.CommandPath()+" "+nearest)
	}
	if app.PathOf(cmd) == "disk" {
		return hint.With(err, "to measure the disk of a directory:%s", hint.Command("etcdkit", "disk", "check", args[0]))
	}
	if topic := nearestTopic(args[0]); topic != "" && !cmd.HasParent() {
		return hint.With(err, "did you mean:%s", hint.Command("etcdkit", "help", topic))
	}
	return hint.With(err, "list the commands:\n  %s --help", cmd.CommandPath())
}

// commandsCalled returns the commands below group that have this name, as lines of a hint.
func commandsCalled(group *cobra.Command, name string) (lines string) {
	eachCommand(group, func(cmd *cobra.Command) {
		if cmd.Name() == name && cmd.IsAvailableCommand() {
			lines += hint.Command(strings.Fields(cmd.CommandPath())...)
		}
	})
	return lines
}

// explainFlag adds the nearest flag to the error of an unknown one. An unknown command before
// the flag is reported instead, because it is the cause.
func explainFlag(a *app.App, cmd *cobra.Command, line []string, err error) error {
	args := cmd.Flags().Args() // those before the flag
	if cmd.HasSubCommands() && len(args) > 0 {
		return onlySubcommands(cmd, args)
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return explainFlagValue(cmd, err)
	}
	name := unknown.GetSpecifiedName()
	if unknown.GetSpecifiedShortnames() != "" { // the rest of the word may be a value or a password
		err = fmt.Errorf("unknown flag: -%s", name)
	}
	if app.PathOf(cmd) == "get" && isKubectlFlag(name) {
		return hint.With(err, "get reads etcd keys. To read Kubernetes objects, use:%s", asKubeGet(cmd, line))
	}
	if habit := flagOfOthers(app.PathOf(cmd) + " --" + name); habit != "" {
		return hint.With(err, "%s", habit)
	}
	if habit := kube.KubectlFlagHint(name); habit != "" && app.IsLikeKubectl(cmd) {
		return hint.With(err, "%s", habit)
	}
	if app.PathOf(cmd) == "job set" {
		if next := job.MisplacedFlagHint(a, cmd, line, name); next != "" {
			return hint.With(err, "%s", next)
		}
	}
	namesBucket := slices.ContainsFunc(line, func(word string) bool { return strings.HasPrefix(word, "s3:") })
	if name == "endpoint" && namesBucket && cmd.Flags().Lookup("s3-endpoint") != nil {
		return hint.With(err, "did you mean --s3-endpoint? For the address of etcd, use --endpoints")
	}
	typed := cmp.Or(unknown.GetSpecifiedShortnames(), name)
	if synonym := synonymOf(typed); cmd.Flags().Lookup(synonym) != nil {
		return hint.With(err, "did you mean --%s?", synonym)
	}
	if slices.Contains(line, "-yaml") { // its first letter is the flag -y
		typed = "yaml"
		err = errors.New("unknown flag: -yaml")
	}
	switch typed {
	case "format", "json", "yaml":
		return hint.With(err, "the output format is set with -o, for example: -o json")
	case "jq", "jsonpath", "template":
		return hint.With(err, app.JSONPathHint)
	case "no-headers":
		return hint.With(err, "omit --no-headers: only commands that list a table have this flag")
	case "v", "verbose":
		if cmd.HasParent() || typed == "verbose" {
			return hint.With(err, "-o wide shows all columns of a table, and --debug logs the requests to etcd")
		}
		fallthrough
	case "version":
		return hint.With(err, "use:\n  etcdkit version")
	case "r", "repo":
		return hint.With(err, "the repository is an argument or the variable ETCDKIT_REPOSITORY, for example:\n  etcdkit snapshot list REPO")
	}
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		if long := longFlagWithOneDash(cmd, line, letters); long != "" {
			return hint.With(fmt.Errorf("unknown flag: -%s", long), "did you mean --%s?", long)
		}
		if strings.ContainsAny(name, "0123456789") {
			return hint.With(err, "write -- before an argument that begins with a dash")
		}
		return err
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Deprecated == "" && !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if nearest := hint.Nearest(name, names); nearest != "" {
		return hint.With(err, "did you mean --%s?", nearest)
	}
	return err
}

// longFlagWithOneDash returns the flag that a word such as -help means, or "". rest is the end of the word,
// from its first letter that is not a short flag.
func longFlagWithOneDash(cmd *cobra.Command, line []string, rest string) string {
	for _, word := range line {
		letters, isFlag := strings.CutPrefix(word, "-")
		if long, _, _ := strings.Cut(letters, "="); isFlag && strings.HasSuffix(letters, rest) && cmd.Flags().Lookup(long) != nil {
			return long
		}
	}
	return ""
}

// explainFlagValue replaces pflag's errors about a missing or invalid value.
func explainFlagValue(cmd *cobra.Command, err error) error {
	missing, ok := errors.AsType[*pflag.ValueRequiredError](err)
	if invalid, isInvalid := errors.AsType[*pflag.InvalidValueError](err); isInvalid {
		if guess := valueOfSwitch(cmd, invalid.GetFlag().Name, invalid.GetValue()); guess != nil {
			return guess
		}
	}
	if !ok {
		return settings.ExplainInvalid(err)
	}
	flag := missing.GetFlag()
	err = fmt.Errorf("--%s requires a value", flag.Name)
	if missing.GetSpecifiedName() == "w" && app.IsLikeKubectl(cmd) {
		return app.NoWatch()
	}
	if missing.GetSpecifiedName() == "d" && app.PathOf(cmd) == "playground" {
		return playground.RefuseDetach()
	}
	if flag.Name == "prefix" { // in get and del, the prefix is an argument
		return hint.With(err, "this command takes the prefix after the flag, for example: --prefix shop/")
	}
	_, usage := pflag.UnquoteUsage(flag)
	return hint.With(err, "--%s: %s", flag.Name, usage)
}

// isKubectlFlag reports whether a flag selects or shows objects in kubectl get.
func isKubectlFlag(name string) bool {
	return slices.Contains([]string{"A", "all-namespaces", "n", "namespace", "l", "selector", "field-selector", "show-labels"}, name)
}

// asKubeGet turns the command line of get into that of kube get. It repeats only the arguments and
// the flags that kubectl has, because other flags may contain passwords.
func asKubeGet(get *cobra.Command, line []string) string {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.Usage = func() {}
	flags.StringP("namespace", "n", "", "")
	flags.StringP("selector", "l", "", "")
	flags.String("field-selector", "", "")
	flags.BoolP("all-namespaces", "A", false, "")
	flags.Bool("show-labels", false, "")
	flags.AddFlagSet(get.Flags())
	var kept []string
	_ = flags.ParseAll(line, func(f *pflag.Flag, value string) error { // the hint ends before an unknown flag
		name := "-" + cmp.Or(f.Shorthand, "-"+f.Name)
		switch {
		case !isKubectlFlag(f.Name) && f.Name != "output":
		case f.NoOptDefVal != "":
			kept = append(kept, name)
		default:
			kept = append(kept, name, value)
		}
		return nil
	})
	args := []string{"RESOURCE"}
	if flags.NArg() > 1 {
		args = flags.Args()[1:]
	}
	return hint.Command(slices.Concat([]string{"etcdkit", "kube", "get"}, args, kept)...)
}

// newHelpCmd returns the help command. Unlike cobra's, it fails for an unknown command.
func newHelpCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ChangesNothing().PrintsText(),
		Use:         "help [COMMAND | TOPIC | GUIDE]",
		Short:       "Show the help of a command, a help topic or a guide",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if topic, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
				for _, sub := range topic.Commands() {
					if sub.IsAvailableCommand() {
						names = append(names, cobra.CompletionWithDesc(sub.Name(), sub.Short))
					}
				}
			}
			if len(args) == 0 {
				for _, t := range helpTopics() {
					names = append(names, cobra.CompletionWithDesc(t.name, t.short))
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, t := range helpTopics() {
				if len(args) == 1 && args[0] == t.name {
					_ = a.PrintHelp(t.page(cmd.Root())) // as with other help pages, a closed pipe is not a usage error
					return nil
				}
			}
			if len(args) == 1 && isGuide(args[0]) {
				return printGuide(a.Out, args[0])
			}
			topic, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 {
				return onlySubcommands(topic, rest)
			}
			topic.InitDefaultHelpFlag()
			return topic.Help()
		},
	}
}
