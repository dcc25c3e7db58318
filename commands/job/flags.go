package job

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// flagsOf returns the flags of a kind's command, with the global ones. They belong to a tree that never runs.
func flagsOf(a *app.App, kind scheduler.Kind) *pflag.FlagSet {
	cmd, _, err := a.Tree().Find(strings.Fields(kind.Traits().Command))
	app.Must(err)
	flags := pflag.NewFlagSet(kind.Traits().Command, pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(cmd.Flags())
	flags.AddFlagSet(cmd.Root().PersistentFlags())
	return flags
}

func takesList(flag *pflag.Flag) bool {
	_, isList := flag.Value.(pflag.SliceValue)
	return isList
}

func unknownFlag(flags *pflag.FlagSet, name string) error {
	var known []string
	flags.VisitAll(func(flag *pflag.Flag) { known = append(known, flag.Name) })
	help := "show the flags:" + hint.Command(strings.Fields("etcdkit "+flags.Name()+" --help")...)
	return hint.With(fmt.Errorf("%s has no flag %q", flags.Name(), name), "%s", hint.Suggestion(name, known, help))
}

// parseFlags reads flags of a kind's command. Its errors quote no value, because that may be a secret.
func parseFlags(a *app.App, kind scheduler.Kind, words []string) (jobfile.Values, error) {
	values, flags := jobfile.Values{}, flagsOf(a, kind)
	err := flags.ParseAll(words, func(flag *pflag.Flag, value string) error {
		if strings.TrimSpace(value) == "" {
			return fmt.Errorf("--%s is empty", flag.Name)
		}
		if !takesList(flag) {
			delete(values, flag.Name)
		}
		values[flag.Name] = append(values[flag.Name], value)
		return nil
	})
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return values, unknownFlag(flags, unknown.GetSpecifiedName())
	}
	if _, isMalformed := errors.AsType[*pflag.InvalidSyntaxError](err); isMalformed || flags.NArg() > 0 || errors.Is(err, pflag.ErrHelp) {
		return values, fmt.Errorf("want only flags of %s, each as --NAME or --NAME=VALUE", kind.Traits().Command)
	}
	return values, err
}

// splitWords splits the value of a variable into arguments as systemd does: at spaces outside quotes.
func splitWords(line string) (words []string) {
	const quoted = `'([^']*)'|"([^"]*)"|\\(.)`
	for _, word := range regexp.MustCompile(`(?:`+quoted+`|\S)+`).FindAllString(line, -1) {
		words = append(words, regexp.MustCompile(quoted).ReplaceAllString(word, "$1$2$3"))
	}
	return words
}

// refuseFlags refuses the flags that do not belong in jobs.yaml.
func refuseFlags(values jobfile.Values) error {
	for _, name := range values.Flags() {
		switch {
		case slices.Contains([]string{"config", "all-contexts", "dry-run", "watch", "help", "output", "write-out"}, name):
			return fmt.Errorf("a job cannot have the flag %s", name)
		case name == "context" && strings.Contains(values.First(name), ","):
			return errors.New("context: want one name; add a job for each cluster")
		case name == "password", name == "auth-jwt-token", name == "user" && strings.Contains(values.First(name), ":"):
			return hint.With(fmt.Errorf("%s: refusing to keep a secret among the flags", name), "use password-file, or a variable in %s", scheduler.VariablesFile)
		}
	}
	return nil
}

// argumentsOf returns the command line of a job. Each flag checks the type of its own value.
func argumentsOf(a *app.App, s jobSettings) ([]string, error) {
	line, flags := strings.Fields(s.kind.Traits().Command), flagsOf(a, s.kind)
	if repository := s.repository(); strings.HasPrefix(repository, "@") {
		line = append(line, repository)
	} else if repository != "" {
		line = append(line, store.WithSlash(repository)) // without the slash, it would be a single file
	}
	for _, name := range s.values.Flags() {
		flag := flags.Lookup(name)
		switch {
		case flag == nil:
			return nil, unknownFlag(flags, name)
		case len(s.values[name]) > 1 && !takesList(flag):
			return nil, fmt.Errorf("%s: want one value, got a list", name)
		}
		for _, value := range s.values[name] {
			if flag.Value.Type() == "bool" { // the spellings of Ansible
				value = cmp.Or(map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}[strings.ToLower(value)], value)
			}
			value, err := settings.CheckedValue(flag, value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			line = append(line, "--"+name+"="+value)
		}
	}
	return line, nil
}

// typedConnection returns the global flags on a command line that say which cluster to reach, and how.
func typedConnection(flags *pflag.FlagSet) jobfile.Values {
	typed := jobfile.Values{}
	for _, name := range append(settings.ContextSettings(), "context", "discover", "expect-cluster-id") {
		flag := flags.Lookup(name)
		if flag == nil || !flag.Changed || name == jobfile.KeyRepository {
			continue
		}
		typed[name] = []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			typed[name] = list.GetSlice()
		}
	}
	return typed
}
