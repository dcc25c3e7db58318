package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

const setRepositoryHelp = `Stores a directory, or an s3:// or azblob:// URL, under a name, with the flags that you
give. Other commands then accept @NAME. An existing repository keeps its other
settings, and its URL if you omit it. Paths are made absolute. Secret keys and
passwords are never stored. With only NAME, the command shows all settings.
With --keep-* rules, each snapshot save to @NAME also deletes old backups.

` + sources.DefaultRepositoryHelp

func newConfigSetRepositoryCmd(a *app.App) *cobra.Command {
	var f sources.RepoFlags
	var unset []string
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgRepositoryName, app.ArgFolder).FlagTakes("unset", app.ArgRepositorySettings).
			CommonFlags("keep-last keep-daily compress encrypt-to unset").
			FlagGroup("Which backups to keep", retention.RuleNames).
			FlagGroup("What to save", "node-files include compress").
			FlagGroup("Encryption and signatures", "encrypt-to identity sign-with sign-password-file trust"),
		Use:   "set-repository NAME [URL]",
		Short: "Add a repository for backups, or change its settings",
		Long:  setRepositoryHelp + editExitCodes,
		Example: "  etcdkit config set-repository main /var/backups/etcd/ --keep-daily 14\n" +
			"  etcdkit config set-repository offsite s3://backups/prod/ \\\n      --s3-endpoint https://s3.example.com --encrypt-to age1...",
		Args: app.Named(cobra.RangeArgs(1, 2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			name := strings.TrimPrefix(args[0], "@")
			if len(args) == 1 && strings.ContainsAny(name, "/:") { // not shown, because a URL can contain credentials
				return cli.Usage(hint.With(errors.New("missing NAME before the URL"), "choose a name, such as main:%s", sources.ConfigCommand(a, "set-repository", "main", "URL")))
			}
			if _, exists := a.Global.File.Repositories[name]; !exists && len(args) == 1 {
				return cli.Usage(hint.With(fmt.Errorf("missing URL: repository @%s does not exist yet", name), "%s",
					sources.UnknownRepositoryHint(a, slices.Sorted(maps.Keys(a.Global.File.Repositories)), name)))
			}
			changes, err := f.Storable(a, settings.FromFlag, unset)
			if err == nil && len(args) == 2 {
				changes.URL, err = sources.StorableURL(a, args[1])
				err = cmp.Or(err, f.RefuseLocalTarget(args[1]))
			}
			if err != nil {
				return cli.Usage(err)
			}
			return setRepository(ctx, a, name, changes)
		}),
	}
	f.BindSettings(cmd)
	cmd.Flags().StringSliceVar(&unset, "unset", nil, "settings to remove from the repository, such as keep-daily,identity")
	return cmd
}

func setRepository(ctx context.Context, a *app.App, name string, changes settings.Repository) error {
	_, exists := a.Global.File.Repositories[name]
	var before map[string]string
	file, changed, err := editConfig(ctx, a, func(e *settings.Edit) error {
		before = shownSettings(e.File.Repositories[name])
		return e.SetRepository(name, changes)
	})
	if err != nil {
		return err
	}
	action := "unchanged"
	if changed {
		action = map[bool]string{true: "changed", false: "created"}[exists]
	}
	after := shownSettings(file.Repositories[name])
	if (after["include"] != "" || after["node-files"] == "true") && after["encrypt-to"] == "" {
		a.Warn("saves to @%s will fail: --include and --node-files require --encrypt-to", name)
	}
	result := repositoryEditResult(file.Path, name, action, file.Repositories[name])
	if namesChange := changes.URL != "" || len(changes.Settings) > 0; exists && namesChange {
		result.Simple = changesOf(describeEdit(action, "repository @"+name, file.Path), before, after)
	}
	return a.Print(result)
}

// shownSettings returns the settings of a repository with its URL, and without secrets.
func shownSettings(r settings.Repository) map[string]string {
	shown := settings.Context(r.Settings).Shown()
	shown["url"], shown["encrypt-to"] = sources.ShownURL(r), codec.Abbreviate(shown["encrypt-to"])
	return shown
}

func repositoryEditResult(path, name, action string, r settings.Repository) output.Result {
	settings := settings.Context(r.Settings).Shown()
	return output.Result{
		JSON:    map[string]any{"file": path, "repository": name, "action": action, "url": sources.ShownURL(r), "settings": settings},
		Routine: true,
		Simple: func(w io.Writer) {
			fmt.Fprintf(w, "%s\n  url: %s\n", describeEdit(action, "repository @"+name, path), sources.ShownURL(r))
			for _, flag := range slices.Sorted(maps.Keys(settings)) {
				fmt.Fprintf(w, "  %s: %s\n", flag, codec.Abbreviate(settings[flag]))
			}
		},
	}
}

func newConfigDeleteRepositoryCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.Unabbreviated(app.ManagesContexts()).Takes(app.ArgRepositoryName),
		Use:         "delete-repository NAME",
		Short:       "Remove a repository from the file; its backups stay",
		Long: `Removes a repository and its comments from the configuration file, and prints
the settings that it had. Backups and key files are not changed. A repository
cannot be removed while a context uses it.` + editExitCodes,
		Example: "  etcdkit config delete-repository offsite",
		Args:    app.Named(cobra.ExactArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			name := strings.TrimPrefix(args[0], "@")
			file, _, err := editConfig(ctx, a, func(e *settings.Edit) error {
				if users := e.File.ContextsOf(name); len(users) > 0 { // another repository could become their default
					return hint.With(fmt.Errorf("@%s is the repository of context %s", name, strings.Join(users, ", ")),
						"choose another one with --repository, or remove the setting:%s", sources.ConfigCommand(a, "set-context", users[0], "--unset", settings.RepositorySetting))
				}
				return e.DeleteRepository(name)
			})
			if err != nil {
				return err
			}
			err = a.Print(repositoryEditResult(file.Path, name, "deleted", a.Global.File.Repositories[name]))
			a.Note("the backups of this repository were not deleted")
			return err
		}),
	}
}

func newConfigRepositoriesCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ManagesContexts().Lists().NamesIn("name"),
		Use:         "get-repositories",
		Aliases:     []string{"repositories"},
		Short:       "List the repositories of the configuration file",
		Long: `Lists the repositories of the configuration file, with the contexts whose
backups they hold.

Exit codes: 0 listed; 2 the configuration file is invalid.`,
		Example: "  etcdkit config get-repositories",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(context.Context, []string) error {
			r := repositoriesResult(a.Global.File)
			if len(a.Global.File.Repositories) == 0 {
				a.Note("%v; %s", settings.ErrNoRepository, sources.UnknownRepositoryHint(a, nil, "NAME"))
				r.Simple = func(io.Writer) {}
			}
			return a.Print(r)
		}),
	}
}

func repositoriesResult(file *settings.File) output.Result {
	all, rows := []any{}, [][]string{}
	for _, name := range slices.Sorted(maps.Keys(file.Repositories)) {
		url, contexts := sources.ShownURL(file.Repositories[name]), file.ContextsOf(name)
		if own := file.ClusterOf(name).Context; own != "" && !slices.Contains(contexts, own) {
			contexts = append(contexts, own)
		}
		all = append(all, map[string]any{"name": name, "url": url, "contexts": contexts})
		rows = append(rows, []string{"@" + name, url, cmp.Or(strings.Join(contexts, ", "), "-")})
	}
	return output.Result{
		JSON:  map[string]any{"repositories": all},
		Table: func() ([]string, [][]string) { return []string{"name", "URL", "contexts"}, rows },
	}
}
