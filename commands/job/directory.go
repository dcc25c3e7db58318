package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// draftFile has the settings of a job during its test run, so that the scheduled job does not get them before.
const draftFile = ".jobs-draft.yaml"

// Directory is a configuration directory with its jobs.
type Directory struct {
	Machine scheduler.Machine
	Config  string // the absolute path of its configuration file, which may be missing

	a *app.App
}

// DirectoryOf returns the directory that a command line selects.
func DirectoryOf(a *app.App) (Directory, error) {
	d := Directory{Machine: machineOf(a), Config: cmp.Or(a.Global.ConfigFile, a.Getenv(scheduler.ConfigVariable)), a: a}
	if file := a.Global.File; file != nil && file.CheckEnabled() != nil {
		return d, cli.Usage(file.CheckEnabled())
	}
	switch {
	case d.Config != "":
	case d.Machine.IsRoot:
		d.Config = filepath.Join(a.Machine.Path(scheduler.SystemFolder), scheduler.ConfigFile)
	case d.Machine.ConfigHome != "":
		d.Config = filepath.Join(d.Machine.ConfigHome, "etcdkit", scheduler.ConfigFile)
	default:
		return d, cli.Usage(hint.With(errors.New("HOME is not set"), "name the configuration file with --config"))
	}
	d.Config = repository.Absolute(d.Config)
	return d, nil
}

func machineOf(a *app.App) scheduler.Machine {
	m := scheduler.Machine{Root: a.Machine, ConfigHome: a.Getenv("XDG_CONFIG_HOME"), Home: a.Getenv("HOME")}
	m.SkipsMetadata = strings.EqualFold(a.Getenv(scheduler.NoMetadataVariable), "true")
	rootOwner := owner.Of(m.Root.Path("/"))
	m.IsRoot = os.Geteuid() == 0 || (rootOwner != nil && rootOwner.UID == os.Geteuid())
	if m.ConfigHome == "" && m.Home != "" {
		m.ConfigHome = filepath.Join(m.Home, ".config")
	}
	if u, err := user.Current(); err == nil {
		m.User = u.Username
		m.Home = m.Root.Path(u.HomeDir)
	}
	return m
}

// inDirectory adapts a command that works on the selected directory to App.Run.
func inDirectory(a *app.App, command func(ctx context.Context, d Directory, args []string) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		d, err := DirectoryOf(a)
		if err != nil {
			return err
		}
		return command(ctx, d, args)
	}
}

func (d Directory) path(file string) string { return filepath.Join(filepath.Dir(d.Config), file) }

func (d Directory) readJobs() (*jobfile.File, error) {
	file, err := jobfile.Read(d.path(scheduler.JobsFile))
	if err != nil {
		return nil, cli.Usage(err)
	}
	return file, nil
}

// Names returns the jobs in the file, for completion.
func (d Directory) Names() []string {
	file, err := d.readJobs()
	if err != nil {
		return nil
	}
	return file.Names()
}

// readVariables returns the variables of the jobs.
func (d Directory) readVariables() (*scheduler.Variables, error) {
	path := d.path(scheduler.VariablesFile)
	if err := cmp.Or(jobfile.CheckTrusted(path), jobfile.CheckTrusted(d.Config)); err != nil {
		return nil, err
	}
	variables, err := scheduler.ReadVariables(path)
	if err != nil {
		return nil, err
	}
	// Only the names are compared, because the directory may be a copy in another place.
	if own := variables.Values[scheduler.ConfigVariable]; own != "" && filepath.Base(own) != filepath.Base(d.Config) {
		return nil, hint.With(fmt.Errorf("the jobs of this directory use %s, and not %s", own, d.Config), "name that file with --config")
	}
	return variables, nil
}

// configValue returns the value of --config for the command of a job. A node needs no file to check its own etcd.
func (d Directory) configValue() string {
	if _, err := os.Lstat(d.Config); errors.Is(err, os.ErrNotExist) {
		return settings.NoFile
	}
	return d.Config
}

func (d Directory) readConfig() (*settings.File, error) {
	return settings.Load(d.configValue(), d.a.Env)
}

func (d Directory) job(name string) scheduler.Job { return scheduler.Job{Name: name, Config: d.Config} }

// locate returns the scheduler that has a job or would get it, and what it knows. After an error, the schedule is off.
func (d Directory) locate(ctx context.Context, j scheduler.Job) (scheduler.Scheduler, scheduler.Status, error) {
	off := scheduler.Status{Schedule: scheduler.Off}
	var err error
	j.Host, _ = os.Hostname()
	j.Program, err = program()
	if err != nil {
		return nil, off, err
	}
	scheduler, err := d.Machine.Scheduler(ctx, j)
	if err != nil {
		return nil, off, err
	}
	status, err := scheduler.Status(ctx, d.a.Now())
	if err != nil {
		return nil, off, err
	}
	return scheduler, status, nil
}

// program returns the binary that a new job starts.
func program() (string, error) {
	if path, err := exec.LookPath("etcdkit"); err == nil { // unlike the target of a link, this path outlasts an upgrade
		return path, nil
	}
	return os.Executable()
}

// command returns a job command for this directory, as a next step.
func (d Directory) command(args ...string) string {
	return d.withConfig(append([]string{"etcdkit", "job"}, args...)...)
}

// withConfig returns any command for this directory, as a next step.
func (d Directory) withConfig(words ...string) string {
	if d.a.Global.ConfigFile != "" {
		words = append(words, "--config", d.Config)
	}
	return hint.Command(words...)
}

func (d Directory) unknownJob(name string) error {
	return cli.Usage(hint.With(fmt.Errorf("job %q is not in %s", name, d.path(scheduler.JobsFile)), "show the jobs:%s", d.command("list")))
}
