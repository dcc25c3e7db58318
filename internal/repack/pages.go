package repack

import (
	"io"
	"math/bits"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// writeSize is how many bytes of consecutive pages are collected before a write.
const writeSize = 256 << 10

// pageWriter finds a place for new pages, and writes consecutive ones together.
type pageWriter struct {
	out  io.WriterAt
	size int // of a page, in bytes
	free freePages
	end  uint64 // the page after the highest one that is in use
	used uint64 // number of new pages

	first   uint64 // page at which pending begins
	pending []byte
	err     error // the first one; nothing is written afterwards
}

func newPageWriter(out io.WriterAt, size int, pages uint64) *pageWriter {
	return &pageWriter{out: out, size: size, free: freePages{words: make([]uint64, pages/64+1), end: pages}}
}

// next returns the number and the memory of consecutive pages for so many bytes. The caller
// fills them before its next call.
func (w *pageWriter) next(bytes int) (id uint64, pages []byte) {
	count := (bytes + w.size - 1) / w.size
	id = w.free.allocate(uint64(count))
	w.used += uint64(count)
	w.end = max(w.end, id+uint64(count))
	if id != w.first+uint64(len(w.pending)/w.size) || len(w.pending) >= writeSize {
		w.err, w.first = w.flush(), id
	}
	at := len(w.pending)
	w.pending = slices.Grow(w.pending, count*w.size)[:at+count*w.size]
	return id, w.pending[at:]
}

// flush writes the pending pages, and returns the first error of all writes.
func (w *pageWriter) flush() error {
	if w.err == nil && len(w.pending) > 0 {
		_, w.err = w.out.WriteAt(w.pending, int64(w.first)*int64(w.size))
	}
	w.pending = w.pending[:0]
	return w.err
}

// searches limits how often all pages are searched for free runs: so many times whenever the file
// would grow, and then only after this fraction of the file was released. Between two searches, a
// file can grow although it has free pages.
const searches = 256

// freePages contains the pages that may be overwritten.
type freePages struct {
	words    []uint64 // one bit for each page of the old file
	released uint64   // number of pages since the last search
	searched int      // number of searches so far
	// runs is the result of the last search, by the number of bits in the length of a run. The
	// last run of each list is used first.
	runs [65][]mvccdb.Run
	end  uint64 // all pages from here on are free
}

func (f *freePages) release(r mvccdb.Run) {
	for id := r.First; id < r.First+r.Count; id++ {
		f.words[id/64] |= 1 << (id % 64)
	}
	f.released += r.Count
}

// allocate returns the first of count consecutive pages. It prefers short runs, so the long ones
// remain for large values.
func (f *freePages) allocate(count uint64) uint64 {
	for class := bits.Len64(count); class < len(f.runs); class++ {
		last := len(f.runs[class]) - 1
		if last < 0 || f.runs[class][last].Count < count {
			continue
		}
		r := f.runs[class][last]
		f.runs[class] = f.runs[class][:last]
		f.addRun(mvccdb.Run{First: r.First + count, Count: r.Count - count})
		for id := r.First; id < r.First+count; id++ {
			f.words[id/64] &^= 1 << (id % 64)
		}
		return r.First
	}
	if f.released > 0 && f.searched < searches || f.released > uint64(len(f.words))*64/searches {
		f.search()
		return f.allocate(count)
	}
	f.end += count
	return f.end - count
}

func (f *freePages) addRun(r mvccdb.Run) {
	if class := bits.Len64(r.Count); class > 0 {
		f.runs[class] = append(f.runs[class], r)
	}
}

// search finds all runs of free pages. It begins at the end, so low pages are used first.
func (f *freePages) search() {
	f.released, f.searched = 0, f.searched+1
	for class := range f.runs {
		f.runs[class] = f.runs[class][:0]
	}
	var r mvccdb.Run
	for i, word := range slices.Backward(f.words) {
		for word != 0 {
			bit := bits.Len64(word) - 1
			word &^= 1 << bit
			id := uint64(64*i + bit)
			if id+1 != r.First {
				f.addRun(r)
				r.Count = 0
			}
			r.First, r.Count = id, r.Count+1
		}
	}
	f.addRun(r)
}
