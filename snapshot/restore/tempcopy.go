package restore

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Sizes of the files of a temporary copy, in bytes.
const (
	tempFileSize = 32 << 20
	oneFile      = math.MaxInt64
)

// maxTempFiles limits the open files of a copy whose size is known.
const maxTempFiles = 128

// tempCopy is the copy of a snapshot from which a revision is restored. It is never synced, and each of its files is deleted as
// soon as its pages were read. With enough memory, it therefore never reaches the disk. One file would not do: before they free
// a part of a file, many filesystems write it to the disk.
//
// After the last Write, its methods are safe for concurrent use.
type tempCopy struct {
	path     string // without the number of a file
	fileSize int64  // of each file but the last, in bytes
	size     int64  // of all files

	mu       sync.RWMutex
	files    []*tempFile
	deleting errgroup.Group
}

type tempFile struct {
	file   *os.File // nil after it was deleted
	needed int64    // bytes that will still be read
}

// newTempCopy returns an empty copy for a snapshot of this size in bytes, or 0 if that is unknown.
func newTempCopy(path string, size int64) *tempCopy {
	return &tempCopy{path: path, fileSize: tempFileSize * (1 + max(0, size)/(tempFileSize*maxTempFiles))}
}

// addFile creates the next file.
func (t *tempCopy) addFile() error {
	f, err := createFile(fmt.Sprintf("%s.%d", t.path, len(t.files)))
	if err == nil {
		t.files = append(t.files, &tempFile{file: f})
	}
	return err
}

// adopt makes an existing file the complete copy.
func (t *tempCopy) adopt(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	t.files, t.fileSize = []*tempFile{{file: f}}, oneFile
	t.size, err = f.Seek(0, io.SeekEnd)
	return err
}

// locate returns the number of the file with an offset, the offset in this file, and how many of size bytes fit there.
func (t *tempCopy) locate(offset, size int64) (file int, at, fit int64) {
	at = offset % t.fileSize
	return int(offset / t.fileSize), at, min(size, t.fileSize-at)
}

// Write appends b.
func (t *tempCopy) Write(b []byte) (n int, err error) {
	for n < len(b) {
		i, at, fit := t.locate(t.size, int64(len(b)-n))
		if i == len(t.files) {
			err = t.addFile()
		}
		if err == nil {
			_, err = t.files[i].file.WriteAt(b[n:][:fit], at)
		}
		if err != nil {
			return n, err
		}
		n, t.size = n+int(fit), t.size+fit
	}
	return n, nil
}

// ReadAt returns zeros for a deleted file, because a scan also reads unused pages between those that it needs.
func (t *tempCopy) ReadAt(b []byte, offset int64) (n int, err error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for n < len(b) {
		if offset < 0 || offset >= t.size {
			return n, io.EOF
		}
		i, at, fit := t.locate(offset, min(int64(len(b)-n), t.size-offset))
		if f := t.files[i].file; f == nil {
			clear(b[n:][:fit])
		} else if _, err := f.ReadAt(b[n:][:fit], at); err != nil {
			return n, err
		}
		n, offset = n+int(fit), offset+fit
	}
	return n, nil
}

// need adds pages to those that will be read.
func (t *tempCopy) need(pages []mvccdb.Run, pageSize int) {
	t.eachPart(pages, pageSize, func(f *tempFile, _, size int64) { f.needed += size })
}

// beginRelease deletes the files that are not needed. It returns a function for pages that were read for the last time. If the disk is
// cramped, that function frees even single pages, which is slow on many filesystems.
func (t *tempCopy) beginRelease(pageSize int, cramped bool) (release func([]mvccdb.Run)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.files {
		if f.needed == 0 {
			t.remove(f)
		} else if cramped { // else each freed page could wait for a write of its own
			regular.StartWriting(f.file, 0, 0)
		}
	}
	if cramped {
		_ = t.deleting.Wait() // Close returns the error
	}
	return func(pages []mvccdb.Run) {
		t.eachPart(pages, pageSize, func(f *tempFile, at, size int64) {
			if cramped {
				releaseBlocks(f.file, at, size)
			}
			f.needed -= size
			if f.needed == 0 {
				t.remove(f)
			}
		})
	}
}

// eachPart calls fn with each range of bytes that the pages have in a file. It does nothing if no copy was made.
func (t *tempCopy) eachPart(pages []mvccdb.Run, pageSize int, fn func(f *tempFile, at, size int64)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, run := range pages {
		for offset, end := int64(run.First)*int64(pageSize), min(t.size, int64(run.First+run.Count)*int64(pageSize)); offset < end; {
			i, at, fit := t.locate(offset, end-offset)
			fn(t.files[i], at, fit)
			offset += fit
		}
	}
}

// remove deletes a file in the background, because that is slow once it is on the disk.
func (t *tempCopy) remove(f *tempFile) {
	if file := f.file; file != nil {
		f.file = nil
		t.deleting.Go(func() error { return errors.Join(file.Close(), os.Remove(file.Name())) })
	}
}

// Close deletes the remaining files.
func (t *tempCopy) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.files {
		t.remove(f)
	}
	return t.deleting.Wait()
}
