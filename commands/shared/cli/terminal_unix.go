//go:build !windows

package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// terminal is the controlling terminal of the process.
type terminal struct {
	*os.File
	restore func() // the settings from before we asked for anything
}

func openTerminal() (Terminal, error) {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, ErrNoTerminal
	}
	return terminal{f, keepSettings(f)}, nil
}

// Close also ends a password prompt that is still open.
func (t terminal) Close() error {
	t.restore()
	return t.File.Close()
}

// keepSettings returns a function that restores the present settings of a terminal. If a password prompt is still open, it
// discards what was typed, because the shell would show and run it.
func keepSettings(f *os.File) (restore func()) {
	before, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return func() {
		withDescriptor(f, func(fd int) {
			now, nowErr := unix.IoctlGetTermios(fd, getTermios)
			switch {
			case err != nil || nowErr != nil || ownedByOtherJob(fd):
			case before.Lflag&^now.Lflag&unix.ECHO != 0:
				discardInputAndSet(fd, before)
			default:
				_ = unix.IoctlSetTermios(fd, setTermios, before)
			}
		})
	}
}

func (t terminal) Read(p []byte) (int, error) { return foregroundReader{t.File}.Read(p) }

func (t terminal) inBackground() bool { return inBackground(t.File) }

// inBackground reports whether another job owns the terminal f.
func inBackground(f *os.File) (background bool) {
	withDescriptor(f, func(fd int) { background = ownedByOtherJob(fd) })
	return background
}

func ownedByOtherJob(fd int) bool {
	group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	own := int64(unix.Getpgrp())
	return err == nil && int64(group) != own && int64(group) != own<<32 // on s390x, the kernel fills the upper half
}

// setInForeground changes the settings of a terminal, unless it is closed or another job owns it. The settings
// are then those of the shell, and the kernel would stop this process.
func setInForeground(f *os.File, settings *unix.Termios) {
	withDescriptor(f, func(fd int) {
		if !ownedByOtherJob(fd) {
			_ = unix.IoctlSetTermios(fd, setTermios, settings)
		}
	})
}

// awaitInput waits until a read from f would not block. It uses select, because poll fails for terminals on macOS.
func awaitInput(f *os.File) {
	const selectLimit = 1024 // FD_SETSIZE
	withDescriptor(f, func(fd int) {
		for err := error(unix.EINTR); errors.Is(err, unix.EINTR) && fd < selectLimit; {
			var readable unix.FdSet
			readable.Set(fd)
			_, err = unix.Select(fd+1, &readable, nil, nil, nil)
		}
	})
}

// withDescriptor calls use unless f is closed. Another goroutine may close f meanwhile.
func withDescriptor(f *os.File, use func(fd int)) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { use(int(fd)) })
	}
}

func (t terminal) makeRaw() (restore func() error, err error) {
	before, err := term.MakeRaw(int(t.Fd()))
	return func() error { return term.Restore(int(t.Fd()), before) }, err
}

// Size returns the size of the terminal, or 80 x 24 if it is unknown.
func (t terminal) Size() (columns, rows int) { return sizeOf(t.File) }

func (t terminal) ReadPassword(prompt string) (string, error) {
	password, err := readHidden(t.File, t.File, prompt)
	if err != nil && (!errors.Is(err, io.EOF) || password == "") {
		return "", fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// readKeys makes a terminal return each key at once and without showing it, until restore
// is called. Signals and the output stay as they are.
func readKeys(f *os.File) (restore func() error, err error) {
	fd := int(f.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, err
	}
	keys := *before
	keys.Lflag &^= unix.ECHO | unix.ICANON
	keys.Iflag &^= unix.ICRNL
	keys.Cc[unix.VMIN], keys.Cc[unix.VTIME] = 1, 0
	return func() error { return unix.IoctlSetTermios(fd, setTermios, before) }, unix.IoctlSetTermios(fd, setTermios, &keys)
}

// readHidden writes a prompt to out and reads a line from a terminal without showing it. It hides
// the input before the prompt appears, because somebody may type at once. Unlike
// term.ReadPassword it ends with io.EOF when the input does.
func readHidden(f *os.File, out io.Writer, prompt string) (string, error) {
	fd := int(f.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return "", err
	}
	hidden := *before
	hidden.Lflag &^= unix.ECHO
	hidden.Lflag |= unix.ICANON | unix.ISIG
	hidden.Iflag |= unix.ICRNL
	if err := unix.IoctlSetTermios(fd, setTermios, &hidden); err != nil {
		return "", err
	}
	defer setInForeground(f, before)
	defer setAgainAfterStop(f, func() {
		setInForeground(f, &hidden)
		_, _ = io.WriteString(out, "\r"+prompt) // the terminal has dropped what was typed
	})()
	if _, err := io.WriteString(out, prompt); err != nil {
		return "", err
	}
	return readLine(foregroundReader{f})
}
