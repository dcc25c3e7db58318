//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package cli

import "golang.org/x/sys/unix"

const (
	getTermios = unix.TIOCGETA
	setTermios = unix.TIOCSETA
)

// discardInputAndSet changes the settings of a terminal, and drops what was typed.
func discardInputAndSet(fd int, settings *unix.Termios) {
	_ = unix.IoctlSetTermios(fd, unix.TIOCSETAF, settings)
}
