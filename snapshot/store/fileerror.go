package store

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// explainFile adds the failed operation to an error of the file system, and a
// hint if there is a next step.
func explainFile(what string, err error) error {
	if err == nil {
		return nil
	}
	cause := err
	if path, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, path.Err) {
		cause = path.Err // the path is in what already
	}
	switch {
	case errors.Is(err, dirfd.ErrLink):
		return hint.With(fmt.Errorf("%s: %w", what, err),
			"etcdkit reads through symbolic links but never writes through them: replace the link with its target, or use the target directory as the repository")
	case errors.Is(err, fs.ErrNotExist) && !strings.HasPrefix(what, "write "):
		return fmt.Errorf("%s: %w", what, ErrNotExist)
	case errors.Is(err, fs.ErrPermission):
		return hint.With(fmt.Errorf("%s: %w", what, ErrDenied), "check the owner and mode of the directory, or run as its owner")
	case errors.Is(err, syscall.ENOSPC):
		return hint.With(fmt.Errorf("%s: %w", what, cause), "free space on that disk, or save to another disk")
	case errors.Is(err, syscall.EROFS):
		return hint.With(fmt.Errorf("%s: %w", what, cause),
			"the disk is mounted read-only, or a systemd service may not write there: choose another directory, or add ReadWritePaths= to the service")
	case errors.Is(err, syscall.ENOTDIR):
		return hint.With(fmt.Errorf("%s: %w", what, cause), "part of that path is a file, not a directory: check the path")
	}
	return fmt.Errorf("%s: %w", what, cause)
}

// IsTransientRead reports whether reading a file again may succeed. Requests to a
// bucket have been retried already.
func IsTransientRead(err error) bool {
	for _, passing := range []error{syscall.EIO, syscall.ESTALE, syscall.EAGAIN, syscall.EINTR, syscall.ETIMEDOUT} {
		if errors.Is(err, passing) {
			return true
		}
	}
	return false
}
