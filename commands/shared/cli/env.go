// Package cli is the process as data: streams, environment, clock, terminal and
// signals, the kinds of failure that decide the exit code, and the dialect that
// a command speaks. The package does not parse flags or print results.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Env is everything that a command can access of its process. Tests build their own.
type Env struct {
	In       io.Reader
	Out, Err io.Writer
	Live     bool // Err is a terminal
	Piped    bool // Out leads to another program, which may write to the same terminal
	OutTTY   bool // Out is a terminal, so binary data must not go there
	OneTTY   bool // Out and Err are the same terminal
	InTTY    bool // In is a terminal, so a person types what is read
	Width    int  // columns of the terminal behind Out, 0 when there is none
	ErrWidth int  // columns of the terminal behind Err, 0 when there is none
	Environ  []string
	Now      func() time.Time
	Machine  machine.Root
	Witness  *Witness // nil unless another command runs this one
	// TTY opens the user's terminal for a question, even if the standard streams are redirected. It fails
	// without a terminal, as under cron.
	TTY func() (Terminal, error)
	// Editor reads lines that a person types. It is nil if that is not possible.
	Editor func(prompt string) (Editor, error)
	// Notify is NotifyContext in a process. If it is nil, signals are not handled.
	Notify func(parent context.Context, signals ...os.Signal) (context.Context, context.CancelFunc)
	// GRPCLog sets where grpc's own log goes. That is global to the process and
	// may be set only before anything uses grpc, so only a process that runs one
	// command has it: main sets it to grpclog.SetLoggerV2, System does not.
	GRPCLog func(grpclog.LoggerV2)
	// GCPercent sets how much garbage may pile up, as debug.SetGCPercent does. It is
	// global to the process, too, and nil in tests.
	GCPercent func(percent int) int
	// LowerPriority is the function of the same name. It is also nil in tests.
	LowerPriority func()
	// CompletionTimeout replaces the short time for which a shell's prompt waits. Only tests set it, for a busy machine.
	CompletionTimeout time.Duration
	// HasTestTimeouts means that the timeouts in the variables stand for the defaults. Only tests set it, for a busy machine.
	HasTestTimeouts bool

	ending    context.Context // of EndOn
	isProcess bool            // it comes from System
}

// A Terminal can be asked.
type Terminal interface {
	io.ReadWriteCloser
	// ReadPassword shows prompt and reads a line without showing it.
	ReadPassword(prompt string) (string, error)
}

// System returns the Env of this process.
func System() *Env {
	env := &Env{
		In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
		Live:     term.IsTerminal(int(os.Stderr.Fd())) && os.Getenv("TERM") != "dumb",
		Piped:    isPipe(os.Stdout),
		OutTTY:   term.IsTerminal(int(os.Stdout.Fd())),
		OneTTY:   sameTerminal(os.Stdout, os.Stderr),
		InTTY:    term.IsTerminal(int(os.Stdin.Fd())),
		Width:    widthOf(os.Stdout),
		ErrWidth: widthOf(os.Stderr),
		Environ:  os.Environ(),
		Now:      time.Now,
		Machine:  cmp.Or(machine.Root(os.Getenv(machine.Variable)), machine.Local),
		TTY:      openTerminal,
		Notify:   NotifyContext,

		isProcess: true,
	}
	if env.InTTY && env.OutTTY && os.Getenv("TERM") != "dumb" {
		env.Editor = openEditor
	}
	return env
}

// Redraws reports whether progress may redraw a line on Err. The output of the next program
// in a pipe would begin in the middle of that line.
func (e *Env) Redraws() bool { return e.Live && !e.Piped }

func isPipe(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// sameTerminal reports whether two files are the same terminal.
func sameTerminal(a, b *os.File) bool {
	if !term.IsTerminal(int(a.Fd())) || !term.IsTerminal(int(b.Fd())) {
		return false
	}
	first, err := a.Stat()
	if err != nil {
		return false
	}
	second, err := b.Stat()
	return err == nil && os.SameFile(first, second)
}

// widthOf returns the columns of a terminal, or 0 if f is not a terminal.
func widthOf(f *os.File) int {
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// Getenv returns the value of a variable. An empty variable counts as unset.
func (e *Env) Getenv(name string) string {
	for _, v := range slices.Backward(e.Environ) {
		if k, v, ok := strings.Cut(v, "="); ok && k == name {
			return v
		}
	}
	return ""
}

// IsRoot reports whether the user administers the machine. For the machine of a test, that is the owner of its directory.
func (e *Env) IsRoot() bool {
	ids := owner.Of(e.Machine.Path("/"))
	return (e.Machine == machine.Local && os.Geteuid() == 0) || (ids != nil && ids.UID == os.Geteuid())
}

// Color reports whether text on Out may be coloured (https://no-color.org).
func (e *Env) Color() bool {
	return e.OutTTY && e.Getenv("NO_COLOR") == "" && e.Getenv("TERM") != "dumb"
}

// ErrNoTerminal means that the process has no terminal for a question.
var ErrNoTerminal = errors.New("no terminal available")

// AskPassword asks for a password on the user's terminal.
func (e *Env) AskPassword(prompt string) (string, error) {
	t, err := e.openTTY()
	if err != nil {
		return "", fmt.Errorf("ask for a password: %w", err)
	}
	defer t.Close()
	defer fmt.Fprintln(t)
	return Interruptible(e, func() (string, error) { return t.ReadPassword(prompt) })
}

// ReadSecretLine is ReadLine for a secret. If a person types it, it follows a prompt and is not shown.
func (e *Env) ReadSecretLine(prompt string) (string, error) {
	in, _ := e.In.(*os.File)
	if !isTerminal(in) {
		return e.ReadLine()
	}
	defer e.hide(in)() // also after a signal
	defer fmt.Fprintln(e.Err)
	return Interruptible(e, func() (string, error) { return readHidden(in, e.Err, prompt) })
}

// Ask asks a yes-or-no question on the user's terminal. Any answer except yes is no.
func (e *Env) Ask(question string) (bool, error) {
	t, err := e.openTTY()
	if err != nil {
		return false, err
	}
	defer t.Close()
	if _, err := fmt.Fprintf(t, "%s [y/N] ", question); err != nil {
		return false, err
	}
	answer, err := Interruptible(e, func() (string, error) { return readLine(t) })
	if err != nil {
		fmt.Fprintln(t) // Ctrl-C and Ctrl-D leave the cursor behind the question
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes", nil
}

func (e *Env) openTTY() (Terminal, error) {
	if e.TTY == nil {
		return nil, ErrNoTerminal
	}
	return e.TTY()
}

// readLine reads up to the next newline and not a byte more, because the next
// reader needs the rest.
func readLine(r io.Reader) (string, error) {
	var line []byte
	b := make([]byte, 1)
	r = LimitInput(r, maxLine)
	for {
		n, err := r.Read(b)
		if n == 1 {
			if b[0] == '\n' {
				return string(line), nil
			}
			line = append(line, b[0])
		}
		if err != nil {
			return string(line), err
		}
	}
}

// maxLine bounds a password or an answer on standard input, in bytes.
const maxLine = 64 << 10

// Export sets variables for libraries that read those of the process, such as that of AWS. It does nothing unless
// env is that of the process.
func Export(env *Env, variables map[string]string) error {
	if !env.isProcess {
		return nil
	}
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return nil
}
