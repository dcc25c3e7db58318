package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

const editExitCodes = `

Exit codes: 0 done; 1 the file could not be written; 2 wrong usage, or the
configuration file is invalid.`

const setContextHelp = `Stores the connection flags that you give under a name: --endpoints, --cacert,
--cert, --key, --user, --password-file, timeouts and others. An existing context
keeps its other settings. Paths are made absolute. The configuration file is
created if it is missing, for root in /etc/etcdkit; its comments stay.

Without --endpoints, a new context gets the connection in variables such as
ETCDCTL_ENDPOINTS, or else the etcd of this node.

Passwords and tokens are never stored. Use --password-file, or a reference such
as --password env:NAME. With --user alone, commands ask for the password.`

type setContextOptions struct {
	use     bool
	current bool
	unset   []string
}

func newConfigSetContextCmd(a *app.App) *cobra.Command {
	var o setContextOptions
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgContext).FlagTakes(settings.RepositorySetting, app.ArgRepositoryName).
			CommonFlags("endpoints cacert cert key use repository"),
		Use:   "set-context [NAME]",
		Short: "Add a context, or change its settings",
		Long:  setContextHelp + editExitCodes,
		Example: "  etcdkit config set-context prod --endpoints https://10.0.0.1:2379 \\\n      --cacert ca.crt --cert client.crt --key client.key\n" +
			"  etcdkit config set-context lab --endpoints 127.0.0.1:2379 --use\n" +
			"  etcdkit config set-context node --discover kubeadm\n" +
			"  etcdkit config set-context lab --unset user,password-file\n" +
			"  etcdkit config set-context --current --namespace shop",
		Args: app.Named(cobra.MaximumNArgs(1)),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		for _, flag := range []string{"context", "expect-cluster-id"} {
			if cmd.Flags().Changed(flag) {
				return cli.Usagef("--%s cannot be stored in a context", flag)
			}
		}
		if i := slices.IndexFunc(o.unset, cmd.Flags().Changed); i >= 0 {
			return cli.Usagef("--%[1]s cannot be used with --unset %[1]s", o.unset[i])
		}
		name, err := o.target(a, args)
		if err != nil {
			return cli.Usage(err)
		}
		return o.run(ctx, a, name)
	})
	cmd.Flags().BoolVar(&o.current, "current", false, "change the selected context instead of NAME")
	cmd.Flags().StringP(settings.NamespaceSetting, "n", "", "default namespace of kube get, describe, events and history")
	cmd.Flags().BoolVar(&o.use, "use", false, "also select the context for commands without --context")
	cmd.Flags().String(settings.RepositorySetting, "", "name of the configured repository that snapshot commands use by default")
	cmd.Flags().StringSliceVar(&o.unset, "unset", nil, "settings to remove from the context, such as user,password-file")
	return cmd
}

// target returns the name of the context to set.
func (o *setContextOptions) target(a *app.App, args []string) (string, error) {
	switch {
	case o.current && len(args) > 0:
		return "", errors.New("NAME and --current cannot be used together")
	case len(args) > 0:
		return args[0], nil
	case !o.current:
		return "", errors.New("missing argument NAME: want the name of a context, or --current")
	}
	name, err := requireContext(a)
	if err == nil && a.Global.File.Contexts[name] == nil {
		err = hint.With(fmt.Errorf("the selected context %q does not exist", name), "%s", settings.AddContext(name))
	}
	return name, err
}

func (o *setContextOptions) run(ctx context.Context, a *app.App, name string) error {
	_, exists := a.Global.File.Contexts[name]
	changes, err := a.Global.Changes(!exists)
	if err != nil {
		return cli.Usage(err)
	}
	if err := a.Global.File.CheckRepositoryOf(changes); err != nil {
		return cli.Usage(err)
	}
	for _, key := range o.unset {
		if known := settings.ContextSettings(); !slices.Contains(known, key) {
			return cli.Usage(hint.With(fmt.Errorf("--unset: unknown setting %q", key), "%s", settings.Known("settings", known, key)))
		}
		changes[key] = settings.FileSetting{}
	}
	var before map[string]string
	file, changed, err := editConfig(ctx, a, func(e *settings.Edit) error {
		before = e.File.Contexts[name].Shown()
		if err := e.Set(name, changes); err != nil || !o.use {
			return err
		}
		return e.Use(name)
	})
	if err != nil {
		return err
	}
	for _, path := range changes.Files() {
		if _, err := os.Stat(path); err != nil {
			a.Warn("context %s will not work yet: %s: %v", name, path, errors.Unwrap(err))
		}
	}
	action := "unchanged"
	if changed {
		action = map[bool]string{true: "changed", false: "created"}[exists]
	}
	edit := contextEdit{file.Path, name, action, file.Contexts[name].Shown()}
	result := edit.result()
	if exists {
		result.Simple = changesOf(describeEdit(action, "context "+name, file.Path), before, edit.Settings)
	}
	err = a.Print(result)
	if o.use {
		a.Note("commands without --context now use context %s", name)
		warnIfOverridden(a, file, name)
	} else if !exists && file.Current != name {
		a.Note("use it with %s, or make it the default:%s", hint.ShellLine("--context", name), sources.ConfigCommand(a, "use-context", name))
	}
	return err
}

func newConfigUseContextCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ManagesContexts().Takes(app.ArgContext),
		Use:         "use-context NAME",
		Short:       "Select the context that commands use without --context",
		Long: `Changes "context" in the configuration file. The rest of the file, with its
comments, stays as it is.` + editExitCodes,
		Example: "  etcdkit config use-context lab",
		Args:    app.Named(cobra.ExactArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			file, _, err := editConfig(ctx, a, func(e *settings.Edit) error { return e.Use(args[0]) })
			if args[0] == "-" && errors.Is(err, cli.ErrUsage) {
				return cli.Usage(hint.With(errors.New("the previous context is not recorded: name the context"), "%s", hint.Of(err)))
			}
			if err != nil {
				return err
			}
			warnIfOverridden(a, file, args[0])
			return a.Print(contextEdit{File: file.Path, Context: args[0], Action: "selected"}.result())
		}),
	}
}

func newConfigRenameContextCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ManagesContexts().Takes(app.ArgContext),
		Use:         "rename-context NAME NEW_NAME",
		Short:       "Rename a context",
		Long:        "Renames a context in the configuration file. A selected context stays selected,\nand the repositories and jobs that use it follow." + editExitCodes,
		Example:     "  etcdkit config rename-context lab staging",
		Args:        app.Named(cobra.ExactArgs(2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			file, _, err := editConfig(ctx, a, func(e *settings.Edit) error { return e.Rename(args[0], args[1]) })
			if err != nil {
				return err
			}
			if err := jobdir.Of(a, a.Global.File.Path).RenameContext(ctx, args[0], args[1]); err != nil {
				return hint.With(fmt.Errorf("the context is renamed, but jobs may still have its old name: %w", err),
					"write %s in %s and %s", args[1], scheduler.JobsFile, scheduler.VariablesFile)
			}
			r := contextEdit{File: file.Path, Context: args[1], Action: "renamed"}.result()
			r.Simple = func(w io.Writer) { fmt.Fprintf(w, "renamed context %s to %s in %s\n", args[0], args[1], file.Path) }
			return a.Print(r)
		}),
	}
}

func newConfigDeleteContextCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.Unabbreviated(app.ManagesContexts()).Takes(app.ArgContext),
		Use:         "delete-context NAME",
		Short:       "Remove a context from the configuration file",
		Long: `Removes a context and its comments from the configuration file, and prints the
settings that it had. The cluster and the certificate files are not changed.
If a repository has the backups of this context, the command needs --force.

Exit codes: 0 done; 1 the file could not be written; 2 wrong usage, or the
configuration file is invalid; 5 a repository needs the context.`,
		Example: "  etcdkit config delete-context lab",
		Args:    app.Named(cobra.ExactArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			name, before := args[0], a.Global.File
			if users := before.RepositoriesOf(name); len(users) > 0 && before.Contexts[name] != nil && !a.Global.Force {
				return cli.Guard(hint.With(fmt.Errorf("refusing to delete context %s: every save to @%s would fail", name, users[0]),
					"add --force if you will create the context again; to end these backups, first remove their job, if there is one, and the repository:%s%s",
					jobdir.Of(a, before.Path).Command("remove", jobs.BackupName(users[0])), sources.ConfigCommand(a, "delete-repository", users[0])))
			}
			file, _, err := editConfig(ctx, a, func(e *settings.Edit) error { return e.Delete(name) })
			if err != nil {
				return err
			}
			err = a.Print(contextEdit{file.Path, name, "deleted", before.Contexts[name].Shown()}.result())
			if before.Current == name {
				a.Warn("context %s was selected; commands now use the etcd of this host until you select another context:%s", name, sources.ConfigCommand(a, "use-context", "NAME"))
			}
			return err
		}),
	}
}

// contextEdit is the result of a command that edits a context.
type contextEdit struct {
	File     string            `json:"file"`
	Context  string            `json:"context"`
	Action   string            `json:"action"`
	Settings map[string]string `json:"settings,omitempty"`
}

func (v contextEdit) result() output.Result {
	return output.Result{JSON: v, Routine: true, Simple: func(w io.Writer) {
		fmt.Fprintln(w, describeEdit(v.Action, "context "+v.Context, v.File))
		for _, name := range settings.ContextSettings() {
			if value, ok := v.Settings[name]; ok {
				fmt.Fprintf(w, "  %s: %s\n", name, value)
			}
		}
	}}
}

// describeEdit says what a command has done to an entry of a configuration file.
func describeEdit(action, entry, file string) string {
	if action == "unchanged" {
		return entry + " is unchanged in " + file
	}
	return action + " " + entry + " in " + file
}

// changesOf returns a view with only the settings that an edit has changed.
func changesOf(title string, before, after map[string]string) func(io.Writer) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return before[name] == after[name] })
	return func(w io.Writer) {
		fmt.Fprintln(w, title)
		for _, name := range names {
			fmt.Fprintln(w, "  - "+output.Change(name, before[name], after[name]))
		}
	}
}

// warnIfOverridden warns if a variable takes precedence over the selected context.
func warnIfOverridden(a *app.App, file *settings.File, name string) {
	if variable := a.Getenv("ETCDKIT_CONTEXT"); variable != "" && variable != name {
		a.Warn("the variable ETCDKIT_CONTEXT overrides this choice with context %s", variable)
	}
	for _, variable := range []string{"ETCDKIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"} {
		if value := a.Getenv(variable); value != "" && file.ContextWith(strings.Split(value, ",")) != name {
			a.Warn("the variable %s overrides the endpoints of this context; unset it", variable)
		}
	}
}

// editConfig changes the configuration file, and returns its new settings.
func editConfig(ctx context.Context, a *app.App, apply func(*settings.Edit) error) (file *settings.File, changed bool, err error) {
	paths, err := a.Global.EditPaths(a.Env)
	if err != nil {
		return nil, false, cli.Usage(err)
	}
	for _, path := range paths {
		file, changed, err = sources.EditConfigAt(ctx, a, path, apply)
		if !errors.Is(err, syscall.EROFS) && !errors.Is(err, fs.ErrPermission) {
			break
		}
	}
	return file, changed, err
}
