package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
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

// Fill reads the configuration file, merges the ConnectionSettings, and sets the other flags of fs that were not
// typed from their variables. It is called before the command runs.
func (f *Flags) Fill(fs *pflag.FlagSet, env *cli.Env) error {
	f.flagOrigins, f.filled = map[string]Origin{}, fs
	in, err := f.readFlags(fs, env)
	if err != nil {
		return err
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
	if err := f.selectSeveral(file); err != nil {
		return err
	}
	in.File, in.IgnoreContext, in.SecondCluster = file, f.IgnoreContext, f.SecondCluster
	in.NamesLayout = f.namesLayout() && !f.ActsOnNode // the node commands choose among the credentials themselves
	in.ReadSecret = func(file *File, context, setting string) (string, error) {
		if f.outer != nil { // the login is already known
			return "", nil
		}
		return file.readSecret(context, setting, env)
	}
	if f.Several != nil { // each context gets a run of its own
		in.IgnoreContext, in.Variables = true, in.Variables.without(clusterSettings()...)
	}
	f.inputs, f.byDefault = in, DefaultRepository{}
	f.inputs.Target = f.findTarget(in, env)
	f.inputs.Variables = f.variablesForTarget()
	merged, err := f.merge()
	if err != nil {
		return err
	}
	f.byDefault.OfContext = f.byDefault.OfContext && merged.overruled == ""
	merged.Conn.FailFast = f.Conn.FailFast
	f.ConnectionSettings = merged
	return f.fillNamespace(fs)
}

// merge is MergeConnection, but a cluster that cannot be used is an error only for a command that connects to it. A restore
// must work after a reboot has removed a password file, and a monitoring host has the configuration file without the passwords.
func (f *Flags) merge() (ConnectionSettings, error) {
	in := f.inputs
	merged, err := MergeConnection(in)
	f.unusable, f.isUnclear = err, false
	if err == nil || in.IgnoreContext {
		return merged, err
	}
	in.ReadSecret = readNoSecret
	if merged, err := MergeConnection(in); err == nil {
		return merged, nil
	}
	if in.Typed.has("context", "endpoints", "discovery-srv") {
		return merged, err
	}
	f.isUnclear, in.IgnoreContext, in.Variables = true, true, in.Variables.without()
	maps.DeleteFunc(in.Variables, func(name string, _ Value) bool {
		return !slices.Contains([]string{"context", "write-out", "color", "hex", "debug"}, name) // only a connection uses the others
	})
	return MergeConnection(in)
}

func readNoSecret(*File, string, string) (string, error) { return "", nil }

// Unusable returns the usage error with which a connection would fail because of its settings, or nil. Call Fill first.
func (f *Flags) Unusable() error { return cli.Usage(f.unusable) }

// readFlags returns the typed flags and the variables for the connection. It sets all other flags from their variables.
func (f *Flags) readFlags(fs *pflag.FlagSet, env *cli.Env) (in Inputs, err error) {
	in.Typed, in.Variables = Layer{}, Layer{}
	merged := f.fields()
	fs.VisitAll(func(flag *pflag.Flag) {
		isMerged := merged[flag.Name] != nil
		if value, ok := f.inherited(flag.Name); flag.Changed || ok {
			f.flagOrigins[flag.Name] = Origin{Source: FromFlag}
			if !flag.Changed {
				err = cmp.Or(err, setFlag(flag, value))
			}
		} else if !isMerged {
			variable, fillErr := fillFromVariable(flag, env)
			err = cmp.Or(err, fillErr)
			if variable != "" {
				f.flagOrigins[flag.Name] = Origin{FromVariable, variable}
			}
		}
		if flag.Annotations[envMark] == nil || (!isMerged && flag.Name != "context") {
			return
		}
		if origin := f.flagOrigins[flag.Name]; origin.Source == FromFlag {
			in.Typed[flag.Name] = Value{ValueOf(flag), origin}
		}
		if value := VariableValue(flag.Name, env); value.Values != nil {
			in.Variables[flag.Name] = value
		}
	})
	return in, err
}

// fillFromVariable sets a flag that has a variable, and returns the name of that variable. It uses the flag's
// Value, not the flag set, because Changed must keep its meaning: typed by the user.
func fillFromVariable(flag *pflag.Flag, env *cli.Env) (variable string, err error) {
	if flag.Annotations[envMark] == nil {
		return "", nil
	}
	variable, value := variableOf(flag.Name, env)
	if variable == "" {
		return "", nil
	}
	if err := setFlag(flag, FileSetting{Values: []string{value}}); err != nil {
		return variable, errVariable(variable, flag.Name, err)
	}
	return variable, nil
}

func errVariable(variable, flag string, err error) error {
	return hint.With(fmt.Errorf("variable %s: %w", variable, err), "valid values are those of --%s", flag)
}

// ValueOf returns the value of a flag as a setting.
func ValueOf(flag *pflag.Flag) FileSetting {
	switch value := flag.Value.(type) {
	case pflag.SliceValue:
		return FileSetting{Values: slices.Clone(value.GetSlice()), List: true}
	case interface{ Exact() string }: // its String is rounded
		return FileSetting{Values: []string{value.Exact()}}
	}
	return FileSetting{Values: []string{flag.Value.String()}}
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
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		items, err := value.items()
		if err != nil {
			return err
		}
		return list.Replace(items)
	}
	if value.List {
		return errList
	}
	err := flag.Value.Set(inDecimal(flag.Value, value.Values[0]))
	if err != nil {
		err = fmt.Errorf("invalid value %q: %w", value.Values[0], explainValue(flag.Value.Type(), err))
	}
	return redact(flag, err)
}

var errList = errors.New("want one value, got a list")

// items returns a copy of the items of a list, which may also be one value with commas.
func (s FileSetting) items() ([]string, error) {
	if s.List {
		return slices.Clone(s.Values), nil
	}
	items := splitList(s.Values[0])
	if slices.Contains(items, "") {
		return nil, errors.New("the list contains an empty item")
	}
	return items, nil
}

// CheckedValue sets a flag to a value from a file, and returns that value as it is typed on a command line.
func CheckedValue(flag *pflag.Flag, value string) (string, error) {
	if err := RefuseKey(value); err != nil {
		return "", err
	}
	return inDecimal(flag.Value, value), setFlag(flag, FileSetting{Values: []string{value}})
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

// VariableValue returns the value that a variable gives to a flag, or the zero Value.
func VariableValue(flag string, env *cli.Env) Value {
	variable, value := variableOf(flag, env)
	if variable == "" {
		return Value{}
	}
	if flag == "endpoints" { // a script that joins lines leaves a comma at the end
		value = cmp.Or(strings.TrimRight(value, ", "), value)
	}
	return Value{FileSetting{Values: []string{value}}, Origin{FromVariable, variable}}
}
