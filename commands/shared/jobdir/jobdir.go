// Package jobdir connects a command to the package jobs: it selects the directory, and reads flags and settings for it.
package jobdir

import (
	"cmp"
	"errors"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Selected returns the directory that a command line selects.
func Selected(a *app.App) (jobs.Directory, error) {
	if file := a.Global.File; file != nil && file.CheckEnabled() != nil {
		return jobs.Directory{}, cli.Usage(file.CheckEnabled())
	}
	config := cmp.Or(a.Global.ConfigFile, a.Getenv(scheduler.ConfigVariable))
	switch m := Machine(a); {
	case config != "":
	case m.IsRoot:
		config = filepath.Join(a.Machine.Path(scheduler.SystemFolder), scheduler.ConfigFile)
	case m.ConfigHome != "":
		config = filepath.Join(m.ConfigHome, "etcdkit", scheduler.ConfigFile)
	default:
		return jobs.Directory{}, cli.Usage(hint.With(errors.New("HOME is not set"), "name the configuration file with --config"))
	}
	return Of(a, config), nil
}

// Of returns the directory of a configuration file.
func Of(a *app.App, configFile string) jobs.Directory {
	return jobs.Directory{
		Machine: Machine(a), Config: repository.Absolute(configFile), IsOfPlayground: settings.IsOfPlayground(configFile),
		Parser: parser{a}, Log: a, Now: a.Now, Lock: a.LockConfig,
		Caller: jobs.Caller{
			Environ: a.Environ, StateHome: filepath.Dir(a.StateDir()), NamesConfig: a.Global.ConfigFile != "",
			Context: a.Global.Context, Cluster: cmp.Or(a.Global.Variable("endpoints"), a.Global.SelectedContext()),
		},
	}
}

// Machine returns the machine and the user of a command.
func Machine(a *app.App) scheduler.Machine {
	m := scheduler.Machine{Root: a.Machine, IsRoot: a.IsRoot(), ConfigHome: a.Getenv("XDG_CONFIG_HOME"), Home: a.Getenv("HOME")}
	m.SkipsMetadata = strings.EqualFold(a.Getenv(scheduler.NoMetadataVariable), "true")
	if m.ConfigHome == "" && m.Home != "" {
		m.ConfigHome = filepath.Join(m.Home, ".config")
	}
	if u, err := user.Current(); err == nil {
		m.User = u.Username
		m.Home = m.Root.Path(u.HomeDir)
	}
	return m
}

// StateDirectories returns where the commands of this user keep their state, beginning with the directory of this one. A
// shell of root and a systemd service have different ones.
func StateDirectories(a *app.App) []string {
	m := Machine(a)
	return []string{a.StateDir(), m.StateDirectory(), filepath.Join(m.Home, ".local", "state", "etcdkit")}
}

// WithExitCode gives an error of the package jobs its exit code.
func WithExitCode(err error) error {
	if failed, ok := errors.AsType[*jobs.CommandError](err); ok {
		return &cli.ChildExit{Code: failed.Code}
	}
	switch {
	case errors.Is(err, jobs.ErrInvalid):
		return cli.Usage(err)
	case errors.Is(err, jobs.ErrUnhealthy):
		return cli.Verdict(err)
	case errors.Is(err, jobs.ErrRefused):
		return cli.Guard(err)
	}
	return err
}
