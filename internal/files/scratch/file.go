package scratch

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
)

// File is a temporary file with mode 0600. If the system supports it, the file has no
// name, so a killed process leaves nothing behind. Its writes keep the reserve of package freespace.
type File struct {
	*os.File
	dir  *dirfd.Dir // nil where the name is gone
	name string

	meter *freespace.Meter
}

// NewFile creates a file in a folder; "" means the system's folder for temporary
// files.
func NewFile(ctx context.Context, folder, prefix string) (*File, error) {
	if folder == "" {
		folder = os.TempDir()
	}
	dir, err := dirfd.Open(folder)
	if err != nil {
		return nil, err
	}
	name := prefix + random()
	file, err := dir.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	f := &File{File: file, dir: dir, name: name, meter: freespace.NewMeter(ctx, folder)}
	if dir.Unlink(name) == nil {
		f.dir = nil
		_ = dir.Close()
	}
	return f, nil
}

// Write implements io.Writer.
func (f *File) Write(p []byte) (int, error) { return f.meter.Writer(f.File).Write(p) }

// WriteAt implements io.WriterAt. All its bytes count as new ones.
func (f *File) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.meter.Add(len(p)); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, offset)
}

// ReadFrom implements io.ReaderFrom, so that io.Copy does not bypass Write.
func (f *File) ReadFrom(r io.Reader) (int64, error) { return io.Copy(f.meter.Writer(f.File), r) }

// Close closes and deletes the file.
func (f *File) Close() error {
	err := f.File.Close()
	if f.dir != nil {
		err = errors.Join(err, f.dir.Unlink(f.name), f.dir.Close())
		f.dir = nil
	}
	return err
}
