package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

func newConfigContextsCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ManagesContexts().Lists().NamesIn("name"),
		Use:         "get-contexts",
		Aliases:     []string{"contexts"},
		Short:       "List the contexts of the configuration file",
		Long: `Lists the contexts of the configuration file with their endpoints. The star marks
the one that commands use without --context. -o name prints only the names.

Exit codes: 0 listed; 2 the configuration file is invalid.`,
		Example: "  etcdkit config get-contexts",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(context.Context, []string) error {
			if len(a.Global.File.Contexts) == 0 {
				a.Note("%s", noContexts(a.Global.File))
			}
			a.RemindOfOverride()
			return a.Print(contextsResult(a.Global.File, a.Global.SelectedContext()))
		}),
	}
}

// noContexts says why there are no contexts, and what to do.
func noContexts(file *settings.File) string {
	if err := file.CheckEnabled(); err != nil {
		return err.Error() + "; " + hint.Of(err)
	}
	if file.Path == "" {
		return "no configuration file found; " + settings.AddContext("NAME")
	}
	return file.Path + " has no contexts; " + settings.AddContext("NAME")
}

// simpleContexts replaces a table without rows: the note has said why.
func simpleContexts(all []ContextView) func(io.Writer) {
	if len(all) > 0 {
		return nil
	}
	return func(io.Writer) {}
}

func newConfigCurrentContextCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ChangesNothing(),
		Use:         "current-context",
		Short:       "Print the context that commands use",
		Long: `Prints the name of the context that commands use: that of --context, of the
variable ETCDKIT_CONTEXT, or of the configuration file.

Exit codes: 0 printed; 1 no context is selected; 2 the configuration file is invalid.`,
		Example: "  etcdkit config current-context",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(context.Context, []string) error {
			current, err := requireContext(a)
			if err != nil {
				return err
			}
			a.RemindOfOverride()
			return a.Print(output.Result{
				JSON:   map[string]string{"context": current},
				Simple: func(w io.Writer) { fmt.Fprintln(w, current) },
			})
		}),
	}
}

// ContextView is a context in config get-contexts.
type ContextView struct {
	Name      string   `json:"name"`
	Current   bool     `json:"current"`
	Endpoints []string `json:"endpoints"`
	Namespace string   `json:"namespace,omitempty"`
}

// requireContext returns the name of the selected context, or an error that says how to select one.
func requireContext(a *app.App) (string, error) {
	if name := a.Global.SelectedContext(); name != "" {
		return name, nil
	}
	next := "select one with:\n  etcdkit config use-context NAME"
	if len(a.Global.File.Contexts) == 0 {
		next = noContexts(a.Global.File)
	}
	return "", hint.With(errors.New("no context is selected"), "%s", next)
}

// ContextViews describes the contexts of a file.
func ContextViews(file *settings.File, current string) []ContextView {
	all := []ContextView{}
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		settings := file.Contexts[name]
		endpoints := etcd.Shown(settings["endpoints"].Values)
		if srv, ok := settings["discovery-srv"]; ok && len(endpoints) == 0 {
			endpoints = []string{"SRV records of " + strings.Join(srv.Values, ",")}
		}
		all = append(all, ContextView{name, name == current, endpoints, settings.Namespace()})
	}
	return all
}

func contextsResult(file *settings.File, current string) output.Result {
	all := ContextViews(file, current)
	return output.Result{
		Simple: simpleContexts(all),
		JSON: struct {
			Contexts []ContextView `json:"contexts"`
		}{all},
		Table: func() ([]string, [][]string) {
			header := []string{"current", "name", "endpoints"}
			hasNamespace := slices.ContainsFunc(all, func(c ContextView) bool { return c.Namespace != "" })
			rows := make([][]string, len(all))
			for i, c := range all {
				rows[i] = []string{map[bool]string{true: "*", false: ""}[c.Current], c.Name, strings.Join(c.Endpoints, ", ")}
				if hasNamespace {
					rows[i] = slices.Insert(rows[i], 2, c.Namespace)
				}
			}
			if hasNamespace {
				header = slices.Insert(header, 2, "namespace")
			}
			return header, rows
		},
	}
}
