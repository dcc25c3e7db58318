package superset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

func TestMain(m *testing.M) { clitest.Main(m) }

// The programs that run each command.
const (
	upstream = "upstream"
	link     = "link"
	own      = "own"
)

// A condition is a situation, and the commands that upstream completes in it.
type condition struct {
	name     string
	commands string                    // keys of the map commands, separated by spaces
	start    func(*testing.T) *cluster // nil starts one member
	arrange  func(*trial)              // runs before each command of each program; may be nil
	onlyLink bool
}

func (c condition) programs() []string {
	if c.onlyLink {
		return []string{link}
	}
	return []string{link, own}
}

func TestConditions(t *testing.T) {
	t.Parallel()
	compareAll(t, quickConditions)
}

func TestLongConditions(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	compareAll(t, slowConditions)
}

func TestEachAcceptedDifferenceHasACell(t *testing.T) {
	t.Parallel()
	unused := slices.Clone(accepted)
	for _, c := range slices.Concat(quickConditions, slowConditions) {
		for command := range strings.FieldsSeq(c.commands) {
			for _, program := range c.programs() {
				unused = slices.DeleteFunc(unused, covers(c.name, command, program))
			}
		}
	}
	for _, d := range unused {
		t.Errorf("no cell matches %s", d.cells)
	}
}

func covers(cell ...string) func(difference) bool {
	return func(d difference) bool {
		matches, _ := path.Match(d.cells, path.Join(cell...)) // an invalid pattern matches no cell
		return matches
	}
}

func compareAll(t *testing.T, conditions []condition) {
	for _, c := range conditions {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if c.start == nil {
				c.start = oneMember
			}
			cl := c.start(t)
			for command := range strings.FieldsSeq(c.commands) {
				t.Run(command, func(t *testing.T) { c.compare(t, cl, command) })
			}
		})
	}
}

// compare runs a command with each program in turn. Each run is a subtest, whose cleanup ends what it has arranged.
func (c condition) compare(t *testing.T, cl *cluster, command string) {
	var want string
	t.Run(upstream, func(t *testing.T) {
		r := c.try(t, cl, command, upstream)
		if r.failure != "" || r.effect == "" {
			t.Fatalf("the condition proves nothing, because upstream fails or has no effect: %s", r.failure)
		}
		want = r.effect
	})
	if want == "" {
		return // it has failed, or was skipped
	}
	for _, program := range c.programs() {
		t.Run(program, func(t *testing.T) {
			r := c.try(t, cl, command, program)
			i := slices.IndexFunc(accepted, covers(c.name, command, program))
			switch {
			case i >= 0 && r.failure == "":
				t.Errorf("it succeeds, but is an accepted difference: %s", accepted[i].reason)
			case i >= 0 && r.code != accepted[i].code:
				t.Errorf("want exit code %d (%s), but %s", accepted[i].code, accepted[i].reason, r.failure)
			case i < 0 && r.failure != "":
				t.Errorf("upstream succeeds, but %s", r.failure)
			case i < 0 && r.effect != want:
				t.Errorf("the effect differs\n--- upstream\n%s+++ ours\n%s", want, r.effect)
			}
		})
	}
}

func (c condition) try(t *testing.T, cl *cluster, command, program string) *trial {
	r := &trial{T: t, cluster: cl, program: program, endpoints: cl.endpoints, dir: tempdir.New(t), home: tempdir.New(t)}
	r.file = "s.db"
	// These are flags, because upstream's get and put ignore the variables.
	r.timeouts = []string{"--command-timeout=" + clitest.Patience, "--dial-timeout=" + clitest.Patience}
	r.resetKeys()
	if c.arrange != nil {
		c.arrange(r)
	}
	commands[command](r)
	if r.record != nil {
		r.noteRequests()
	}
	return r
}

// A trial is one run of a command by one program.
type trial struct {
	*testing.T
	*cluster
	program string

	// A condition may change these.
	endpoints string
	dir, home string   // the working directory, and the home that is also the machine
	file      string   // the name of the snapshot in dir
	timeouts  []string // flags; nil for the defaults
	env       []string
	user      *syscall.Credential
	record    *recorder // if set, the requests are part of the effect
	disk      *smalldisk.Disk
	// destination, if set, prepares the destination of a mirror, and returns the flags for it.
	destination func(*cluster) string

	before  string // the keys before the command
	effect  string
	failure string // of the first step that has failed
	code    int
}

// notef adds a line to the effect.
func (r *trial) notef(format string, args ...any) { r.effect += fmt.Sprintf(format+"\n", args...) }

// must ends the test if a step of the test itself has failed.
func (r *trial) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *trial) path(name string) string { return filepath.Join(r.dir, name) }

// command returns the process for a line that begins with etcdctl or etcdutl.
func (r *trial) command(program, line string) *exec.Cmd {
	args := strings.Fields(line)
	if args[0] == "etcdctl" {
		args = slices.Concat(args[:1], []string{"--endpoints=" + r.endpoints}, r.timeouts, args[1:])
	}
	binary := cmp.Or(os.Getenv("ETCDKIT_PARITY_CANDIDATE"), "/proc/self/exe")
	switch program {
	case upstream:
		binary = reference.Path(r, map[string]reference.Program{"etcdctl": reference.Etcdctl, "etcdutl": reference.Etcdutl}[args[0]])
	case own:
		args[0] = "etcdkit"
	}
	// Through a descriptor, another user can run a binary in a directory that it cannot enter.
	file, err := os.Open(binary)
	r.must(err)
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Minute)
	r.Cleanup(func() { cancel(); _ = file.Close() })
	cmd := exec.CommandContext(ctx, "/proc/self/fd/3")
	cmd.Args, cmd.ExtraFiles, cmd.Dir, cmd.Stderr = args, []*os.File{file}, r.dir, new(clitest.LockedBuffer)
	cmd.Env = slices.Concat(machinetest.Environ(machine.Root(r.home)), []string{"HOME=" + r.home}, r.env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: r.user, Setsid: true}
	return cmd
}

// run runs a line with the program of the trial, and returns its output.
func (r *trial) run(line string) string { return r.runWith(line, "") }

func (r *trial) runWith(line, stdin string) string {
	cmd := r.command(r.program, line)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.Output()
	r.ended(cmd, err)
	return string(out)
}

// ended records the failure of a process.
func (r *trial) ended(cmd *exec.Cmd, err error) {
	if err != nil && r.failure == "" {
		r.code, r.failure = cmd.ProcessState.ExitCode(), fmt.Sprintf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, cmd.Stderr)
	}
}

// runUntil runs a line that does not end by itself, and stops it once it has done its work.
func (r *trial) runUntil(line string, isDone func(stdout string) bool) {
	cmd, stdout := r.command(r.program, line), new(clitest.LockedBuffer)
	cmd.Stdout = stdout
	r.must(cmd.Start())
	exited := make(chan struct{}, 1)
	var err error
	go func() { err = cmd.Wait(); exited <- struct{}{} }()
	etcdtest.Until(r, "the effect of "+line, func(context.Context) bool { return len(exited) > 0 || isDone(stdout.String()) })
	if len(exited) > 0 {
		<-exited
		r.ended(cmd, cmp.Or(err, errors.New("it has ended by itself")))
		return
	}
	_ = cmd.Process.Kill() // it may have ended since
	<-exited
}

// prepare runs a line with upstream's program, to set up a trial.
func (r *trial) prepare(line string) {
	cmd := r.command(upstream, line)
	if err := cmd.Run(); err != nil {
		r.Fatalf("%s: %v\n%s", line, err, cmd.Stderr)
	}
}
