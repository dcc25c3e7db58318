package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

func newConfigValidateCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "validate [FILE]",
		Short:       "Check a configuration file and its jobs",
		Long: `Checks that the file contains no unknown keys, that all values are valid, and
that the secrets it refers to are readable. It also checks the jobs.yaml beside
it. Without FILE, checks the configuration file that other commands use.

FILE can also be a file of jobs, which need not be installed. Its jobs use the
config.yaml beside it, or else the configuration file of other commands.

Exit codes: 0 valid; 2 invalid or missing.`,
		Example: "  etcdkit config validate /etc/etcdkit/config.yaml\n  etcdkit config validate new-jobs.yaml",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			v, err := validate(ctx, a, args)
			if err != nil {
				return err
			}
			return a.Print(v.result())
		}),
	}
}

// validation is the result of config validate.
type validation struct {
	OK       bool     `json:"ok"`
	Valid    bool     `json:"valid"`
	File     string   `json:"file"`
	JobsFile string   `json:"jobsFile,omitempty"` // missing if there is none
	Warnings []string `json:"warnings"`

	content string // what the files have, in words
}

func validate(ctx context.Context, a *app.App, args []string) (validation, error) {
	v := validation{OK: true, Valid: true, File: a.Global.File.Path, Warnings: []string{}}
	if len(args) == 1 {
		v.File = args[0]
	}
	if v.File == "" {
		return v, cli.Usagef("no configuration file found; name the file to check")
	}
	if jobfile.IsAt(v.File) {
		beside := filepath.Join(filepath.Dir(v.File), scheduler.ConfigFile)
		if _, err := os.Stat(beside); err != nil || a.Global.ConfigFile != "" {
			beside = cmp.Or(a.Global.File.Path, beside)
		}
		count, warnings, err := jobdir.Of(a, beside).Validate(v.File)
		v.warn(a, warnings...)
		v.JobsFile, v.content = v.File, output.Count(count, "job")
		return v, cli.Usage(err)
	}
	if err := v.addConfig(a); err != nil {
		return v, err
	}
	if leak := jobdir.Of(a, v.File).CheckVariables(ctx); leak != nil {
		v.warn(a, leak)
	}
	if filepath.Base(v.File) != scheduler.ConfigFile && v.File != a.Global.File.Path { // a draft, for which no job is meant yet
		return v, nil
	}
	path := filepath.Join(filepath.Dir(v.File), scheduler.JobsFile)
	count, warnings, err := jobdir.Of(a, v.File).Validate(path)
	v.warn(a, warnings...)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) { // it is root's, and the result does not name it
		return v, nil
	}
	v.JobsFile, v.content = path, v.content+", "+output.Count(count, "job")
	return v, cli.Usage(err)
}

func (v *validation) warn(a *app.App, problems ...error) {
	for _, problem := range problems {
		warning := fmt.Sprintf("%v; %s", problem, hint.Of(problem))
		v.Warnings = append(v.Warnings, warning)
		a.Warn("%s", warning)
	}
}

func (v *validation) addConfig(a *app.App) error {
	file, err := settings.Load(v.File, a.Env)
	if err == nil {
		err = file.Validate(a.Env)
	}
	if err != nil {
		return cli.Usage(err)
	}
	if err := sources.CheckRepositories(file); err != nil {
		return err
	}
	for _, warning := range file.Warnings {
		if a.Global.Quiet || !slices.Contains(a.Global.File.Warnings, warning) { // otherwise it is printed already
			a.Warn("%s", warning)
		}
	}
	v.Warnings = append(v.Warnings, file.Warnings...)
	v.content = output.Count(len(file.Contexts), "context") + ", " + output.Count(len(file.Repositories), "repository")
	return nil
}

func (v validation) result() output.Result {
	return output.Result{
		Routine: true,
		JSON:    v,
		Simple: func(w io.Writer) {
			verdict := "valid"
			if len(v.Warnings) > 0 {
				verdict += ", with " + output.Count(len(v.Warnings), "warning")
			}
			fmt.Fprintf(w, "%s is %s: %s\n", v.File, verdict, v.content)
		},
	}
}
