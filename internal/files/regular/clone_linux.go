package regular

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
)

// Clone returns a copy of a file as it is now, if the filesystem can share blocks
// between files. The copy has no name, so it disappears when it is closed. Clone fails
// if the filesystem has no room for everything that another process may write to the
// file while the copy exists.
func Clone(f *os.File) (*os.File, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(f.Name())
	if free, err := freespace.Of(dir, freespace.Ordinary); err != nil || free < 2*info.Size() {
		return nil, errors.Join(err, fmt.Errorf("copy %s: not enough free space", f.Name()))
	}
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, &os.PathError{Op: "create", Path: dir, Err: err}
	}
	clone := os.NewFile(uintptr(fd), f.Name())
	conn, err := f.SyscallConn()
	if err == nil {
		ctlErr := conn.Control(func(from uintptr) { err = unix.IoctlFileClone(fd, int(from)) })
		err = errors.Join(err, ctlErr)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copy %s: %w", f.Name(), err), clone.Close())
	}
	return clone, nil
}
