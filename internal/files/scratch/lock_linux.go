package scratch

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// tryLock locks a file for this open file alone. It locks only the first byte, because package etcddisk takes the lock
// of a whole file for a sign of etcd. That still conflicts with a lock of the whole file.
func tryLock(f *os.File) error {
	first := unix.Flock_t{Type: unix.F_WRLCK, Len: 1}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &first)
	if errors.Is(err, unix.EINVAL) { // a kernel without these locks
		return tryFlock(f)
	}
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrLocked
	}
	return err
}

// unlock releases the lock of tryLock. Closing the file follows, so errors do not matter.
func unlock(f *os.File) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
	unlockFlock(f)
}
