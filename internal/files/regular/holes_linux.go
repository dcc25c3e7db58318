package regular

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// NextData returns the first offset, from a given one, that is not in a hole of a sparse file. It returns the given one if
// that is unknown. The position of the file stays as it is.
func NextData(f *os.File, from int64) int64 {
	position, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return from
	}
	defer func() { _, _ = f.Seek(position, io.SeekStart) }() // the same call has just worked
	next, err := f.Seek(from, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) { // only a hole follows
		next, err = f.Seek(0, io.SeekEnd)
	}
	if err != nil {
		return from
	}
	return max(from, next)
}
