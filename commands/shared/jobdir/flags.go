package jobdir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// flagsOf returns the flags of a kind's command, with the global ones. They belong to a tree that never runs.
func (p parser) flagsOf(kind scheduler.Kind) *pflag.FlagSet {
	cmd, _, err := p.a.Tree().Find(strings.Fields(kind.Traits().Command))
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

// CheckFlag implements jobs.Parser.
func (p parser) CheckFlag(kind scheduler.Kind, name string) error {
	if flags := p.flagsOf(kind); flags.Lookup(name) == nil {
		return unknownFlag(flags, name)
	}
	return nil
}

// ParseFlags implements jobs.Parser.
func (p parser) ParseFlags(kind scheduler.Kind, words []string) (jobfile.Values, error) {
	values, flags := jobfile.Values{}, p.flagsOf(kind)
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

// FormatFlags implements jobs.Parser. Each flag checks the type of its own value.
func (p parser) FormatFlags(kind scheduler.Kind, values jobfile.Values) (line []string, err error) {
	flags := p.flagsOf(kind)
	for _, name := range values.Flags() {
		flag := flags.Lookup(name)
		switch {
		case flag == nil:
			return nil, unknownFlag(flags, name)
		case len(values[name]) > 1 && !takesList(flag):
			return nil, fmt.Errorf("%s: want one value, got a list", name)
		}
		for _, value := range values[name] {
			if flag.Value.Type() == "bool" { // the spellings of Ansible
				value = cmp.Or(map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}[strings.ToLower(value)], value)
			}
			value, err := settings.CheckedValue(flag, value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			if name == "supersede" && slices.Contains(strings.Split(value, ","), timeline.AllLosses) {
				return nil, hint.With(errors.New("supersede: a job cannot use all, because it would accept every future loss of data"),
					"remove this setting, and run snapshot save once with --supersede all after you have created the cluster again")
			}
			line = append(line, "--"+name+"="+value)
		}
	}
	return line, nil
}
