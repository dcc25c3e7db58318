package ctl

import (
	"errors"
	"slices"

	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

var (
	errWatchArgs      = errors.New("bad number of arguments")
	errWatchEnv       = errors.New("bad number of arguments (found conflicting environment key)")
	errWatchSeparator = reworded(errors.New("bad number of arguments (found separator --, but no commands)"), "missing command after --")
	errWatchPrefix    = reworded(errors.New("`range_end` and `--prefix` are mutually exclusive"), "--prefix accepts one key, not a range")
)

type watchOptions struct {
	interactive, prefix, prevKV, progress bool
	rev                                   int64
}

func (o *watchOptions) bind(fs *pflag.FlagSet) {
	fs.BoolVarP(&o.interactive, "interactive", "i", false, "read the watches to start from standard input")
	fs.BoolVar(&o.prefix, "prefix", false, "watch all keys that begin with <key>")
	fs.Int64Var(&o.rev, "rev", 0, "first revision whose changes are printed (default the next one)")
	fs.BoolVar(&o.prevKV, "prev-kv", false, "also print the previous key and value of each change")
	fs.BoolVar(&o.progress, "progress-notify", false, "ask the server for regular progress notifications")
}

// watchTarget is what to watch, and what to run for each event.
type watchTarget struct {
	keys []string // the key, and the end of a range
	exec []string
}

// watchLine is the arguments of a watch, from the command line or from a line of
// its interactive form.
type watchLine struct {
	before, after    []string // of the separator "--"
	separator        bool
	envKey, envRange string
	// strict is set for the command line. A key in the environment then conflicts with
	// a key before the separator.
	strict bool
	// upstream ends the keys at the last occurrence of the command's first word, even
	// if that is inside the command.
	upstream bool
}

// target parses the arguments.
func (l watchLine) target() (watchTarget, error) {
	switch {
	case l.separator && len(l.after) == 0:
		return watchTarget{}, errWatchSeparator
	case l.envKey != "" && len(l.before) > 0 && (l.strict || !l.separator):
		return watchTarget{}, errWatchEnv
	}
	keys := slices.Clone(l.before)
	if l.envKey != "" {
		keys = slices.Insert(keys, 0, l.envKey)
		if l.envRange != "" {
			keys = slices.Insert(keys, 1, l.envRange)
		}
	}
	if !l.separator {
		return watchTarget{keys: keys}, nil
	}
	if l.upstream {
		all := append(keys, l.after...)
		last := len(all) - 1
		for all[last] != l.after[0] {
			last--
		}
		keys = all[:last]
	}
	return watchTarget{keys: keys, exec: l.after}, nil
}

// parseWatchLine reads the words after "watch" in a line of the interactive form.
func parseWatchLine(words []string, envKey, envRange string, upstream bool) (watchTarget, watchOptions, error) {
	var opts watchOptions
	fs := pflag.NewFlagSet("watch", pflag.ContinueOnError)
	fs.Usage = func() {}
	opts.bind(fs)
	line := watchLine{envKey: envKey, envRange: envRange, upstream: upstream}
	if slices.Index(words, "--") == len(words)-1 && len(words) > 0 {
		return watchTarget{}, opts, errWatchSeparator
	}
	if err := fs.Parse(words); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			err = errors.New(err.Error()) // cobra would show the help of the whole command
		}
		return watchTarget{}, opts, reworded(err, "%v%s", settings.ExplainInvalid(err), suggestFlag(fs, err))
	}
	line.before = fs.Args()
	if dash := fs.ArgsLenAtDash(); dash >= 0 {
		line.separator = true
		line.before, line.after = fs.Args()[:dash], fs.Args()[dash:]
	}
	target, err := line.target()
	if err == nil && len(target.keys) == 0 && !line.separator {
		err = errWatchArgs
	}
	return target, opts, err
}

// suggestFlag returns the end of the message about an unknown flag, or "" if no flag is similar.
func suggestFlag(fs *pflag.FlagSet, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return ""
	}
	var names []string
	fs.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if nearest := hint.Nearest(unknown.GetSpecifiedName(), names); nearest != "" {
		return "; did you mean --" + nearest + "?"
	}
	return ""
}

// options returns the key to watch and how.
func (o *watchOptions) options(t *tree, keys []string) (string, []clientv3.OpOption, error) {
	if len(keys) == 0 {
		return "", nil, errWatchArgs
	}
	opts := []clientv3.OpOption{clientv3.WithRev(o.rev)}
	switch {
	case len(keys) == 2 && o.prefix:
		return "", nil, errWatchPrefix
	case len(keys) == 2:
		opts = append(opts, clientv3.WithRange(keys[1]))
	case len(keys) > 2 && !t.Dialect.IgnoresExtraArguments():
		return "", nil, errors.New("too many arguments: want a key and at most the end of a range; write -- before a command")
	}
	if o.prefix {
		opts = append(opts, clientv3.WithPrefix())
	}
	if o.prevKV {
		opts = append(opts, clientv3.WithPrevKV())
	}
	if o.progress {
		opts = append(opts, clientv3.WithProgressNotify())
	}
	return keys[0], opts, nil
}
