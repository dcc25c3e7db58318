package config

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// NewCmd returns the group of config commands.
func NewCmd(a *app.App) *cobra.Command {
	subs := []*cobra.Command{
		newConfigViewCmd(a), newConfigContextsCmd(a), newConfigUseContextCmd(a), newConfigSetContextCmd(a),
		newConfigRenameContextCmd(a), newConfigDeleteContextCmd(a),
		newConfigRepositoriesCmd(a), newConfigSetRepositoryCmd(a), newConfigDeleteRepositoryCmd(a),
	}
	for _, cmd := range subs {
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			defer noteOtherFile(a) // also after a failure, because a missing name may be in that file
			return run(cmd, args)
		}
	}
	return a.Group("config", "Manage contexts and repositories, and check the configuration",
		append(subs, newConfigCurrentContextCmd(a), newConfigValidateCmd(a), newConfigExampleCmd(a))...)
}

// noteOtherFile names root's second configuration file if jobs depend on one of the two. A password that is changed
// in only one of them stops the backups, or the commands that root types.
func noteOtherFile(a *app.App) {
	hasJobs := func(file string) bool {
		variables, _ := scheduler.VariablesOf(file) // the job reports an error
		return len(variables) > 0 || len(jobdir.Of(a, file).Names()) > 0
	}
	own, other := a.Global.File.Path, a.Global.File.OtherFileOfRoot(a.Env)
	switch {
	case other == "":
	case hasJobs(other):
		a.Note("jobs use a second configuration file; to show or change that one, add %s", hint.ShellLine("--config", other))
	case hasJobs(own):
		a.Note("jobs use this configuration file, but root also has %s", other)
	}
}

func newConfigViewCmd(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "view",
		Short:       "Show what is set, and where",
		Long: `Shows each setting that comes from a flag, an environment variable or the
configuration file. -o wide and -o json also show the defaults. Passwords and
tokens are hidden.

Exit codes: 0 shown; 2 a setting or the configuration file is invalid.`,
		Example: "  etcdkit config view\n  etcdkit config view --context prod -o json",
		Args:    cobra.NoArgs,
	}
	minify := cmd.Flags().Bool("minify", false, "omit the other contexts, and all repositories except the default one")
	cmd.RunE = a.Run(func(context.Context, []string) error {
		if err := a.Global.Unusable(); err != nil {
			return err
		}
		a.RemindOfOverride()
		return a.Print(settingsResult(a, a.Global.Node(), a.Global.Settings(cmd.Flags()), *minify))
	})
	return cmd
}

// configView is the JSON of config view.
type configView struct {
	File         string             `json:"file"`
	Context      string             `json:"context"`
	Contexts     []string           `json:"contexts"`
	Repositories []string           `json:"repositories"`
	Settings     []settings.Setting `json:"settings"`
}

func settingsResult(a *app.App, node distro.Node, settings []settings.Setting, minify bool) output.Result {
	file := a.Global.File
	v := configView{
		File: file.Path, Context: a.Global.SelectedContext(), Settings: settings,
		Contexts:     slices.AppendSeq([]string{}, maps.Keys(file.Contexts)),
		Repositories: slices.AppendSeq([]string{}, maps.Keys(file.Repositories)),
	}
	if minify {
		found, _ := a.Global.DefaultRepository(a.Env) // without a default, all are omitted
		v.Contexts = slices.DeleteFunc(v.Contexts, func(name string) bool { return name != v.Context })
		v.Repositories = slices.DeleteFunc(v.Repositories, func(name string) bool { return "@"+name != found.Location })
	}
	slices.Sort(v.Contexts)
	slices.Sort(v.Repositories)
	table := func() ([]string, [][]string) {
		var rows [][]string
		for _, s := range settings {
			if s.Source != "default" || a.Wide() {
				rows = append(rows, []string{s.Name, s.Source, listWords(s.Value)})
			}
		}
		return []string{"setting", "source", "value"}, rows
	}
	return output.Result{JSON: v, Table: table, Simple: func(w io.Writer) {
		fmt.Fprintf(w, "configuration file: %s\n", orNone(v.File))
		fmt.Fprintf(w, "context: %s\n", orNone(v.Context))
		if node.Name != "" {
			output.Text(w, 2, fmt.Sprintf("found on this node: %s, %s", node.Title(), strings.Join(node.Endpoints, ", ")))
		}
		for _, name := range v.Repositories {
			output.Text(w, 2, fmt.Sprintf("repository @%s: %s", name, sources.ShownURL(file.Repositories[name])))
		}
		if found, err := a.Global.DefaultRepository(a.Env); err == nil {
			output.Text(w, 2, fmt.Sprintf("default repository: %s, %s", found.Location, found.Reason))
		}
		fmt.Fprintln(w)
		header, rows := table()
		if len(rows) > 0 {
			output.Columns(w, header, rows)
		}
		if n := len(settings) - len(rows); n > 0 {
			output.Remark(w, "-o wide also shows "+output.Count(n, "default"))
		}
	}}
}

// listWords turns the [a,b] of a list flag into words that a table can wrap.
func listWords(value string) string {
	if !strings.HasPrefix(value, "[") || !strings.HasSuffix(value, "]") {
		return value
	}
	return strings.ReplaceAll(value[1:len(value)-1], ",", ", ")
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// Example is a configuration file that explains all settings. The packages install the same file.
//
//go:embed example.yaml
var Example string

func newConfigExampleCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ChangesNothing().PrintsText(),
		Use:         "example",
		Short:       "Print an example configuration file",
		Long:        "Prints a commented example of a configuration file.\n\nExit codes: 0 printed.",
		Example:     "  etcdkit config example > ~/.config/etcdkit/config.yaml",
		Args:        cobra.NoArgs,
		RunE: a.Run(func(context.Context, []string) error {
			_, err := io.WriteString(output.YAML.Document(a.Screen(a.Out)), Example)
			return err
		}),
	}
}
