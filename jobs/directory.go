// Package jobs installs, compares, lists and runs the scheduled jobs of a configuration directory, and alerts of their failures.
//
// An [Installation] changes one job. [Directory.Run] is what its scheduler starts: it runs a command line in a [Process],
// records the result, and reports it to the metrics, the ping URL and the chat.
package jobs

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// draftFile has the settings of a job during its test run, so that the scheduled job does not get them before.
const draftFile = ".jobs-draft.yaml"

// Directory is a configuration directory with its jobs.
type Directory struct {
	Machine        scheduler.Machine
	Config         string // the absolute path of its configuration file, which may be missing
	IsOfPlayground bool   // the directory ends with a playground, so it gets no job

	Caller Caller
	Parser Parser
	Log    Log
	Now    func() time.Time
	// Lock keeps other commands from editing the settings.
	Lock func(context.Context) (unlock func(), err error)
}

// Caller is the shell or the scheduler that has started the command.
type Caller struct {
	Environ     []string
	StateHome   string // the directory that has its state of etcdkit
	NamesConfig bool   // it has given --config, so next steps need that, too
	Context     string // the one that it has named, or ""
	Cluster     string // the endpoints or the context that its other commands use, or ""
}

// Log gets the messages for the operator.
type Log interface {
	Note(format string, args ...any)
	Warn(format string, args ...any)
	// Waiting names what the operator waits for, unless done is called in time.
	Waiting(after time.Duration, format string, args ...any) (done func())
}

// Path returns the path of a file in the directory.
func (d Directory) Path(file string) string { return filepath.Join(filepath.Dir(d.Config), file) }

func (d Directory) readJobs() (*jobfile.File, error) {
	file, err := jobfile.Read(d.Path(scheduler.JobsFile))
	if err != nil {
		return nil, invalid(err)
	}
	return file, nil
}

// Names returns the jobs in the file. One that cannot be used has none.
func (d Directory) Names() []string {
	file, err := d.readJobs()
	if err != nil {
		return nil
	}
	return file.Names()
}

// readVariables returns the variables of the jobs.
func (d Directory) readVariables() (*scheduler.Variables, error) {
	path := d.Path(scheduler.VariablesFile)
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
	status, err := scheduler.Status(ctx, d.Now())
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

// Command returns a job command for this directory, as a next step.
func (d Directory) Command(args ...string) string {
	return d.withConfig(append([]string{"etcdkit", "job"}, args...)...)
}

// withConfig returns any command for this directory, as a next step.
func (d Directory) withConfig(words ...string) string {
	if d.Caller.NamesConfig {
		words = append(words, "--config", d.Config)
	}
	return hint.Command(words...)
}

func (d Directory) unknownJob(name string) error {
	return invalid(hint.With(fmt.Errorf("job %q is not in %s", name, d.Path(scheduler.JobsFile)), "show the jobs:%s", d.Command("list")))
}
