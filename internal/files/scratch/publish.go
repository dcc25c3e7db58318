package scratch

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
)

// Publish writes a file with mode 0600 in the folder, moves it durably to a path on the same file system, and returns
// its size. It never replaces a file.
func (f *Folder) Publish(ctx context.Context, path string, write func(io.Writer) error) (size int64, err error) {
	const unfinished = "unfinished"
	file, err := f.Dir().OpenFile(unfinished, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	if err := write(freespace.NewMeter(ctx, filepath.Dir(path)).Writer(file)); err != nil {
		return 0, errors.Join(err, file.Close())
	}
	size, err = file.Seek(0, io.SeekCurrent)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return 0, err
	}
	parent, err := dirfd.Open(filepath.Dir(path))
	if err != nil {
		return 0, err
	}
	defer parent.Close()
	if err := f.Dir().RenameNew(unfinished, parent, filepath.Base(path)); err != nil {
		return 0, err
	}
	return size, parent.Sync()
}
