package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// bareFdatasync calls fdatasync without notifying Go's scheduler. The scheduler would add about 10 µs
// to each call, and much more on a loaded machine. fio does not have this delay.
func bareFdatasync(f *os.File) error {
	fd := f.Fd()
	for {
		switch _, _, errno := unix.RawSyscall(unix.SYS_FDATASYNC, fd, 0, 0); errno {
		case 0:
			return nil
		case unix.EINTR:
		default:
			return errno
		}
	}
}
