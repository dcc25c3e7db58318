// Package process runs servers as processes for tests. A process never
// outlives its test, not even when the test's own process is killed.
package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// wait is the time limit for steps that usually take seconds.
const wait = 90 * time.Second

// HeedSignals makes new child processes receive the signals that this process ignores, for example
// under nohup(1). Tests that send such signals call it first.
func HeedSignals() {
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s) // a caught signal has its default effect in a new program
		}
	}
}

// Command describes the process to start.
type Command struct {
	Path string
	Args []string
	Env  []string // the whole environment; nil means the test's own
	Log  string   // file that standard output and error are appended to
}

// Process is a running process.
type Process struct {
	t    testing.TB
	name string
	log  string
	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts the process. It is killed when the test ends, if it has not
// ended by then. A test that has failed shows the end of the log.
func Start(t testing.TB, c Command) *Process {
	t.Helper()
	need.FirstTier(t)
	log, err := os.OpenFile(c.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	// Not CommandContext: the test's context ends before its cleanups run.
	cmd := exec.Command(c.Path, c.Args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = c.Env
	cmd.SysProcAttr = attr()
	p := &Process{t: t, name: filepath.Base(c.Path), log: c.Log, cmd: cmd, done: make(chan struct{})}
	started := make(chan error)
	go p.run(started)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.done
		p.showLogAfterFailure()
	})
	return p
}

// run starts the process and waits for its end.
//
// Linux kills the process as soon as the thread ends that has started it, and some tests end a thread after they have
// changed its rights. So this goroutine keeps its thread from them.
func (p *Process) run(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	err := p.cmd.Start()
	started <- err
	if err == nil {
		_ = p.cmd.Wait() // how it ended is in its log
	}
}

// shownLogs has the paths of the logs that a failed test has shown. A server keeps its log when it starts again.
var shownLogs sync.Map //nolint:gochecknoglobals // the processes that share a log do not know each other

func (p *Process) showLogAfterFailure() {
	if !p.t.Failed() {
		return
	}
	if _, isShown := shownLogs.LoadOrStore(p.log, true); !isShown {
		out, _ := os.ReadFile(p.log) // the test may have removed it
		p.t.Logf("%s of %s ends with:\n%s", filepath.Base(p.log), p.name, Tail(string(out)))
	}
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Kill ends the process at once, as a power cut would.
func (p *Process) Kill() {
	p.t.Helper()
	p.end((*os.Process).Kill)
}

// Stop asks the process to end, and waits until it has.
func (p *Process) Stop() {
	p.t.Helper()
	p.end(terminate)
}

func (p *Process) end(signal func(*os.Process) error) {
	p.t.Helper()
	if err := signal(p.cmd.Process); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Fatalf("stop %s: %v", p.name, err)
	}
	select {
	case <-p.done:
	case <-time.After(wait):
		p.t.Fatalf("%s did not exit within %s", p.name, wait)
	}
}

// Pause halts the process without ending it: its connections stay open, and
// nothing is answered any more once it returns.
func (p *Process) Pause() {
	p.t.Helper()
	if err := pause(p.cmd.Process); err != nil {
		p.t.Fatalf("pause %s: %v", p.name, err)
	}
	p.Await(func(context.Context) bool {
		ok, err := halted(p.cmd.Process)
		if err != nil {
			p.t.Fatalf("pause %s: %v", p.name, err)
		}
		return ok
	})
}

// Resume resumes a paused process.
func (p *Process) Resume() {
	p.t.Helper()
	if err := resume(p.cmd.Process); err != nil {
		p.t.Fatalf("resume %s: %v", p.name, err)
	}
}

// Log returns what the process has written so far.
func (p *Process) Log() string {
	p.t.Helper()
	out, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(out)
}

// Await polls until ready holds, and fails the test if the process ends
// before, or if it takes too long.
func (p *Process) Await(ready func(context.Context) bool) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), wait)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !ready(ctx) {
		select {
		case <-p.done:
			p.t.Fatalf("%s exited unexpectedly", p.name)
		case <-ctx.Done():
			p.t.Fatalf("%s is not ready: %v", p.name, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// Tail returns as much of the end of a log as a failed test shows. It begins with the last panic, if there is one,
// because the stack traces would hide that message.
func Tail(log string) string {
	const most = 20
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for i, line := range slices.Backward(lines) {
		if strings.HasPrefix(line, "panic: ") && i < len(lines)-most {
			return strings.Join(slices.Concat(lines[i:i+most], []string{"..."}, lines[max(i+most, len(lines)-most):]), "\n")
		}
	}
	return strings.Join(lines[max(0, len(lines)-most):], "\n")
}
