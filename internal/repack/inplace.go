package repack

import (
	"context"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Files describes an old database that is overwritten while it is read.
type Files struct {
	Old   *os.File
	InUse *mvccdb.PageSet // its pages that a scan of all buckets has reached; they are removed from the set
	// Spare is an empty file. It takes the pages that are overwritten before they are read. These are few, unless
	// the order of the pages differs from that of their revisions.
	Spare *os.File
	// Release, if set, is called with parts of both files that will not be read again.
	Release func(f *os.File, offset, size int64)
}

// Overwrite begins to write a new database to out, which overwrites files.Old from its beginning. out may delay its
// writes. keep is called once for each record of the key bucket, in order, and reports whether the record stays.
//
// Afterwards, files.Spare may be deleted. Damaged pages cause an error, except for one of the meta pages. The old database is
// lost even after an error.
func Overwrite(ctx context.Context, files Files, out io.Writer, keep func() bool) (*Database, error) {
	info, err := files.Old.Stat()
	if err != nil {
		return nil, err
	}
	f := &overwritten{Files: files, out: out}
	old, err := mvccdb.Open(f, info.Size())
	if err != nil {
		return nil, err
	}
	f.pageSize = int64(old.PageSize())
	d, err := copyBuckets(ctx, old, f, keep, f.release)
	d.pages.out = out
	return d, err
}

// overwritten reads the old database and writes the new one. Only ReadAt may be called by several goroutines.
type overwritten struct {
	Files
	out      io.Writer
	pageSize int64
	buf      []byte

	mu   sync.RWMutex
	edge int64 // old pages before this offset are in Spare, at their old offset
}

// ReadAt reads the old database. The content of free and released pages is undefined.
func (f *overwritten) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	saved := min(max(f.edge-offset, 0), int64(len(b)))
	if n, err := f.Spare.ReadAt(b[:saved], offset); err != nil && err != io.EOF { // it ends with the last saved page
		return n, err
	}
	n, err := f.Old.ReadAt(b[saved:], offset+saved)
	return int(saved) + n, err
}

// Write saves the old pages that are still needed, and then overwrites them with whole new pages.
func (f *overwritten) Write(pages []byte) (int, error) {
	end := f.edge + int64(len(pages))
	for at := f.edge; at < end; at += f.pageSize {
		from := at
		for at < end && f.InUse.Has(uint64(at/f.pageSize)) {
			at += f.pageSize
		}
		if err := f.save(from, int(at-from)); err != nil {
			return 0, err
		}
	}
	f.mu.Lock()
	f.edge = end
	f.mu.Unlock()
	return f.out.Write(pages)
}

func (f *overwritten) save(offset int64, size int) error {
	f.buf = slices.Grow(f.buf[:0], size)[:size]
	if _, err := f.Old.ReadAt(f.buf, offset); err != nil {
		return err
	}
	_, err := f.Spare.WriteAt(f.buf, offset)
	return err
}

// release marks old pages that will not be read again.
func (f *overwritten) release(r mvccdb.Run) {
	f.InUse.Remove(r)
	if f.Release == nil {
		return
	}
	from, to := int64(r.First)*f.pageSize, int64(r.First+r.Count)*f.pageSize
	edge := min(max(f.edge, from), to)
	if from < edge {
		f.Release(f.Spare, from, edge-from)
	}
	if edge < to {
		f.Release(f.Old, edge, to-edge)
	}
}
