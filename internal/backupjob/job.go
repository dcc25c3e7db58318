// Package backupjob describes the scheduled job that takes backups: its variables, and its timer or cron line.
//
// The path of its file of variables identifies a job, so a machine can have one for each folder with settings.
// Machine.Scheduler finds the timer or cron line that names this file, or else the place for a new one. Before a job
// is scheduled, it runs once as its scheduler would run it, but with NoPrune.
package backupjob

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
	KeyFile       = "backup.key"
	Repository    = "main"
	// ConfigVariable and ContextVariable select the configuration file of the job, and its cluster.
	ConfigVariable  = "ETCDKIT_CONFIG"
	ContextVariable = "ETCDKIT_CONTEXT"
	// MaxAgeVariable is the limit of etcdkit-age.service.
	MaxAgeVariable = "BACKUP_MAX_AGE"
	// FlagsVariable has more flags for etcdkit-backup.service.
	FlagsVariable = "BACKUP_FLAGS"
	// NoCreate makes a job fail if the repository is gone, as with an unmounted disk.
	NoCreate = "--no-create"
	// NoPrune makes a save ignore the retention rules.
	NoPrune = "--no-prune"
)

const (
	saveCommand = "snapshot save @" + Repository
	saveCluster = saveCommand + " --cluster --require-quorum"
	saveLine    = saveCluster + " " + NoCreate
)

// ErrOtherJob means that the machine has a job that somebody else has written.
var ErrOtherJob = errors.New("refusing to change the backup job that exists")

// Job takes the backups of one cluster on one machine.
type Job struct {
	Host      string // selects the minute, so that the nodes of a cluster seldom save at once
	Program   string // its absolute path
	Variables string // the path of the VariablesFile
	Folder    string // of the repository; "" for a remote one
}

// Scheduler runs one job.
type Scheduler interface {
	// Name returns the name of the timer, or of the place with the cron line.
	Name() string
	// Status says whether and when the job runs.
	Status(ctx context.Context, now time.Time) (Status, error)
	// Plan returns the files that Install would write, or why it would refuse. It changes nothing.
	Plan(s Schedule) ([]string, error)
	// Install schedules the job, or changes its schedule. It calls prove before the job is scheduled. If that fails,
	// the scheduler stays as it was.
	Install(ctx context.Context, s Schedule, prove func(context.Context) error) error
	// Try runs the job once with NoPrune, and returns what it has printed. It works in prove, and for a scheduled job.
	Try(ctx context.Context) (output string, err error)
	// Remove ends the job. It does nothing if there is none.
	Remove(ctx context.Context) error
}

// Status is what a scheduler knows about a job.
type Status struct {
	Schedule Schedule  // Off without a job; zero if somebody has given it other times
	Times    string    // in the words of the scheduler
	Next     time.Time // zero if it is unknown
	Problem  string    // why the scheduler will not run the job, or ""

	RecordsRuns bool      // cron does not
	Last        time.Time // zero without a run
	LastResult  string    // "" if it is unknown
}

// withoutPruning adds NoPrune to the save in a command line or a unit. A build that lacks the flag fails, and so does not prune either.
func withoutPruning(text string) (string, error) {
	if !strings.Contains(text, saveCommand) {
		return "", fmt.Errorf("the job does not run %s", saveCommand)
	}
	return strings.ReplaceAll(text, saveCommand, saveCommand+" "+NoPrune), nil
}

// CheckLines returns the lines of /etc/cron.d for the machine that checks the backups.
func CheckLines(configFile, maxAge string) []string {
	line := func(times string, args ...string) string {
		command := hint.ShellLine(slices.Concat([]string{"etcdkit"}, args, []string{"--config", configFile, "--quiet"})...)
		return cronEntry{times: times, user: "root", command: escapeForCron(command)}.String()
	}
	return []string{
		"PATH=/usr/local/bin:/usr/bin:/bin",
		line("23 3 * * 0", "snapshot", "verify", "@"+Repository, "--drill"),
		line("47 * * * *", "snapshot", "age", "@"+Repository, "--max", maxAge, "--verified-max", "8d"),
	}
}

// isBelow reports whether path is one of the folders, or inside one.
func isBelow(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(filepath.Clean(path)+"/", folder+"/") })
}
