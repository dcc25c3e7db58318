package job

import (
	"context"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// processOf returns this process, in which a job runs its command.
func processOf(a *app.App, d jobs.Directory) jobs.Process {
	return jobs.Process{
		Run:          func(ctx context.Context, line jobs.CommandLine) jobs.Outcome { return runLine(ctx, a, d.Config, line) },
		Export:       func(variables map[string]string) error { return cli.Export(a.Env, variables) },
		IsOnTerminal: a.InTTY || a.OutTTY,
	}
}

// runLine runs the command of a job with the caller's format. A quiet run holds its output back, because cron mails it.
func runLine(ctx context.Context, a *app.App, configFile string, line jobs.CommandLine) jobs.Outcome {
	if a.Global.IgnoreSpace {
		line.Args = append(line.Args, "--ignore-space")
	}
	if line.IsSilent {
		return call(ctx, a, configFile, line, io.Discard, io.Discard)
	}
	hasFormat := a.Global.Typed("write-out")
	if hasFormat {
		line.Args = append(line.Args, "--write-out="+a.Global.WriteOut)
	}
	if a.Global.Debug {
		line.Args = append(line.Args, "--debug")
	}
	if !a.Global.Quiet {
		return call(ctx, a, configFile, line, a.Out, a.Err)
	}
	line.Args = append(line.Args, "--quiet")
	out, messages := &transcript{}, &transcript{}
	outcome := call(ctx, a, configFile, line, out, messages)
	outcome.Release = func(hasFailed bool) {
		if hasFailed || hasFormat {
			output.Raw(a.Out, out.String())
		}
		if hasFailed || line.ShowsWarnings {
			output.Raw(a.Err, messages.String())
		}
	}
	return outcome
}

// call runs a command with the variables of its job, and nobody to ask.
func call(ctx context.Context, a *app.App, configFile string, line jobs.CommandLine, out, errs io.Writer) jobs.Outcome {
	line.Variables[scheduler.ConfigVariable] = jobdir.ConfigValue(configFile)
	if a.ReadOnly() { // a job must not be a way around the caller's protection
		line.Variables[settings.ReadOnlyVariable] = "true"
	}
	env := cli.Unattended(a.Env, out, errs)
	env.Environ = scheduler.Environ(line.Variables)
	inner := app.New(a.Name, a.Dialect, env)
	inner.Global.IgnoreCurrent = true
	inner.IsJob, inner.HowToCreate = true, line.HowToCreate

	ended := make(chan int, 1)
	go func() { ended <- a.RunWith(ctx, inner, line.Args) }()
	code := app.ExitFailed
	limit, _ := ctx.Deadline()
	select {
	case code = <-ended:
	case <-time.After(time.Until(limit) + jobs.CleanupTime):
	}
	o := env.Witness.Outcome()
	return jobs.Outcome{Code: code, Err: o.Err, Message: o.Message, Next: o.Next, Warnings: o.Warnings, Result: o.Result}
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
