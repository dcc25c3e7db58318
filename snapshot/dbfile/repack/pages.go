package repack

import (
	"io"
	"slices"
)

// writeSize is how many bytes of pages are collected before a write. Writes end at multiples of it, because
// the kernel can then cache the file in large blocks of memory, which is faster.
const writeSize = 64 << 10

// pageWriter numbers new pages, and writes them one after the other.
type pageWriter struct {
	out     io.Writer
	size    int    // of a page, in bytes
	count   uint64 // of all pages so far
	pending []byte
	err     error // the first one; nothing is written afterwards
}

// next returns the number and the memory of consecutive pages for a number of bytes. The caller
// fills them before its next call.
func (w *pageWriter) next(bytes int) (id uint64, pages []byte) {
	if beyond := int(w.count * uint64(w.size) % writeSize); len(w.pending) > beyond {
		w.write(len(w.pending) - beyond)
	}
	id, count, at := w.count, (bytes+w.size-1)/w.size, len(w.pending)
	w.count += uint64(count)
	w.pending = slices.Grow(w.pending, count*w.size)[:at+count*w.size]
	return id, w.pending[at:]
}

// flush writes the pending pages, and returns the first error of all writes.
func (w *pageWriter) flush() error {
	w.write(len(w.pending))
	return w.err
}

// write writes the first pending bytes.
func (w *pageWriter) write(bytes int) {
	if w.err == nil && bytes > 0 {
		_, w.err = w.out.Write(w.pending[:bytes])
	}
	w.pending = w.pending[:copy(w.pending, w.pending[bytes:])]
}
