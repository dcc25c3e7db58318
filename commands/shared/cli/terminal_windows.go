package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// terminal is the console of the process: its input and its output.
type terminal struct{ in, out *os.File }

func openTerminal() (Terminal, error) {
	in, err := os.OpenFile("CONIN$", os.O_RDWR, 0)
	if err != nil {
		return nil, ErrNoTerminal
	}
	out, err := os.OpenFile("CONOUT$", os.O_RDWR, 0)
	if err != nil {
		return nil, errors.Join(ErrNoTerminal, in.Close())
	}
	return terminal{in, out}, nil
}

func (t terminal) Read(p []byte) (int, error)  { return t.in.Read(p) }
func (t terminal) Write(p []byte) (int, error) { return t.out.Write(p) }
func (t terminal) Close() error                { return errors.Join(t.in.Close(), t.out.Close()) }

func (t terminal) inBackground() bool { return false }

func (t terminal) makeRaw() (restore func() error, err error) {
	out, mode := windows.Handle(t.out.Fd()), uint32(0)
	if err := windows.GetConsoleMode(out, &mode); err != nil {
		return nil, err
	}
	if err := windows.SetConsoleMode(out, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING); err != nil {
		return nil, err
	}
	before, err := term.MakeRaw(int(t.in.Fd()))
	return func() error {
		return errors.Join(term.Restore(int(t.in.Fd()), before), windows.SetConsoleMode(out, mode))
	}, err
}

// keepSettings returns a function that restores the present settings of a console.
func keepSettings(f *os.File) (restore func()) {
	before, err := term.GetState(int(f.Fd()))
	return func() {
		if err == nil {
			_ = term.Restore(int(f.Fd()), before)
		}
	}
}

// startRescue does nothing: Windows has no shell for it.
func (terminal) startRescue() (stop func()) { return func() {} }

// Size returns the size of the console, or 80 x 24 if it is unknown.
func (t terminal) Size() (columns, rows int) { return sizeOf(t.out) }

func (t terminal) ReadPassword(prompt string) (string, error) {
	password, err := readHidden(t.in, t.out, prompt)
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// readKeys is not supported: the console of Windows edits lines itself.
func readKeys(*os.File) (restore func() error, err error) { return nil, ErrNoTerminal }

// readHidden writes a prompt to out and reads a line from a console without showing it.
func readHidden(f *os.File, out io.Writer, prompt string) (string, error) {
	if _, err := io.WriteString(out, prompt); err != nil {
		return "", err
	}
	b, err := term.ReadPassword(int(f.Fd()))
	return string(b), err
}
