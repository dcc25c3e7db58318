package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// checkContext returns an error for unknown settings and for values that their flag
// would reject. Ignoring a misspelled setting could lead to another cluster.
func (f *File) checkContext(name string, settings Context) error {
	var scratch ConnectionSettings
	fields := scratch.fields()
	fields[RepositorySetting], fields[NamespaceSetting] = new(string), new(string)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		value := settings[key]
		if fields[key] == nil {
			names := slices.Sorted(maps.Keys(fields))
			return hint.With(withLine(value.Line, fmt.Errorf("context %s: unknown setting %q", name, key)), "%s", hint.Suggestion(key, names,
				"settings have the names of the connection flags: endpoints, cacert, cert, key, user, password-file"))
		}
		if err := ParseInto(fields[key], value); err != nil {
			return withLine(value.Line, fmt.Errorf("context %s: %s: %w", name, key, err))
		}
		if holdsPassword(key, value) {
			f.Warnings = append(f.Warnings, fmt.Sprintf("configuration file %s: line %d: context %s: %s contains a password in clear text; use file:PATH or env:NAME instead",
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
	for _, name := range slices.Sorted(maps.Keys(f.Repositories)) {
		if own := f.Repositories[name].Context; own != "" {
			if _, err := f.context(f.contextName(own)); err != nil {
				return fmt.Errorf("repository %s: %w", name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
		if err := f.CheckRepositoryOf(f.Contexts[name]); err != nil {
			return text.Fault(fmt.Errorf("configuration file %s: context %s: %w", f.Path, name, err))
		}
		for _, key := range slices.Sorted(maps.Keys(f.Contexts[name])) {
			if !isReferable(key) {
				continue
			}
			if _, err := f.readSecret(name, key, env); err != nil {
				return err
			}
		}
	}
	return nil
}

// endpoints returns the endpoints of a context.
func (c Context) endpoints() []string {
	setting, ok := c["endpoints"]
	if ok && !setting.List {
		return splitList(setting.Values[0])
	}
	return setting.Values
}

// ContextWith returns the context that lists all these endpoints, or "". Of several, it prefers the current one.
func (f *File) ContextWith(endpoints []string) string {
	for _, name := range append([]string{f.Current}, slices.Sorted(maps.Keys(f.Contexts))...) {
		own, err := settingsOf(f.Contexts[name].layer())
		if err == nil && f.Contexts[name] != nil && own.lists(endpoints) {
			return name
		}
	}
	return ""
}

// layer returns the settings as an input of a merge.
func (c Context) layer() Layer {
	l := Layer{}
	for name, setting := range c {
		l[name] = Value{setting, Origin{Source: FromFile}}
	}
	return l
}
