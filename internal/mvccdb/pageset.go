package mvccdb

import (
	"fmt"
	"iter"
	"sync/atomic"
)

// PageSet is a set of page numbers. The zero value can be given to a scan,
// which fills it. It must not be used while the scan runs.
type PageSet struct {
	words []uint64
}

func (s *PageSet) reset(pages uint64) {
	s.words = make([]uint64, (pages+63)/64)
}

// add adds a page, and reports whether it was not in the set. Several
// goroutines may call it at the same time.
func (s *PageSet) add(id uint64) bool {
	bit := uint64(1) << (id % 64)
	return atomic.OrUint64(&s.words[id/64], bit)&bit == 0
}

// Has reports whether the set contains a page.
func (s *PageSet) Has(id uint64) bool {
	return id/64 < uint64(len(s.words)) && s.words[id/64]&(1<<(id%64)) != 0
}

// Run is a range of Count consecutive pages. First is the number of the first
// one.
type Run struct {
	First, Count uint64
}

// maxRun is the maximum number of pages in a run, so it can be read at once.
const maxRun = 256

// Unreachable yields the pages of the file that are not in reached, in runs of
// about 1 MiB at most. In files of etcd, these are the free pages. Their old
// data remains until the page is used again, or until the database is
// defragmented.
func (db *DB) Unreachable(reached *PageSet) iter.Seq[Run] {
	pages := uint64(db.size) / uint64(db.meta.pageSize)
	return func(yield func(Run) bool) {
		var run Run
		for id := uint64(2); id < pages; id++ {
			free := !reached.Has(id)
			if free && run.Count > 0 && run.Count < maxRun {
				run.Count++
				continue
			}
			if run.Count > 0 && !yield(run) {
				return
			}
			run = Run{}
			if free {
				run = Run{First: id, Count: 1}
			}
		}
		if run.Count > 0 {
			yield(run)
		}
	}
}

// readPages returns the bytes of a run. It uses buf if it is large enough.
func (db *DB) readPages(run Run, buf []byte) ([]byte, error) {
	size := run.Count * uint64(db.meta.pageSize)
	if uint64(cap(buf)) < size {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if err := db.readAt(buf, int64(run.First)*int64(db.meta.pageSize)); err != nil {
		return nil, fmt.Errorf("read page %d: %w", run.First, err)
	}
	return buf, nil
}

// FileSize returns the size of the file in bytes, including the trailer and an
// incomplete last page.
func (db *DB) FileSize() int64 { return db.file }

// ReadBytes returns the bytes of the file from offset from up to, but not
// including, offset to. It uses buf if it is large enough. If the file ends
// earlier, the result is shorter.
func (db *DB) ReadBytes(from, to int64, buf []byte) ([]byte, error) {
	from, to = max(from, 0), min(to, db.file)
	size := max(to-from, 0)
	if int64(cap(buf)) < size {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if n, err := db.r.ReadAt(buf, from); n < len(buf) {
		return nil, fmt.Errorf("read byte %d: %w", from+int64(n), err)
	}
	return buf, nil
}
