package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Prefixes of the variables. The first one takes precedence.
const (
	nativePrefix   = "ETCDKIT_"
	upstreamPrefix = "ETCDCTL_"
)

// OutputVariable is another name of ETCDKIT_WRITE_OUT, as --output is of --write-out.
const OutputVariable = nativePrefix + "OUTPUT"

func suffix(flag string) string { return strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) }

// Fill sets the flags of fs that were not typed. The precedence of settings is: flag,
// variable, selected context of the configuration file, default. A typed --context
// overrides the variables that select a cluster. Fill is called once, before the
// command runs.
func (f *Flags) Fill(fs *pflag.FlagSet, env *cli.Env) error {
	f.sources, f.filled = map[string]string{}, fs
	// The flags that select the file have variables, too.
	for _, name := range []string{"config", "context"} {
		if err := f.fillFlag(fs.Lookup(name), env, contextChoice{}); err != nil {
			return err
		}
	}
	file, err := f.load(env)
	if f.CreatesFile && errors.Is(err, os.ErrNotExist) {
		file, err = &File{}, nil
	}
	if err != nil {
		return err
	}
	if f.IgnoreCurrent {
		file.Current = ""
	}
	f.File, f.Context = file, file.contextName(f.Context)
	if err := f.selectSeveral(file); err != nil || f.Several != nil {
		return errors.Join(err, f.fillShared(fs, env))
	}
	if f.IgnoreContext {
		return f.fillAll(fs, env, contextChoice{})
	}
	f.Context = cmp.Or(f.Context, f.contextOfJob(fs, env))
	settings, err := file.context(f.Context)
	if err != nil {
		return err
	}
	choice := contextChoice{
		name: cmp.Or(f.Context, file.Current), settings: settings, typed: f.sources["context"] == sourceFlag,
	}
	if choice.typed {
		choice.foreign = f.SecondCluster || choice.differsFromVariables(env)
	} else {
		choice.variable = strings.TrimPrefix(f.sources["context"], sourcePrefix)
	}
	if err := f.fillAll(fs, env, choice); err != nil {
		return err
	}
	return f.refuseMixture(choice)
}

func (f *Flags) fillAll(fs *pflag.FlagSet, env *cli.Env, choice contextChoice) (err error) {
	fs.VisitAll(func(flag *pflag.Flag) {
		if err == nil {
			err = f.fillFlag(flag, env, choice)
		}
	})
	return err
}

// fillShared sets the flags that belong to no cluster, for a run that has one for each
// context.
func (f *Flags) fillShared(fs *pflag.FlagSet, env *cli.Env) (err error) {
	fs.VisitAll(func(flag *pflag.Flag) {
		if err == nil && !isClusterSetting(flag.Name) {
			err = f.fillFlag(flag, env, contextChoice{})
		}
	})
	return err
}

// Where the value of a flag came from, see Setting.
const (
	sourceFlag   = "flag"
	sourceFile   = "configuration file"
	sourcePrefix = "variable "
)

// fillFlag sets one flag through its Value, not through the flag set, because
// Changed must keep its meaning: typed by the user.
func (f *Flags) fillFlag(flag *pflag.Flag, env *cli.Env, choice contextChoice) error {
	switch {
	case flag == nil:
		return nil
	case flag.Changed:
		f.sources[flag.Name] = sourceFlag
		return nil
	}
	if value, ok := f.inherited(flag.Name); ok {
		f.sources[flag.Name] = sourceFlag
		return setFlag(flag, value)
	}
	if flag.Annotations[envMark] == nil && flag.Annotations[contextMark] == nil {
		return nil
	}
	if name, value := variableOf(flag.Name, env); name != "" && flag.Annotations[envMark] != nil && !choice.overrides(flag.Name) {
		f.sources[flag.Name] = sourcePrefix + name
		if err := setFlag(flag, FileSetting{Values: []string{value}}); err != nil {
			return hint.With(fmt.Errorf("variable %s: %w", name, err), "valid values are those of --%s", flag.Name)
		}
		return nil
	}
	value, ok := choice.settings[flag.Name]
	if !ok {
		return nil
	}
	f.sources[flag.Name] = sourceFile
	if f.outer != nil && isReferable(flag.Name) { // the login is already known
		return nil
	}
	if err := f.File.setFromContext(flag, choice.name, env); err != nil {
		return text.Fault(fmt.Errorf("configuration file %s: line %d: context %s: %s: %w", f.File.Path, value.Line, choice.name, flag.Name, err))
	}
	return nil
}

// variableOf returns the variable that sets a flag, and its value, or "".
func variableOf(flag string, env *cli.Env) (name, value string) {
	names := []string{nativePrefix + suffix(flag), upstreamPrefix + suffix(flag)}
	if flag == "write-out" {
		names = slices.Insert(names, 1, OutputVariable)
	}
	for _, name := range names {
		if value := env.Getenv(name); value != "" {
			return name, value
		}
	}
	return "", ""
}

// setFlag sets a flag to a value or to the items of a list. Its error never contains a
// value that may be a secret.
func setFlag(flag *pflag.Flag, value FileSetting) error {
	list, takesList := flag.Value.(pflag.SliceValue)
	switch {
	case takesList && value.List:
		return list.Replace(value.Values)
	case takesList:
		items := splitList(value.Values[0])
		if slices.Contains(items, "") {
			return errors.New("the list contains an empty item")
		}
		return list.Replace(items)
	case value.List:
		return errors.New("want one value, got a list")
	}
	err := flag.Value.Set(inDecimal(flag.Value, value.Values[0]))
	if err != nil {
		err = fmt.Errorf("invalid value %q: %w", value.Values[0], explainValue(flag, err))
	}
	return redact(flag, err)
}

// CheckedValue sets a flag to a value from a file, and returns that value as it is typed on a command line.
func CheckedValue(flag *pflag.Flag, value string) (string, error) {
	if err := RefuseKey(value); err != nil {
		return "", err
	}
	return inDecimal(flag.Value, value), setFlag(flag, FileSetting{Values: []string{value}})
}

// setFromFile is set for a value that may be a reference to a secret.
func setFromFile(flag *pflag.Flag, value FileSetting, env *cli.Env) error {
	if !isReferable(flag.Name) || value.List {
		return setFlag(flag, value)
	}
	secret, err := Reference(value.Values[0], env)
	if err != nil {
		return err
	}
	return setFlag(flag, FileSetting{Values: []string{secret}, Line: value.Line})
}

// isReferable reports whether a setting of a context may be file:PATH or
// env:NAME.
func isReferable(flag string) bool { return Secret(flag) && !secretURL(flag) }

// refersElsewhere reports whether a setting is a reference to its value.
func refersElsewhere(value FileSetting) bool {
	return !value.List && (strings.HasPrefix(value.Values[0], "env:") || strings.HasPrefix(value.Values[0], "file:"))
}

func splitList(value string) []string {
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

// redact removes a value that may be a secret from an error.
func redact(flag *pflag.Flag, err error) error {
	if err != nil && Secret(flag.Name) {
		return errors.New("invalid value")
	}
	return err
}

// Secret reports whether the flag's value must never be shown.
func Secret(flag string) bool {
	switch flag {
	case "password", "user", "auth-jwt-token", "dest-password", "dest-user", "new-user-password":
		return true
	}
	return secretURL(flag)
}

// secretURL reports whether the flag's value is a URL that may contain a password
// or a token. References are valid on the command line too, not only in the file.
func secretURL(flag string) bool {
	switch flag {
	case "ping-url", "ping-fail-url", "chat-url", "s3-proxy", "to-s3-proxy":
		return true
	}
	return false
}

// isReference reports whether the value of a secret URL may be shown, because it is
// only a reference or none.
func isReference(value string) bool {
	return value == "none" || strings.HasPrefix(value, "env:") || strings.HasPrefix(value, "file:")
}

// VariableValue returns the value that a variable gives to a flag, or "".
func VariableValue(flag string, env *cli.Env) string {
	_, value := variableOf(flag, env)
	return value
}
