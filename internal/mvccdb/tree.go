package mvccdb

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// maxDepth is the maximum height of a tree. Even the largest possible file has
// a much lower one.
const maxDepth = 64

// maxOverflow is the maximum size in bytes of the overflow pages of one page,
// so a damaged number cannot use all memory. etcd's requests are much smaller.
const maxOverflow = 1 << 30

// child is the reference to a page in its parent page.
type child struct {
	id           uint64
	lower, upper []byte // the first key of the page, and the first key after the page; nil if unknown
	from         int64  // offset of the element that points here
}

// root is the entry of a bucket in the root of the file.
type root struct {
	name   string
	page   uint64 // number of the root page, 0 for an inline bucket
	inline []byte // the only page of an inline bucket
	offset int64  // offset of the entry in the file
	inside int64  // offset of the inline page in the file
}

// reader reads the trees of a database, and adds the position to every fault.
type reader struct {
	db       *DB
	reached  *PageSet
	bucket   string
	loaded   []Run     // pages that are not in a Batch yet
	warnings []*Damage // that are not reported yet
}

// addLoaded adds a page to r.loaded. Consecutive pages form one run.
func (r *reader) addLoaded(p *page) {
	if last := len(r.loaded) - 1; last < 0 || r.loaded[last].First+r.loaded[last].Count != p.id {
		r.loaded = append(r.loaded, Run{First: p.id})
	}
	r.loaded[len(r.loaded)-1].Count += uint64(p.overflow) + 1
}

// damage returns a fault of a page with its position.
func (r *reader) damage(p *page, f *fault) *Damage {
	return &Damage{Page: p.id, Offset: p.offset + int64(f.at), Bucket: r.bucket, What: f.what}
}

// enter adds the page of c to the reached ones. It returns damage if the page
// does not exist or was reached before, so a cycle cannot cause an endless
// loop.
func (r *reader) enter(c child) error {
	var what string
	switch {
	case c.id < 2:
		what = fmt.Sprintf("points to meta page %d instead of a data page", c.id)
	case c.id >= r.db.meta.pages:
		what = fmt.Sprintf("points to page %d, past the last one in use, %d", c.id, r.db.meta.pages-1)
	case c.id >= r.db.present():
		what = fmt.Sprintf("points to page %d, past the end of the file", c.id)
	case !r.reached.add(c.id):
		what = fmt.Sprintf("points to page %d, which is already in use: a cycle, or a page with two parents", c.id)
	default:
		return nil
	}
	return c.locate(&Damage{Page: uint64(c.from) / uint64(r.db.meta.pageSize), Offset: c.from, Bucket: r.bucket, What: what})
}

// locate sets Damage.First if err is damage of the page of c.
func (c child) locate(err error) error {
	if d, ok := errors.AsType[*Damage](err); ok && d.Bucket == KeyBucket {
		d.First, _, _ = ParseRevision(c.lower)
	}
	return err
}

// load returns the page of c, for which enter was called. buf contains the
// bytes of the file from this page on. If the page is longer than buf, load
// reads it from the file.
func (r *reader) load(c child, buf []byte) (*page, error) {
	p, err := r.parse(c, buf)
	if err != nil {
		return nil, c.locate(err)
	}
	return p, nil
}

func (r *reader) parse(c child, buf []byte) (*page, error) {
	ps := int(r.db.meta.pageSize)
	p := &page{header: parseHeader(buf), offset: int64(c.id) * int64(ps)}
	switch {
	case p.id != c.id:
		f := faultf(0, "has the wrong page number %d", p.id)
		p.id = c.id
		return nil, r.damage(p, f)
	case p.flags != flagLeaf && p.flags != flagBranch:
		return nil, r.damage(p, faultf(8, "page type %#x, want a branch or a leaf", p.flags))
	case uint64(p.overflow) >= r.db.present()-c.id:
		return nil, r.damage(p, faultf(12, "%d overflow pages extend past the end of the file", p.overflow))
	case int64(p.overflow)*int64(ps) > maxOverflow:
		return nil, r.damage(p, faultf(12, "%d overflow pages, more than an etcd database can have", p.overflow))
	}
	size := (int(p.overflow) + 1) * ps
	if size <= len(buf) {
		p.data = buf[:size:size]
	} else {
		p.data = make([]byte, size)
		if err := r.db.readAt(p.data, p.offset); err != nil {
			return nil, r.readError(p.id, err)
		}
	}
	for i := uint64(1); i <= uint64(p.overflow); i++ {
		if !r.reached.add(p.id + i) {
			return nil, r.damage(p, faultf(12, "overflows into page %d, which is already in use", p.id+i))
		}
	}
	r.addLoaded(p)
	return p, r.verify(p, c)
}

// verify returns damage if the layout or the keys of a page are wrong. It adds a warning to r.warnings.
// A gap in the root of the file is damage, because etcd would replace a lost bucket by an empty one.
func (r *reader) verify(p *page, c child) error {
	f := p.verify(r.db.PageSize(), c.lower, c.upper)
	switch {
	case f == nil:
		return nil
	case f.warning && r.bucket != "":
		r.warn(p, f)
		return nil
	}
	return r.damage(p, f)
}

func (r *reader) warn(p *page, f *fault) {
	d := r.damage(p, f)
	d.Warning = true
	r.warnings = append(r.warnings, d)
}

// takeWarnings returns the warnings since the last call.
func (r *reader) takeWarnings() (all []*Damage) {
	all, r.warnings = r.warnings, nil
	return all
}

// read reads the page of c, for which enter was called.
func (r *reader) read(c child) (*page, error) {
	buf := make([]byte, r.db.meta.pageSize)
	if err := r.db.readAt(buf, int64(c.id)*int64(len(buf))); err != nil {
		return nil, r.readError(c.id, err)
	}
	return r.load(c, buf)
}

// readError adds the position to an error of reading a page.
func (r *reader) readError(id uint64, err error) error {
	if d, ok := errors.AsType[*Damage](err); ok {
		d.Bucket = r.bucket
		return d
	}
	return fmt.Errorf("read page %d: %w", id, err)
}

// children returns the references in p, the branch page of c.
func (r *reader) children(p *page, c child) []child {
	list := make([]child, p.count)
	for i := range list {
		e := p.element(i)
		list[i] = child{id: e.child, lower: e.key, from: p.offset + int64(e.at)}
		if i > 0 {
			list[i-1].upper = e.key
		}
	}
	if len(list) > 0 {
		list[len(list)-1].upper = c.upper
	}
	return list
}

// walk calls visit with every leaf page below c, in the order of their keys, or
// with the error of a page that cannot be read. If visit returns an error, walk
// ends.
func (r *reader) walk(c child, depth int, visit func(*page, error) error) error {
	p, err := r.enterPage(c, depth)
	if err != nil || p.flags == flagLeaf {
		return visit(p, err)
	}
	for _, below := range r.children(p, c) {
		if err := r.walk(below, depth+1, visit); err != nil {
			return err
		}
	}
	return nil
}

// enterPage calls enter, and reads the page of c.
func (r *reader) enterPage(c child, depth int) (*page, error) {
	if depth > maxDepth {
		return nil, &Damage{Page: c.id, Offset: c.from, Bucket: r.bucket, What: fmt.Sprintf("the tree is deeper than %d pages", maxDepth)}
	}
	if err := r.enter(c); err != nil {
		return nil, err
	}
	return r.read(c)
}

// roots returns the entries of all buckets, in the order of their names. It
// calls visit with each error. If visit returns an error, roots ends.
func (r *reader) roots(visit func(error) error) ([]root, error) {
	var list []root
	at := child{id: r.db.meta.root}
	err := r.walk(at, 0, func(p *page, err error) error {
		if err != nil {
			return visit(err)
		}
		for i := range int(p.count) {
			entry, err := r.root(p, p.element(i))
			if err != nil {
				if err := visit(err); err != nil {
					return err
				}
				continue
			}
			list = append(list, entry)
		}
		return nil
	})
	return list, err
}

// bucketHeaderSize is the size in bytes of the entry of a bucket: the number of
// its root page and a sequence number. The only page of an inline bucket
// follows.
const bucketHeaderSize = 16

// root decodes the entry of a bucket.
func (r *reader) root(p *page, e element) (root, error) {
	if !e.bucket {
		return root{}, r.damage(p, faultf(e.at, "the root contains key %s, which is not a bucket", show(e.key)))
	}
	if len(e.value) < bucketHeaderSize {
		return root{}, r.damage(p, faultf(e.at, "the entry of bucket %q has %d bytes", e.key, len(e.value)))
	}
	b := root{name: string(e.key), page: binary.NativeEndian.Uint64(e.value), offset: p.offset + int64(e.at)}
	inline := e.value[bucketHeaderSize:]
	switch {
	case b.page != 0 && len(inline) > 0:
		return root{}, r.damage(p, faultf(e.at, "bucket %q has both a root page and an inline page", e.key))
	case b.page == 0 && len(inline) < pageHeaderSize:
		return root{}, r.damage(p, faultf(e.at, "bucket %q has neither a root page nor an inline page", e.key))
	case binary.NativeEndian.Uint64(e.value[8:]) != 0:
		r.warn(p, warningf(e.at, "the entry of bucket %q has a sequence number, which etcd never sets", e.key))
	}
	data := binary.NativeEndian.Uint32(p.data[e.at+4:]) // offset of the key from the element's header
	b.inline, b.inside = inline, b.offset+int64(data)+int64(len(e.key))+bucketHeaderSize
	return b, nil
}

// inlinePage returns the page of an inline bucket.
func (r *reader) inlinePage(b root) (*page, error) {
	p := &page{header: parseHeader(b.inline), offset: b.inside, data: b.inline}
	at := &page{id: uint64(b.offset) / uint64(r.db.meta.pageSize), offset: b.offset}
	_, f := p.check(true)
	if f == nil {
		f = p.checkKeys(nil, nil)
	}
	if f != nil { // also a gap: a changed size in such a small page renames one of etcd's settings
		f.at = 0
		return nil, r.damage(at, f)
	}
	if p.id != 0 || p.overflow != 0 {
		r.warn(at, warningf(0, "the inline page has a page number"))
	}
	p.id = at.id
	return p, nil
}
