package restore

import (
	"os"

	"golang.org/x/sys/unix"
)

// reserveBlocks allocates disk space for a part of f, if the filesystem supports it. Writes
// then do not wait while the kernel allocates the blocks of earlier parts. Truncating f frees what is left.
func reserveBlocks(f *os.File, offset, size int64) {
	_ = onFD(f, func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, offset, size) })
}

// releaseBlocks frees the disk space of a part of f, if the filesystem supports it.
func releaseBlocks(f *os.File, offset, size int64) {
	_ = onFD(f, func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, size)
	})
}

// cloneFile lets dst share the blocks of src.
func cloneFile(dst, src *os.File) error {
	return onFD(src, func(from int) error {
		return onFD(dst, func(to int) error { return unix.IoctlFileClone(to, from) })
	})
}

// onFD calls fn with the descriptor of f. Unlike f.Fd, it leaves the descriptor
// in its mode.
func onFD(f *os.File, fn func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	if ctlErr := conn.Control(func(fd uintptr) { err = fn(int(fd)) }); ctlErr != nil {
		return ctlErr
	}
	return err
}
