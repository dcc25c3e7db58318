package cli

import "golang.org/x/sys/unix"

const (
	getTermios = unix.TCGETS
	setTermios = unix.TCSETS
)

// discardInputAndSet changes the settings of a terminal, and drops what was typed. TCSETSF would miss the keys that the
// kernel has received, but has not passed to the terminal yet.
func discardInputAndSet(fd int, settings *unix.Termios) {
	_ = unix.IoctlSetInt(fd, unix.TCFLSH, unix.TCIFLUSH)
	_ = unix.IoctlSetTermios(fd, unix.TCSETSF, settings)
}
