package commands

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// acceptSourceEitherWay lets a command that reads one SOURCE accept it both as an argument and with --from.
// The help of the command shows one of the two, and its code sees only that one.
func acceptSourceEitherWay(cmd *cobra.Command) {
	hasFromFlag := cmd.Flags().Lookup("from") != nil
	switch {
	case hasFromFlag && app.IsLikeKubectl(cmd):
		rewriteArguments(cmd, sourceToFlag)
	case !hasFromFlag && beginsWithOnlySource(app.ArgKinds(cmd)):
		cmd.Flags().String("from", "", "same as the argument SOURCE")
		settings.Filled(cmd.Flags(), "from")
		app.Must(cmd.Flags().MarkHidden("from"))
		rewriteArguments(cmd, sourceToArgument)
	}
}

// beginsWithOnlySource reports whether the first argument is a source, and no other one is.
func beginsWithOnlySource(kinds []app.ArgKind) bool {
	isSource := func(kind app.ArgKind) bool { return kind == app.ArgSource || kind == app.ArgSourceOrLive }
	return slices.IndexFunc(kinds, isSource) == 0 && !slices.ContainsFunc(kinds[1:], isSource)
}

// rewriteArguments makes cmd check and use the arguments that rewrite returns.
func rewriteArguments(cmd *cobra.Command, rewrite func(cmd *cobra.Command, from *pflag.Flag, args []string) ([]string, error)) {
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		args, err := rewrite(cmd, cmd.Flag("from"), args)
		if err != nil {
			return err
		}
		// Hints that repeat the command read its arguments from the flag set.
		if err := cmd.Flags().Parse(append([]string{"--"}, args...)); err != nil {
			return err
		}
		return check(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return run(cmd, cmd.Flags().Args()) }
}

// sourceToArgument turns the value of --from into the first argument.
func sourceToArgument(_ *cobra.Command, from *pflag.Flag, args []string) ([]string, error) {
	if !from.Changed {
		return args, nil
	}
	from.Changed = false // a hint would repeat both spellings
	return append([]string{from.Value.String()}, args...), nil
}

// sourceToFlag turns the first argument that names a source into the value of --from.
func sourceToFlag(cmd *cobra.Command, from *pflag.Flag, args []string) ([]string, error) {
	if from.Changed {
		return args, nil
	}
	kinds := app.ArgKinds(cmd)
	for i, arg := range args {
		if i == 0 && slices.Contains(kinds, app.ArgFolder) { // the output of kube extract
			continue
		}
		if len(kinds) == 0 || isSourceAmongObjects(arg, i) {
			return slices.Delete(slices.Clone(args), i, i+1), cmd.Flags().Set("from", arg)
		}
	}
	return args, nil
}

// isSourceAmongObjects reports whether the argument at this position names a source, and not a resource, an object or a key.
//
// A file in the current folder must not change what "kube get configmap app.db" means. So a bare file name is a source only
// in the place of the resource, and only with .db in it, because somebody may have saved an output in a file called "pods".
func isSourceAmongObjects(arg string, position int) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(arg, prefix) }
	if store.IsRemote(arg) || slices.ContainsFunc([]string{"@", "./", "../"}, begins) {
		return true
	}
	info, err := os.Stat(arg)
	switch {
	case err != nil:
		return false
	case begins("/registry"): // a key, even on a machine with such a folder
		return false
	case filepath.IsAbs(arg), strings.HasSuffix(arg, "/"):
		return true
	}
	isSnapshotName := slices.Contains(strings.Split(filepath.Base(arg), ".")[1:], "db")
	return position == 0 && isSnapshotName && info.Mode().IsRegular()
}
