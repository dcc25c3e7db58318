package secrets

import (
	"errors"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// OSFile is a File on disk.
type OSFile struct{ *os.File }

// Size implements File.
func (f OSFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Clone implements cloner.
func (f OSFile) Clone() (File, io.Closer, error) {
	clone, err := regular.Clone(f.File)
	if err != nil {
		return nil, nil, err
	}
	return OSFile{clone}, clone, nil
}

// openRegular opens a regular file and returns its size.
func openRegular(path string) (f *os.File, size int64, err error) {
	f, err = regular.Open(path)
	if err != nil {
		return nil, 0, err
	}
	size, err = OSFile{f}.Size()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}
