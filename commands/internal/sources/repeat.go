package sources

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/config"
)

// IsAccess reports whether a flag is needed to open SOURCE, so that the commands of a plan repeat it.
func IsAccess(flag string) bool {
	return slices.Contains([]string{"identity", "trust", "config", "timeout"}, flag) || config.IsStoreFlag(flag)
}

// AccessFlags returns the given flags that another command needs to open the same repository.
func AccessFlags(fs *pflag.FlagSet) []string { return GivenFlags(fs, IsAccess) }

// OwnFlags returns the typed flags with which a hint repeats cmd. Connection flags are left out.
func OwnFlags(cmd *cobra.Command) []string {
	return GivenFlags(cmd.Flags(), func(flag string) bool {
		return IsAccess(flag) || flag == "write-out" || cmd.LocalNonPersistentFlags().Lookup(flag) != nil
	})
}

// GivenFlags returns the typed flags for which wanted returns true, to repeat them in a command.
func GivenFlags(fs *pflag.FlagSet, wanted func(flag string) bool) (args []string) {
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Changed && wanted(f.Name) {
			args = append(args, argumentsOf(f)...)
		}
	})
	return args
}

// EffectiveFlags is GivenFlags for a command that runs in another shell or on another machine. It also has the values
// that variables and the configuration file give for the store at a location.
func EffectiveFlags(a *app.App, fs *pflag.FlagSet, location string, wanted func(flag string) bool) (args []string) {
	fs.VisitAll(func(f *pflag.Flag) {
		variable := config.StoreVariable(a.Env, location, f.Name)
		switch {
		case !wanted(f.Name):
		case f.Changed || f.Value.String() != f.DefValue:
			args = append(args, argumentsOf(f)...)
		case f.Name == "s3-profile" && a.Getenv("AWS_ACCESS_KEY_ID") != "": // the key takes precedence over the variable, but not over the flag
		case variable != "":
			args = append(args, arguments(f.Name, variable)...)
		}
	})
	return args
}

// argumentsOf returns the arguments that give a flag its value.
func argumentsOf(f *pflag.Flag) []string {
	if f.Value.Type() == "bool" && f.Value.String() == "true" {
		return []string{"--" + f.Name}
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return arguments(f.Name, list.GetSlice()...)
	}
	return arguments(strings.Replace(f.Name, "write-out", "output", 1), f.Value.String()) // the name in the help
}

// arguments returns a flag with each value. Paths become absolute, and a URL that may contain a password or a token is omitted.
func arguments(flag string, values ...string) (args []string) {
	for _, v := range values {
		if (flag == "s3-proxy" || config.IsEndpointFlag(flag)) && strings.ContainsAny(v, "@?") {
			continue
		}
		if path, exists := fileIn(v); exists {
			full, _ := filepath.Abs(path) // "" without a current folder
			v = strings.TrimSuffix(v, path) + cmp.Or(full, path)
		}
		args = append(args, "--"+flag+"="+v)
	}
	return args
}

// FilesIn returns the files that flags for access name.
func FilesIn(access []string) (files []string) {
	for _, flag := range access {
		_, value, _ := strings.Cut(flag, "=")
		if path, exists := fileIn(value); exists {
			files = append(files, path)
		}
	}
	return files
}

// fileIn returns the file that the value of a flag names, as in --identity FILE and --s3-sse c:FILE.
func fileIn(value string) (path string, exists bool) {
	path = strings.TrimPrefix(value, "c:")
	info, err := os.Stat(path)
	return path, err == nil && !info.IsDir()
}
