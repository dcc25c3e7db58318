package cli

import (
	"io"
	"os"
	"strings"
	"sync/atomic"

	"golang.org/x/term"
)

// An Editor is standard input with line editing and a history. What is written to it
// appears above the line that the user is typing.
type Editor interface {
	io.ReadWriteCloser // Read returns whole lines
}

type editor struct {
	*term.Terminal
	restore   func() error
	rest      string      // of the last line
	prompting atomic.Bool // the cursor is behind a prompt
}

// xtermKeys translates the arrows, Home and End of tmux, screen and the Linux console, which package term does not know.
type xtermKeys struct{ io.Reader }

func (k xtermKeys) Read(p []byte) (int, error) {
	n, err := k.Reader.Read(p)
	return copy(p, strings.NewReplacer("\x1b[1~", "\x1b[H", "\x1b[4~", "\x1b[F", "\x1bO", "\x1b[").Replace(string(p[:n]))), err
}

// openEditor opens an editor on the terminal of the standard streams.
func openEditor(prompt string) (Editor, error) {
	background := func() bool { return inBackground(os.Stdin) }
	if background() {
		return nil, ErrNoTerminal
	}
	restore, err := readKeys(os.Stdin)
	if err != nil {
		return nil, err
	}
	streams := struct {
		io.Reader
		io.Writer
	}{xtermKeys{foregroundReader{os.Stdin}}, os.Stdout}
	t := term.NewTerminal(streams, prompt)
	if width, height, err := term.GetSize(int(os.Stdout.Fd())); err == nil {
		_ = t.SetSize(width, height)
	}
	done := setAgainAfterStop(os.Stdin, func() { _, _ = readKeys(os.Stdin) })
	return &editor{Terminal: t, restore: func() error {
		done()
		if background() { // the settings are those of the shell
			return nil
		}
		return restore()
	}}, nil
}

func (e *editor) Read(p []byte) (int, error) {
	if e.rest == "" {
		e.prompting.Store(true)
		line, err := e.ReadLine()
		if err != nil {
			return 0, err
		}
		e.prompting.Store(false)
		e.rest = line + "\n"
	}
	n := copy(p, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

// Close ends an unfinished line, and restores the terminal settings.
func (e *editor) Close() error {
	if e.prompting.Load() {
		_, _ = io.WriteString(os.Stdout, "\n")
	}
	return e.restore()
}
