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

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// cleanupTime is how long a command may take to end after its time limit. One that hangs on a disk never does.
const cleanupTime = time.Minute

// variablesOf returns the variables of a job. Of the caller's, it has only those that select no cluster, store or credentials.
func (d Directory) variablesOf(s settings) map[string]string {
	harmless := regexp.MustCompile(`^(PATH|TMPDIR|TZ|JOURNAL_STREAM|AWS_EC2_METADATA_DISABLED|ETCD(KIT|CTL)_(DIAL|COMMAND)_TIMEOUT)$`)
	variables := map[string]string{"HOME": d.Machine.Home, "XDG_STATE_HOME": filepath.Dir(d.a.StateDir())}
	for _, variable := range d.a.Environ {
		if name, value, _ := strings.Cut(variable, "="); harmless.MatchString(name) {
			variables[name] = value
		}
	}
	maps.Copy(variables, s.variables)
	variables[backupjob.ConfigVariable] = d.configValue()
	if d.a.ReadOnly() { // a job must not be a way around the caller's protection
		variables[config.ReadOnlyVariable] = "true"
	}
	return variables
}

// exportVariables gives the variables of a job to libraries that read those of the process, and hides the caller's from them.
func (d Directory) exportVariables(s settings) error {
	variables := d.variablesOf(s)
	for _, variable := range d.a.Environ {
		if name, _, _ := strings.Cut(variable, "="); name != "" && variables[name] == "" {
			variables[name] = ""
		}
	}
	return cli.Export(d.a.Env, variables)
}

// environmentOf returns the process as a job sees it: with its own variables, and nobody to ask.
func (d Directory) environmentOf(s settings) *cli.Env {
	return &cli.Env{
		In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Environ: backupjob.Environ(d.variablesOf(s)),
		TTY: func() (cli.Terminal, error) { return nil, cli.ErrNoTerminal },
		Now: d.a.Now, Machine: d.a.Machine, GCPercent: d.a.GCPercent, LowerPriority: d.a.LowerPriority,
	}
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

// messagesIn returns the messages with a label, such as "warning", in the output of etcdkit.
func messagesIn(printed, label string) (messages []string) {
	// A line that ends with a colon continues with an indented command.
	message := regexp.MustCompile(`(?m)^etcdkit: ` + label + `: (.*:\n` + hint.Indent + `.*|.*)`)
	for _, match := range message.FindAllStringSubmatch(printed, -1) {
		messages = append(messages, strings.TrimSpace(match[1]))
	}
	return messages
}

// execute runs the command of a job. A quiet run shows its output only after a failure, because cron mails it.
func (d Directory) execute(ctx context.Context, s settings, flags ...string) error {
	a := d.a
	if a.Global.Typed("write-out") {
		flags = append(flags, "--write-out="+a.Global.WriteOut)
	}
	if a.Global.Debug {
		flags = append(flags, "--debug")
	}
	if !a.Global.Quiet {
		return d.call(ctx, s, a.Out, a.Err, flags...)
	}
	var out, messages transcript
	err := d.call(ctx, s, &out, &messages, append(flags, "--quiet")...)
	if err != nil || a.Global.Typed("write-out") {
		output.Raw(a.Out, out.String())
	}
	if err != nil || s.kind == backupjob.Backup { // a save succeeds, but warns, if the cluster has lost its data
		output.Raw(a.Err, messages.String())
	}
	return err
}

// call runs the command of a job in this process, within its time limit.
func (d Directory) call(ctx context.Context, s settings, out, errs io.Writer, flags ...string) error {
	var messages transcript
	env := d.environmentOf(s)
	env.Out, env.Err = out, io.MultiWriter(&messages, errs)
	inner := app.New(d.a.Name, d.a.Dialect, env)
	inner.Global.IgnoreCurrent = true

	limited, cancel := context.WithTimeout(ctx, s.timeLimit)
	defer cancel()
	ended := make(chan int, 1)
	go func() { ended <- d.a.RunWith(limited, inner, slices.Concat(s.arguments, flags)) }()
	code := app.ExitFailed
	select {
	case code = <-ended:
	case <-time.After(s.timeLimit + cleanupTime):
	}
	switch {
	case code == app.ExitOK:
		return nil
	case ctx.Err() == nil && limited.Err() != nil:
		return hint.With(fmt.Errorf("job %s has exceeded its time limit of %s", s.name, output.Duration(s.timeLimit)),
			"check that the cluster and the store answer; if the job needs more time, raise --time-limit with job set")
	}
	return &commandError{exit: &cli.ChildExit{Code: code}, message: strings.Join(messagesIn(messages.String(), "error"), "; ")}
}
