package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// contextFlags returns the flags that a context may set, with their defaults.
func contextFlags() *pflag.FlagSet {
	var f Flags
	all := pflag.NewFlagSet("context", pflag.ContinueOnError)
	f.Bind(all, cli.Native)
	fs := pflag.NewFlagSet("context", pflag.ContinueOnError)
	all.VisitAll(func(flag *pflag.Flag) {
		if flag.Annotations[envMark] != nil && flag.Name != "context" && flag.Name != "config" && flag.Name != "discover" {
			fs.AddFlag(flag)
		}
	})
	fs.String(RepositorySetting, "", "")
	fs.String(NamespaceSetting, "", "")
	return fs
}

// checkContext returns an error for unknown settings and for values that their flag
// would reject. Ignoring a misspelled setting could lead to another cluster.
func (f *File) checkContext(name string, settings Context) error {
	flags := contextFlags()
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		value := settings[key]
		flag := flags.Lookup(key)
		if flag == nil {
			var names []string
			flags.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
			return hint.With(withLine(value.Line, fmt.Errorf("context %s: unknown setting %q", name, key)), "%s", hint.Suggestion(key, names,
				"settings have the names of the connection flags: endpoints, cacert, cert, key, user, password-file"))
		}
		if isReferable(key) && refersElsewhere(value) {
			continue // read when the context is used
		}
		if err := setFlag(flag, value); err != nil {
			return withLine(value.Line, fmt.Errorf("context %s: %s: %w", name, key, err))
		}
		if holdsPassword(key, value) {
			f.Warnings = append(f.Warnings, fmt.Sprintf("configuration file %s: line %d: context %s: %s contains a password in plain text; use file:PATH or env:NAME instead",
				f.Path, value.Line, name, key))
		}
	}
	if err := settings.checkNamespace(); err != nil {
		return withLine(settings[NamespaceSetting].Line, fmt.Errorf("context %s: %w", name, err))
	}
	return nil
}

// namesCluster reports whether the context has endpoints. Without them commands
// would connect to the default endpoint.
func (c Context) namesCluster() bool {
	for _, key := range []string{"endpoints", "discovery-srv"} {
		if _, ok := c[key]; ok {
			return true
		}
	}
	return false
}

// holdsPassword reports whether a setting is itself a secret, not a reference to
// one.
func holdsPassword(key string, value FileSetting) bool {
	switch {
	case refersElsewhere(value):
		return false
	case key == "user":
		return strings.Contains(strings.Join(value.Values, ""), ":")
	}
	return Secret(key)
}

// Validate checks what Load does not check: that the current context exists and
// that all secrets are readable.
func (f *File) Validate(env *cli.Env) error {
	if _, err := f.context(""); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
		if err := f.CheckRepositoryOf(f.Contexts[name]); err != nil {
			return text.Fault(fmt.Errorf("configuration file %s: context %s: %w", f.Path, name, err))
		}
		flags := contextFlags()
		for _, key := range slices.Sorted(maps.Keys(f.Contexts[name])) {
			value := f.Contexts[name][key]
			if err := f.setFromContext(flags.Lookup(key), name, env); err != nil {
				return text.Fault(fmt.Errorf("configuration file %s: line %d: context %s: %s: %w", f.Path, value.Line, name, key, err))
			}
		}
	}
	return nil
}
