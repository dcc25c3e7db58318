// Package scheduler installs the scheduled jobs of a machine, as timers or cron lines, and reads their variables.
//
// The name and the configuration directory identify a job. Machine.Scheduler finds its timer or cron line, or else the
// place for a new one. Before a job is scheduled or changed, it is tested as its scheduler would run it.
package scheduler

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// The names that the shipped units and the guides use.
const (
	SystemFolder  = "/etc/etcdkit"
	ConfigFile    = "config.yaml"
	VariablesFile = "backup.env"
	JobsFile      = "jobs.yaml"
	KeyFile       = "backup.key"
	Repository    = "main"
	// ConfigVariable and ContextVariable select the configuration file of the job, and its cluster.
	ConfigVariable  = "ETCDKIT_CONFIG"
	ContextVariable = "ETCDKIT_CONTEXT"
	// MaxAgeVariable is the limit of etcdkit-age.service.
	MaxAgeVariable = "BACKUP_MAX_AGE"
	// FlagsVariable has more flags for the main backup job.
	FlagsVariable = "BACKUP_FLAGS"
	// NoMetadataVariable keeps a store from asking the cloud for the role of the machine.
	NoMetadataVariable = "AWS_EC2_METADATA_DISABLED"
	// noCreate makes a job fail if the repository is gone, as with an unmounted disk.
	noCreate = "--no-create"
	// NoPrune makes a save ignore the retention rules.
	NoPrune = "--no-prune"
)

// ErrOtherJob means that the machine has a job that somebody else has written.
var ErrOtherJob = errors.New("refusing to change the job that exists")

// Job is one job on one machine.
type Job struct {
	Name    string
	Kind    Kind     // only an installation needs it
	Config  string   // the absolute path of its configuration file
	Host    string   // selects the minute, so that the nodes of a cluster seldom run it at once
	Program string   // its absolute path
	Writes  []string // the directories in which it writes
}

// directory returns the directory with the settings of the job.
func (j Job) directory() string { return filepath.Dir(j.Config) }

// variables returns the path of the job's VariablesFile.
func (j Job) variables() string { return filepath.Join(j.directory(), VariablesFile) }

func (j Job) runCommand() string { return "job run " + j.Name }

// Form is how a scheduler starts a job.
type Form int

const (
	// Managed is a job that calls job run, and has its settings in the JobsFile.
	Managed Form = iota
	// Direct is a job that calls the command of its kind. An earlier release has installed it, or it is a shipped timer.
	// Install takes it over as a managed one.
	Direct
)

// Scheduler runs one job.
type Scheduler interface {
	// Name returns the name of the timer, or of the place with the cron line.
	Name() string
	// Status says whether and when the job runs.
	Status(ctx context.Context, now time.Time) (Status, error)
	// Plan returns the files that Install would write, or why it would refuse. It changes nothing.
	Plan(ctx context.Context, s Schedule) ([]string, error)
	// Install schedules the job, changes its schedule, or takes it over. It calls prove first. Until that has succeeded,
	// the job runs as before, even if this process is killed.
	Install(ctx context.Context, s Schedule, prove func(context.Context) error) error
	// Try makes a test run of the job as Install writes it, and returns what it has printed. That run reads the draft of
	// the JobsFile. Try works in prove, and for a managed job that is scheduled.
	Try(ctx context.Context) (output string, err error)
	// Definition returns the text from which the scheduler starts the job, with the operator's additions, but without its times.
	Definition(ctx context.Context) (string, error)
	// Remove ends the job. It does nothing if there is none.
	Remove(ctx context.Context) error
}

// Status is what a scheduler knows about a job.
type Status struct {
	Schedule Schedule   // Off without a job; "" if somebody has given it times that no schedule has
	runs     weeklyRuns // nil if they are unknown
	Form     Form
	Twice    string    // another scheduler that also runs the job, or ""
	Times    string    // in the words of the scheduler
	Next     time.Time // zero if it is unknown
	Problem  string    // why the scheduler will not run the job, or ""
	Output   string    // how to read what the job prints, in words
	Program  string    // the absolute path of the binary that it starts; "" if it is unknown

	IsHalted       bool // the timer is stopped or disabled, which Install ends
	LoadsVariables bool // systemd reads the VariablesFile, and logs each line that it does not accept

	RecordsRuns bool      // cron does not
	Last        time.Time // zero without a run
	LastResult  string    // "" if it is unknown
}

// The values of Status.LastResult.
const (
	Succeeded    = "succeeded"
	StillRunning = "still running"
	FailedPrefix = "FAILED; " // the cause follows
)

// Has reports whether the scheduler runs the job on a schedule.
func (s Status) Has(schedule Schedule) bool {
	return schedule != "" && (schedule == s.Schedule || (schedule.hasTimes() && slices.Equal(s.runs, schedule.runs())))
}

// asTest turns the job in a command line or a unit into a test run. A build that lacks the flags fails, and so does not prune either.
func (j Job) asTest(text string) (string, error) {
	command := j.runCommand()
	if !strings.Contains(text, command) {
		return "", fmt.Errorf("the job does not run %s", command)
	}
	return strings.ReplaceAll(text, command, command+" --test --draft"), nil
}

// CheckLines returns the lines of /etc/cron.d for the machine that checks the backups.
func CheckLines(configFile, repository, maxAge string) []string {
	line := func(times string, args ...string) string {
		command := hint.ShellLine(slices.Concat([]string{"etcdkit"}, args, []string{"--config", configFile, "--quiet"})...)
		return cronEntry{times: times, user: "root", command: escapeForCron(command)}.String()
	}
	return []string{
		"PATH=/usr/local/bin:/usr/bin:/bin",
		line("23 3 * * 0", "snapshot", "verify", "@"+repository, "--drill"),
		line("47 * * * *", "snapshot", "age", "@"+repository, "--max", maxAge, "--verified-max", "8d"),
	}
}

// isBelow reports whether path is one of the folders, or inside one.
func isBelow(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(filepath.Clean(path)+"/", folder+"/") })
}
