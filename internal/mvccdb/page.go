package mvccdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
)

// elementSize is the size in bytes of the header of an element, in branch and
// leaf pages.
const elementSize = 16

// header is the header of a page.
type header struct {
	id       uint64
	flags    uint16
	count    uint16
	overflow uint32 // number of following pages that belong to this one
}

func parseHeader(b []byte) header {
	order := binary.NativeEndian
	return header{id: order.Uint64(b), flags: order.Uint16(b[8:]), count: order.Uint16(b[10:]), overflow: order.Uint32(b[12:])}
}

// page is a branch or leaf page, with its overflow pages.
type page struct {
	header
	offset int64  // position in the file
	data   []byte // the complete page, including its header
}

// element is an element of a page. Elements of branch pages have no value, and
// those of leaf pages have no child.
type element struct {
	key, value []byte
	child      uint64
	bucket     bool
	at         int // offset of the element's header in the page
}

// fault is a fault in a page.
type fault struct {
	at   int // offset in the page
	what string
}

func faultf(at int, format string, args ...any) *fault {
	return &fault{at: at, what: fmt.Sprintf(format, args...)}
}

// check returns the first fault in the layout of a page, or nil. bbolt writes
// elements and their data without gaps, and fills the rest of the page with
// zeros. The sizes therefore determine the complete layout, and any other
// layout is damage. If there is no fault, end is the offset where the data
// ends, and elements can be used without further checks.
func (p *page) check(inline bool) (end int, f *fault) {
	if p.flags != flagLeaf && (p.flags != flagBranch || inline) {
		return 0, faultf(8, "page type %#x, want a branch or a leaf", p.flags)
	}
	end, f = p.checkElements()
	switch {
	case f != nil:
		return end, f
	case inline && end != len(p.data):
		return end, faultf(0, "an inline bucket has %d bytes, but its content has %d", len(p.data), end)
	case !inline && !allZero(p.data[end:]):
		return end, faultf(end, "data follows the last element of the page")
	case p.flags == flagBranch && p.count == 0:
		return end, faultf(10, "the branch page has no elements")
	}
	return end, nil
}

// checkOverflow returns a fault if the number of overflow pages does not fit
// the content of a page, which ends at end. If the content fills the page
// exactly, bbolt may add one more.
func (p *page) checkOverflow(end, pageSize int) *fault {
	need := (end+pageSize-1)/pageSize - 1
	if spare := int(p.overflow) - need; spare == 0 || (spare == 1 && end%pageSize == 0) {
		return nil
	}
	return faultf(12, "%d overflow pages, but the content needs %d", p.overflow, need)
}

// checkElements checks the headers of all elements, and returns the offset
// where their data ends.
func (p *page) checkElements() (end int, _ *fault) {
	order := binary.NativeEndian
	next := pageHeaderSize + int(p.count)*elementSize
	if next > len(p.data) {
		return 0, faultf(10, "%d elements do not fit into a page of %d bytes", p.count, len(p.data))
	}
	leaf := p.flags == flagLeaf
	for i := range int(p.count) {
		at := pageHeaderSize + i*elementSize
		h := p.data[at : at+elementSize]
		pos, ksize, vsize := uint64(order.Uint32(h)), uint64(order.Uint32(h[4:])), uint64(0)
		if leaf {
			flags := uint64(order.Uint32(h))
			pos, ksize, vsize = uint64(order.Uint32(h[4:])), uint64(order.Uint32(h[8:])), uint64(order.Uint32(h[12:]))
			if flags > 1 {
				return 0, faultf(at, "element %d has unknown flags %#x", i, flags)
			}
		}
		if pos != uint64(next-at) {
			return 0, faultf(at, "element %d points to byte %d of the page, but its data is at byte %d", i, uint64(at)+pos, next)
		}
		if size := ksize + vsize; size > uint64(len(p.data)-next) {
			return 0, faultf(at, "element %d of %d bytes extends past the end of its page", i, size)
		}
		if ksize == 0 {
			return 0, faultf(at, "element %d has an empty key", i)
		}
		next += int(ksize + vsize)
	}
	return next, nil
}

// element returns element i. check must have found no fault in the page.
func (p *page) element(i int) element {
	order := binary.NativeEndian
	at := pageHeaderSize + i*elementSize
	h := p.data[at : at+elementSize]
	if p.flags == flagBranch {
		from := at + int(order.Uint32(h))
		to := from + int(order.Uint32(h[4:]))
		return element{key: p.data[from:to:to], child: order.Uint64(h[8:]), at: at}
	}
	from := at + int(order.Uint32(h[4:]))
	mid := from + int(order.Uint32(h[8:]))
	to := mid + int(order.Uint32(h[12:]))
	return element{key: p.data[from:mid:mid], value: p.data[mid:to:to], bucket: order.Uint32(h) != 0, at: at}
}

// checkKeys returns a fault if the keys of a page are not in ascending order,
// or do not match its parent: the first key must be equal to lower, and all
// keys must be less than upper. A bound that is nil is not checked.
func (p *page) checkKeys(lower, upper []byte) *fault {
	if lower != nil && p.count == 0 { // bbolt removes an empty page from its parent
		return faultf(10, "the page has no elements, but its parent page expects the key %s", show(lower))
	}
	var last []byte
	for i := range int(p.count) {
		e := p.element(i)
		switch {
		case i == 0 && lower != nil && !bytes.Equal(e.key, lower):
			return faultf(e.at, "the first key %s does not match the key %s in the parent page", show(e.key), show(lower))
		case i > 0 && bytes.Compare(last, e.key) >= 0:
			return faultf(e.at, "key %s of element %d is not greater than the previous key %s", show(e.key), i, show(last))
		}
		last = e.key
	}
	if upper != nil && p.count > 0 && bytes.Compare(last, upper) >= 0 {
		return faultf(p.element(int(p.count)-1).at, "the last key %s is not less than the first key of the next page, %s", show(last), show(upper))
	}
	return nil
}

// show formats a key for an error. It uses hexadecimal digits, because keys of
// the key bucket are binary, and damaged keys can contain any byte.
func show(key []byte) string {
	const enough = 24
	if len(key) > enough {
		return fmt.Sprintf("%x... (%d bytes)", key[:enough], len(key))
	}
	return fmt.Sprintf("%x", key)
}

// allZero reports whether all bytes of b are 0.
func allZero(b []byte) bool {
	var zeroes [1024]byte
	for len(b) > len(zeroes) {
		if !bytes.Equal(b[:len(zeroes)], zeroes[:]) {
			return false
		}
		b = b[len(zeroes):]
	}
	return bytes.Equal(b, zeroes[:len(b)])
}

// Salvage yields the elements that can still be read in b, the content of a
// free page. bbolt does not clear free pages. If b is not a leaf page, Salvage
// yields nothing.
func Salvage(b []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if len(b) < pageHeaderSize {
			return
		}
		h := parseHeader(b)
		if h.flags != flagLeaf {
			return
		}
		order := binary.NativeEndian
		for i := range int(h.count) {
			at := pageHeaderSize + i*elementSize
			if at+elementSize > len(b) {
				return
			}
			e := b[at : at+elementSize]
			from := uint64(at) + uint64(order.Uint32(e[4:]))
			mid := from + uint64(order.Uint32(e[8:]))
			to := mid + uint64(order.Uint32(e[12:]))
			if mid > uint64(len(b)) || mid == from {
				continue
			}
			if !yield(b[from:mid:mid], b[mid:min(to, uint64(len(b)))]) {
				return
			}
		}
	}
}
