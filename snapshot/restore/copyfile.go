package restore

import (
	"fmt"
	"os"
)

// writeBehind is the number of bytes after which the kernel begins to write the
// page cache to the disk. The sync at the end then has less to write.
const writeBehind = 32 << 20

// copyFile is the database that a restore writes. It is written through the page
// cache, because etcd reads it from there when it starts. On most disks, direct
// writes make a restore no faster, and the start of etcd much slower.
type copyFile struct {
	*os.File
	cloned    bool  // the file shares the blocks of the source, so write writes nothing
	temporary bool  // all pages will be overwritten, so they need not reach the disk
	size      int64 // in bytes
}

func createCopy(path string) (*copyFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	return &copyFile{File: f}, nil
}

// clone lets the file share the blocks of src, if the filesystem supports it.
func (f *copyFile) clone(src *os.File) { f.cloned = cloneFile(f.File, src) == nil }

// write appends b.
func (f *copyFile) write(b []byte) error {
	at := f.size
	f.size += int64(len(b))
	if f.cloned {
		return nil
	}
	if _, err := f.WriteAt(b, at); err != nil {
		return err
	}
	if !f.temporary && at/writeBehind != f.size/writeBehind {
		startWriting(f.File, at/writeBehind*writeBehind, writeBehind)
	}
	return nil
}

// finish truncates the file to size bytes.
func (f *copyFile) finish(size int64) error {
	if err := f.Truncate(size); err != nil {
		return fmt.Errorf("truncate the copy: %w", err)
	}
	return nil
}

// overwriter writes to a file in any order. It divides the file into parts of writeBehind
// bytes, and lets the kernel write a part to the disk when it is probably complete: most of
// it was overwritten, and after that most of another part.
type overwriter struct {
	*os.File
	written  map[int64]int // bytes, by the offset of their part
	waiting  int64         // offset of the last part that was mostly overwritten, or -1
	complete chan int64    // offsets of parts; another goroutine waits for a busy disk
	done     chan struct{}
}

func openOverwriter(path string) (*overwriter, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	const ahead = 64 // parts that may wait for the disk
	w := &overwriter{File: f, written: make(map[int64]int), waiting: -1, complete: make(chan int64, ahead), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for part := range w.complete {
			startWriting(f, part, writeBehind)
		}
	}()
	return w, nil
}

func (w *overwriter) WriteAt(b []byte, at int64) (int, error) {
	part := at / writeBehind * writeBehind
	if w.written[part] += len(b); w.written[part] > writeBehind*3/4 {
		if w.waiting >= 0 {
			w.complete <- w.waiting
		}
		w.written[part], w.waiting = 0, part
	}
	return w.File.WriteAt(b, at)
}

// Close does not wait for the remaining parts: a later sync writes them.
func (w *overwriter) Close() error {
	close(w.complete)
	err := w.File.Close()
	<-w.done
	return err
}
