// Package regular opens regular files only. It returns an error for a pipe, a device or
// a socket, while os.Open would block on a pipe.
package regular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// ErrNotRegular means that the path exists but is not a regular file.
var ErrNotRegular = errors.New("not a regular file")

// Open opens a regular file to read it. Links are followed.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ENXIO) { // a socket
		err = &fs.PathError{Op: "open", Path: path, Err: ErrNotRegular}
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{Op: "open", Path: path, Err: ErrNotRegular}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// ReadFile reads a regular file of at most limit bytes.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAtMost(f, limit)
}

// ReadAtMost reads an open file of any type, and returns an error if it has more than limit bytes.
func ReadAtMost(f *os.File, limit int64) ([]byte, error) {
	tooLarge := &fs.PathError{Op: "read", Path: f.Name(), Err: fmt.Errorf("the file is larger than %d bytes", limit)}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
		return nil, tooLarge
	}
	b, fits, err := ReadUpTo(f, limit)
	if err == nil && !fits {
		return nil, tooLarge
	}
	return b, err
}

// ReadUpTo reads r to its end, unless it has more than limit bytes. It then needs no more memory than the limit.
func ReadUpTo(r io.Reader, limit int64) (all []byte, fits bool, err error) {
	var parts [][]byte
	for left := limit; left >= 0; {
		size := min(left+1, 1<<20)
		part, err := io.ReadAll(io.LimitReader(r, size))
		parts, left = append(parts, part), left-size
		if err != nil || int64(len(part)) < size {
			return bytes.Join(parts, nil), true, err
		}
	}
	return nil, false, nil
}
