package sources

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// IsAccess reports whether a flag is needed to open SOURCE, so that the commands of a plan repeat it.
func IsAccess(flag string) bool {
	return slices.Contains([]string{"identity", "trust", "config", "timeout"}, flag) || settings.IsStoreFlag(flag)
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
			args = append(args, settings.ArgumentsOf(f)...)
		}
	})
	return args
}

// EffectiveFlags is GivenFlags for a command that runs in another shell or on another machine. It also has the values
// that variables and the configuration file give for the store at a location. Credentials are never repeated, so it names
// the configuration file of a backup job that may have them.
func (r *Repo) EffectiveFlags(a *app.App, fs *pflag.FlagSet, location string, wanted func(flag string) bool) (args []string) {
	fs.VisitAll(func(f *pflag.Flag) {
		variable := settings.StoreVariable(a.Env, location, f.Name)
		switch {
		case !wanted(f.Name):
		case r.Settings[f.Name].Origin.Source == settings.FromFile:
			args = append(args, r.storedArguments(f.Name)...)
		case f.Changed || f.Value.String() != f.DefValue:
			args = append(args, settings.ArgumentsOf(f)...)
		case f.Name == "s3-profile" && a.Getenv("AWS_ACCESS_KEY_ID") != "": // the key takes precedence over the variable, but not over the flag
		case variable != "":
			args = append(args, settings.Arguments(f.Name, variable)...)
		}
	})
	if store.IsRemote(location) {
		args = append(args, JobFlags(a)...)
	}
	return args
}

// JobFlags returns the flags without which a command in another shell would use another backup job of this machine.
func JobFlags(a *app.App) []string {
	if file := a.Global.OtherJobFile(); file != "" {
		return settings.Arguments("config", file)
	}
	return nil
}

// FilesIn returns the files that flags for access name. Each node has a configuration file of its own, so that is not among them.
func FilesIn(access []string) (files []string) {
	for _, flag := range access {
		name, value, _ := strings.Cut(flag, "=")
		if path, exists := settings.FileIn(value); exists && name != "--config" {
			files = append(files, path)
		}
	}
	return files
}
