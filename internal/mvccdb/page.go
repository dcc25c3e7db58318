package mvccdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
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
	at      int // offset in the page
	what    string
	warning bool // see Damage.Warning
}

func faultf(at int, format string, args ...any) *fault {
	return &fault{at: at, what: fmt.Sprintf(format, args...)}
}

func warningf(at int, format string, args ...any) *fault {
	return &fault{at: at, what: fmt.Sprintf(format, args...), warning: true}
}

// isFatal reports whether the page cannot be read. f may be nil.
func (f *fault) isFatal() bool { return f != nil && !f.warning }

// worst returns the first fatal fault, or else the first warning, or nil.
func worst(faults ...*fault) *fault {
	if i := slices.IndexFunc(faults, (*fault).isFatal); i >= 0 {
		return faults[i]
	}
	return cmp.Or(faults...)
}

// verify returns the worst fault of a page whose parent has these bounds, see checkKeys.
func (p *page) verify(pageSize int, lower, upper []byte) *fault {
	end, f := p.check(false)
	if f.isFatal() {
		return f
	}
	return worst(f, p.checkOverflow(end, pageSize), p.checkKeys(lower, upper))
}

// check returns the worst fault in the layout of a page, or nil. bbolt writes
// elements and their data without gaps, and fills the rest of the page with
// zeros, but it also reads a page with gaps. Unless the fault is fatal, end is the
// offset where the data ends, and elements can be used without further checks.
func (p *page) check(inline bool) (end int, f *fault) {
	if p.flags != flagLeaf && (p.flags != flagBranch || inline) {
		return 0, faultf(8, "page type %#x, want a branch or a leaf", p.flags)
	}
	end, f = p.checkElements()
	switch {
	case p.flags == flagBranch && p.count == 0:
		return end, faultf(10, "the branch page has no elements")
	case f != nil:
		return end, f
	case inline && end != len(p.data):
		return end, faultf(0, "an inline bucket has %d bytes, but its content has %d", len(p.data), end)
	case !inline && !allZero(p.data[end:]):
		return end, warningf(end, "data follows the last element of the page")
	}
	return end, nil
}

// checkOverflow returns a fault if another page has replaced an overflow page, and
// a warning if there are more of them than the content needs, which ends at end.
// If the content fills the page exactly, bbolt may add one more.
func (p *page) checkOverflow(end, pageSize int) *fault {
	for at := pageSize; at < end; at += pageSize {
		if id := p.id + uint64(at/pageSize); parseHeader(p.data[at:]).beginsTreePage(id) {
			return faultf(at, "its overflow page %d contains another page", id)
		}
	}
	need := (end+pageSize-1)/pageSize - 1
	if spare := int(p.overflow) - need; spare == 0 || (spare == 1 && end%pageSize == 0) {
		return nil
	}
	return warningf(12, "%d overflow pages, but the content needs %d", p.overflow, need)
}

// checkElements checks the headers of all elements, and returns the offset
// where their data ends.
func (p *page) checkElements() (end int, warning *fault) {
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
			if flags > flagBucket && warning == nil {
				warning = warningf(at, "element %d has unknown flags %#x", i, flags)
			}
		}
		begin := uint64(at) + pos
		switch {
		case begin < uint64(next) || begin > uint64(len(p.data)):
			return 0, faultf(at, "element %d points to byte %d of the page, but its data is at byte %d", i, begin, next)
		case begin+ksize+vsize > uint64(len(p.data)):
			return 0, faultf(at, "element %d of %d bytes extends past the end of its page", i, ksize+vsize)
		case ksize == 0:
			return 0, faultf(at, "element %d has an empty key", i)
		case begin > uint64(next) && warning == nil:
			warning = warningf(at, "a gap of %d bytes precedes the data of element %d", begin-uint64(next), i)
		}
		next = int(begin + ksize + vsize)
	}
	return next, warning
}

// element returns element i. check must have found no fatal fault in the page.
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
	return element{key: p.data[from:mid:mid], value: p.data[mid:to:to], bucket: order.Uint32(h)&flagBucket != 0, at: at}
}

// checkKeys returns a fault if the keys of a page are not in ascending order,
// or do not match its parent: the first key must be equal to lower, and all
// keys must be less than upper. A bound that is nil is not checked.
func (p *page) checkKeys(lower, upper []byte) (warning *fault) {
	if lower != nil && p.count == 0 { // bbolt removes an empty page from its parent
		f := faultf(10, "the page has no elements, but its parent page expects the key %s", show(lower))
		f.warning = upper != nil // without the last leaf, etcd would go back to an earlier revision
		return f
	}
	var last []byte
	for i := range int(p.count) {
		e := p.element(i)
		switch {
		case i == 0 && lower != nil && !bytes.Equal(e.key, lower):
			warning = firstKeyFault(e.at, e.key, lower)
			if warning.isFatal() {
				return warning
			}
		case i > 0 && bytes.Compare(last, e.key) >= 0:
			return faultf(e.at, "key %s of element %d is not greater than the previous key %s", show(e.key), i, show(last))
		}
		last = e.key
	}
	if upper != nil && p.count > 0 && bytes.Compare(last, upper) >= 0 {
		return faultf(p.element(int(p.count)-1).at, "the last key %s is not less than the first key of the next page, %s", show(last), show(upper))
	}
	return warning
}

// firstKeyFault returns the fault of a page whose first key is not that in its parent. bbolt still finds
// the keys if they are greater.
func firstKeyFault(at int, first, lower []byte) *fault {
	f := faultf(at, "the first key %s does not match the key %s in the parent page", show(first), show(lower))
	f.warning = bytes.Compare(first, lower) > 0
	return f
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
