package job

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// cleanupTime is how long a command may take to end after its time limit. One that hangs on a disk never does.
const cleanupTime = time.Minute

// variablesOf returns the variables of a job. Of the caller's, it has only those that select no cluster, store or credentials.
func (d Directory) variablesOf(s jobSettings) map[string]string {
	harmless := regexp.MustCompile(`^(PATH|TMPDIR|TZ|JOURNAL_STREAM|AWS_EC2_METADATA_DISABLED|ETCD(KIT|CTL)_(DIAL|COMMAND)_TIMEOUT)$`)
	variables := map[string]string{"HOME": d.Machine.Home, "XDG_STATE_HOME": filepath.Dir(d.a.StateDir())}
	for _, variable := range d.a.Environ {
		if name, value, _ := strings.Cut(variable, "="); harmless.MatchString(name) {
			variables[name] = value
		}
	}
	maps.Copy(variables, s.variables)
	variables[scheduler.ConfigVariable] = d.configValue()
	if d.a.ReadOnly() { // a job must not be a way around the caller's protection
		variables[settings.ReadOnlyVariable] = "true"
	}
	return variables
}

// exportVariables gives the variables of a job to libraries that read those of the process, and hides the caller's from them.
func (d Directory) exportVariables(s jobSettings) error {
	variables := d.variablesOf(s)
	for _, variable := range d.a.Environ {
		if name, _, _ := strings.Cut(variable, "="); name != "" && variables[name] == "" {
			variables[name] = ""
		}
	}
	return cli.Export(d.a.Env, variables)
}

// environmentOf returns the process as a job sees it: with its own variables, and nobody to ask.
func (d Directory) environmentOf(s jobSettings) *cli.Env {
	env := cli.Unattended(d.a.Env, io.Discard, io.Discard)
	env.Environ = scheduler.Environ(d.variablesOf(s))
	return env
}

// transcript collects the output of a command, which may still write after its time limit.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// commandError is the failure of a job's command, which has printed its own error.
type commandError struct {
	exit    *cli.ChildExit
	message string
}

func (e *commandError) Error() string {
	return cmp.Or(e.message, fmt.Sprintf("exit code %d", e.exit.Code))
}
func (e *commandError) Unwrap() error { return e.exit }

// attempt is one run of a job's command.
type attempt struct {
	cli.Outcome
	code          int
	isOverdue     bool        // the time limit has ended it
	out, messages *transcript // what a quiet run has held back
}

// try runs the command of a job with the caller's format. A quiet run holds its output back, because cron mails it.
func (d Directory) try(ctx context.Context, s jobSettings, limit time.Time, flags ...string) attempt {
	a := d.a
	flags = slices.Clone(flags)
	if a.Global.Typed("write-out") {
		flags = append(flags, "--write-out="+a.Global.WriteOut)
	}
	if a.Global.Debug {
		flags = append(flags, "--debug")
	}
	if !a.Global.Quiet {
		return d.call(ctx, s, limit, a.Out, a.Err, flags...)
	}
	out, messages := &transcript{}, &transcript{}
	t := d.call(ctx, s, limit, out, messages, append(flags, "--quiet")...)
	t.out, t.messages = out, messages
	return t
}

// call runs the command of a job in this process, until a time limit.
func (d Directory) call(ctx context.Context, s jobSettings, limit time.Time, out, errs io.Writer, flags ...string) attempt {
	env := d.environmentOf(s)
	env.Out, env.Err = out, errs
	inner := app.New(d.a.Name, d.a.Dialect, env)
	inner.Global.IgnoreCurrent = true

	limited, cancel := context.WithDeadline(ctx, limit)
	defer cancel()
	ended := make(chan int, 1)
	go func() { ended <- d.a.RunWith(limited, inner, slices.Concat(s.arguments, flags)) }()
	code := app.ExitFailed
	select {
	case code = <-ended:
	case <-time.After(time.Until(limit) + cleanupTime):
	}
	return attempt{Outcome: env.Witness.Outcome(), code: code, isOverdue: ctx.Err() == nil && limited.Err() != nil}
}

// showHeldBack shows what the last try of a quiet run has held back, if somebody should read it.
func (d Directory) showHeldBack(s jobSettings, t attempt, hasFailed bool) {
	if t.out != nil && (hasFailed || d.a.Global.Typed("write-out")) {
		output.Raw(d.a.Out, t.out.String())
	}
	if t.messages != nil && (hasFailed || s.kind.Traits().ShowsWarnings) {
		output.Raw(d.a.Err, t.messages.String())
	}
}

// conclude ends the output of a run, and returns its error.
func (d Directory) conclude(s jobSettings, t attempt) error {
	hasFailed := t.code != app.ExitOK
	d.showHeldBack(s, t, hasFailed)
	switch {
	case !hasFailed:
		d.warnOfFullMembers(t)
		return nil
	case t.isOverdue:
		return hint.With(fmt.Errorf("job %s has exceeded its time limit of %s", s.name, output.Duration(s.timeLimit)),
			"check that the cluster and the store answer; if the job needs more time, raise --time-limit with job set")
	}
	return &commandError{exit: &cli.ChildExit{Code: t.code}, message: t.Message}
}

// warnOfFullMembers says what a quiet defragmentation has held back: that it could not make enough room.
func (d Directory) warnOfFullMembers(t attempt) {
	outcome, isDefrag := t.Result.(*maintain.Outcome)
	if !isDefrag || t.out == nil {
		return
	}
	for _, p := range outcome.Problems {
		if p.Check == health.KindQuota {
			d.a.Warn("%s: %s, also after this job\n%s", p.Member, p.Evidence, p.Next)
		}
	}
}
