package regular

import (
	"io"
	"io/fs"
	"strings"
)

// ReadEnd returns the last limit bytes of a regular file below root. The name may begin with a slash.
func ReadEnd(root fs.FS, name string, limit int64) ([]byte, error) {
	name = strings.TrimPrefix(name, "/")
	info, err := fs.Stat(root, name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // a pipe would block
		return nil, fs.ErrInvalid
	}
	file, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if at, ok := file.(io.ReaderAt); ok {
		return io.ReadAll(io.NewSectionReader(at, max(0, info.Size()-limit), limit))
	}
	return io.ReadAll(io.LimitReader(file, limit))
}
