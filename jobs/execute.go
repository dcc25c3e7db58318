package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
)

// CleanupTime is how long a command may take to end after its time limit. One that hangs on a disk never does.
const CleanupTime = time.Minute

// The exit codes of a command to which a job reacts.
const (
	exitOK         = 0
	exitVerdict    = 3
	exitCannotTell = 4
)

// Process is where the command of a job runs.
type Process struct {
	// Run runs a command line. ctx has a deadline, and Run returns at most CleanupTime after it.
	Run func(ctx context.Context, line CommandLine) Outcome
	// Export sets variables for libraries that read those of the process.
	Export       func(variables map[string]string) error
	IsOnTerminal bool
}

// CommandLine is a command of etcdkit. Process.Run may change it.
type CommandLine struct {
	Args          []string // without the name of the binary
	Variables     map[string]string
	IsSilent      bool   // nobody reads its output
	ShowsWarnings bool   // also if a quiet run passes
	HowToCreate   string // the next step if the repository is missing
}

// Outcome is how a command has ended.
type Outcome struct {
	Code     int
	Err      error
	Message  string // of Err, as it was printed
	Next     string // the next step after Err, as it was printed
	Warnings []string
	Result   any // what -o json prints; nil if the command has ended without a result
	// Release shows what somebody should read of the output that a quiet run has held back. It is nil for other runs.
	Release func(hasFailed bool)
}

// CommandError is the failure of a job's command, which has printed its own error.
type CommandError struct {
	Code    int
	message string
	next    string
}

func (e *CommandError) Error() string { return cmp.Or(e.message, fmt.Sprintf("exit code %d", e.Code)) }

// runner runs the jobs of a directory.
type runner struct {
	Directory
	Process
}

// variablesOf returns the variables of a job. Of the caller's, it has only those that select no cluster, store or credentials.
func (d Directory) variablesOf(s jobSettings) map[string]string {
	harmless := regexp.MustCompile(`^(PATH|TMPDIR|TZ|JOURNAL_STREAM|AWS_EC2_METADATA_DISABLED|ETCD(KIT|CTL)_(DIAL|COMMAND)_TIMEOUT)$`)
	variables := map[string]string{"HOME": d.Machine.Home, "XDG_STATE_HOME": d.Caller.StateHome}
	for _, variable := range d.Caller.Environ {
		if name, value, _ := strings.Cut(variable, "="); harmless.MatchString(name) {
			variables[name] = value
		}
	}
	maps.Copy(variables, s.variables)
	return variables
}

// exportVariables gives the variables of a job to libraries that read those of the process, and hides the caller's from them.
func (r runner) exportVariables(s jobSettings) error {
	variables := r.variablesOf(s)
	for _, variable := range r.Caller.Environ {
		if name, _, _ := strings.Cut(variable, "="); name != "" && variables[name] == "" {
			variables[name] = ""
		}
	}
	return r.Export(variables)
}

// attempt is one run of a job's command.
type attempt struct {
	Outcome
	isOverdue bool // the time limit has ended it
}

// release is only for the last attempt of a run.
func (t attempt) release(hasFailed bool) {
	if t.Release != nil {
		t.Release(hasFailed)
	}
}

func (d Directory) commandLine(s jobSettings, flags ...string) CommandLine {
	line := CommandLine{Args: slices.Concat(s.arguments, flags), Variables: d.variablesOf(s), ShowsWarnings: s.kind.Traits().ShowsWarnings}
	line.HowToCreate = d.howToCreateAgain(s)
	if d.stateOf(s.name).readBasis().Facts[factPlace] != s.place() {
		line.HowToCreate = "if the repository is new, create it:" + d.Command("apply")
	}
	return line
}

// howToCreateAgain returns the next step for a missing repository that job apply does not create; see hasNewPlace.
func (d Directory) howToCreateAgain(s jobSettings) string {
	return "to start a new repository there, run:" + d.Command("set", s.name) + " -- --no-create=false" + d.Command("set", s.name, "--unset", "no-create")
}

// errTimeLimit ends a command. It is not context.DeadlineExceeded, which the command would take for a sign that etcd does
// not respond, also while it waits for its store.
var errTimeLimit = errors.New("not finished within the time limit of the job")

// try runs a command line until a time limit.
func (r runner) try(ctx context.Context, line CommandLine, limit time.Time) attempt {
	limited, cancel := context.WithDeadlineCause(ctx, limit, errTimeLimit)
	defer cancel()
	outcome := r.Process.Run(limited, line)
	return attempt{Outcome: outcome, isOverdue: ctx.Err() == nil && limited.Err() != nil}
}

// conclude ends the output of a run, and returns its error.
func (d Directory) conclude(s jobSettings, t attempt) error {
	hasFailed := t.Code != exitOK
	t.release(hasFailed)
	switch {
	case !hasFailed:
		d.warnOfFullMembers(t)
		return nil
	case t.isOverdue:
		err := fmt.Errorf("job %s has exceeded its time limit of %s", s.name, output.Duration(s.timeLimit))
		if step, isKnown := strings.CutSuffix(t.Message, ": "+errTimeLimit.Error()); isKnown { // for job list and the chat
			err = fmt.Errorf("%w, at: %s", err, step)
		}
		return hint.With(err, "check that the store and the cluster answer; if they are only slow, give the job more time:%s",
			d.Command("set", s.name, "--"+jobfile.KeyTimeLimit, strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace((2*s.timeLimit).String())))
	}
	return &CommandError{Code: t.Code, message: t.Message, next: t.Next}
}

// warnOfFullMembers says what a quiet defragmentation has held back: that it could not make enough room.
func (d Directory) warnOfFullMembers(t attempt) {
	outcome, isDefrag := t.Result.(*maintain.Outcome)
	if !isDefrag || t.Release == nil {
		return
	}
	for _, p := range outcome.Problems {
		if p.Group == problem.GroupQuota {
			d.Log.Warn("%s: %s, also after this job\n%s", p.Member, p.Evidence, p.Next)
		}
	}
}
