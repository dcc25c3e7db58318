package mvccdb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// DamagedFile is a database file that may have any damage, also in both meta pages.
type DamagedFile struct {
	// Damage lists the faults of the meta pages and of the size of the file.
	Damage []*Damage
	// Trees are the states that the valid meta pages name, the newest first. A transaction may have
	// reused pages of the older one. They ignore a stored list of free pages, and a missing end of the file.
	Trees []*DB

	pages DB // the file without a tree
}

// OpenDamagedFile opens a file of size bytes. It returns ErrNotDatabase for a compressed file and the like.
func OpenDamagedFile(r io.ReaderAt, size int64) (*DamagedFile, error) {
	w := &DamagedFile{pages: DB{r: r, size: size, file: size}}
	db, err := Open(r, size)
	d, damaged := errors.AsType[*Damage](err)
	switch {
	case size == 0:
		w.Damage, w.pages.meta.pageSize = []*Damage{{Page: NoPage, What: "the file is empty"}}, usualPageSize
		return w, nil
	case damaged:
		w.Damage = []*Damage{d}
		return w, w.guessPageSize()
	case err != nil:
		return nil, err
	}
	w.Damage, w.pages.size, w.pages.meta.pageSize = db.damage, db.size, db.meta.pageSize
	w.Trees = []*DB{w.tree(db.meta)}
	spare, err := db.readMetaPage(0, db.ClearSpareMeta().Offset)
	if err == nil && spare.wrong == "" && spare.meta.pageSize == db.meta.pageSize && spare.meta.root != db.meta.root {
		w.Trees = append(w.Trees, w.tree(spare.meta))
	}
	return w, err
}

const usualPageSize = 4096

// guessPageSize selects the size with which most of the first pages contain their own number.
func (w *DamagedFile) guessPageSize() error {
	const samples = 4096
	w.pages.meta.pageSize = usualPageSize
	most, head := 0, make([]byte, pageHeaderSize)
	for size := int64(usualPageSize); size <= 64<<10; size *= 2 {
		found, pages := 0, w.pages.size/size
		for id := int64(2); id < pages; id += 1 + pages/samples {
			if err := w.pages.readAt(head, id*size); err != nil {
				return err
			}
			if parseHeader(head).beginsTreePage(uint64(id)) {
				found++
			}
		}
		if found > most {
			most, w.pages.meta.pageSize = found, uint32(size)
		}
	}
	return nil
}

// beginsTreePage reports whether h can be the header of a leaf or a branch with this number.
func (h header) beginsTreePage(id uint64) bool {
	return h.id == id && (h.flags == flagLeaf || h.flags == flagBranch)
}

// PageSize returns the size of a page in bytes.
func (w *DamagedFile) PageSize() int { return w.pages.PageSize() }

func (w *DamagedFile) pageCount() uint64 { return uint64(w.pages.size) / uint64(w.pages.meta.pageSize) }

func (w *DamagedFile) tree(m meta) *DB {
	db := w.pages
	db.meta = meta{pageSize: db.meta.pageSize, root: m.root, txid: m.txid, freelist: noFreelist, pages: max(1, min(m.pages, w.pageCount()))}
	return &db
}

// Root returns the number of the page that lists the buckets.
func (db *DB) Root() uint64 { return db.meta.root }

// eachPage calls visit with every page that has the header of a leaf or a branch, except those to skip. The data of
// a page ends early if the file does, or if another page has overwritten its end. It is valid during the call.
func (w *DamagedFile) eachPage(ctx context.Context, skip *PageSet, visit func(*page)) (err error) {
	size := uint64(w.pages.meta.pageSize)
	var buf []byte
	var data uint64 // the offset behind the last hole of a sparse file
	var open *page  // a page whose overflow pages follow
	for run := range w.pages.Unreachable(skip) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if file, ok := w.pages.r.(*os.File); ok && open == nil && data <= run.First*size {
			data = uint64(regular.NextData(file, int64(run.First*size)))
		}
		if open == nil && (run.First+run.Count)*size <= data { // no page begins in a hole
			continue
		}
		buf, err = w.pages.readPages(run, buf)
		if err != nil {
			return err
		}
		for i := range run.Count {
			id, b := run.First+i, buf[i*size:][:size]
			h := parseHeader(b)
			if open != nil && (h.beginsTreePage(id) || id > open.id+min(uint64(open.overflow), streamOverflow)) {
				visit(open)
				open = nil
			}
			switch {
			case open != nil:
				open.data = append(open.data, b...)
			case h.beginsTreePage(id) && h.overflow == 0:
				visit(&page{header: h, offset: int64(id * size), data: b})
			case h.beginsTreePage(id):
				open = &page{header: h, offset: int64(id * size), data: slices.Clone(b)}
			}
		}
	}
	if open != nil {
		visit(open)
	}
	return nil
}

// FindTrees searches the file for the roots of other trees than w.Trees. It returns those whose meta bucket
// can be read, the highest consistent index first. Any of their pages may have been reused since.
func (w *DamagedFile) FindTrees(ctx context.Context) ([]*DB, error) {
	var roots []uint64
	err := w.eachPage(ctx, new(PageSet), func(p *page) {
		if _, f := p.check(false); f != nil || p.count == 0 {
			return
		}
		first := p.element(0)
		isKnown := slices.ContainsFunc(w.Trees, func(db *DB) bool { return db.meta.root == p.id })
		if string(first.key) == AlarmBucket && (first.bucket || p.flags == flagBranch) && !isKnown { // the first name of etcd's buckets
			roots = append(roots, p.id)
		}
	})
	if err != nil {
		return nil, err
	}
	var found []*DB
	index := map[*DB]uint64{}
	for _, root := range roots {
		db, state := w.tree(meta{root: root, pages: w.pageCount(), txid: 2}), new(State)
		err := db.eachElement(ctx, []string{MetaBucket}, func(_ string, e Element) error {
			_ = state.readMeta(e) // a check of the tree reports it
			return nil
		})
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		if state.ConsistentIndex > 0 {
			found, index[db] = append(found, db), state.ConsistentIndex
		}
	}
	slices.SortStableFunc(found, func(a, b *DB) int { return cmp.Compare(index[b], index[a]) })
	return found, nil
}

// BeginsSubtree reports whether a free branch has a child after older revisions that is a branch too, and begins with a
// revision. inUse are the pages that are not free.
func (w *DamagedFile) BeginsSubtree(ctx context.Context, rev Revision, inUse *PageSet) (bool, error) {
	var children []uint64
	err := w.eachPage(ctx, inUse, func(p *page) {
		if _, f := p.check(false); p.flags != flagBranch || f != nil {
			return
		}
		for i := 1; i < int(p.count); i++ {
			e := p.element(i)
			if first, _, err := ParseRevision(e.key); err == nil && first == rev && e.child < w.pageCount() {
				children = append(children, e.child)
			}
		}
	})
	for _, id := range children {
		b, err := w.pages.readPages(Run{First: id, Count: 1}, nil)
		if err != nil {
			return false, err
		}
		p := &page{header: parseHeader(b), data: b}
		if !p.beginsTreePage(id) || p.flags != flagBranch || p.count == 0 {
			continue
		}
		if _, f := p.check(false); f == nil {
			if first, _, err := ParseRevision(p.element(0).key); err == nil && first == rev {
				return true, nil
			}
		}
	}
	return false, err
}

// EachRecord calls visit with every record that can be decoded in any leaf of the file, in use or not.
// The record is valid during the call.
func (w *DamagedFile) EachRecord(ctx context.Context, visit func(*Record, Ending)) error {
	order := binary.NativeEndian
	var r Record
	return w.eachPage(ctx, new(PageSet), func(p *page) {
		if p.flags != flagLeaf {
			return
		}
		for i := range min(int(p.count), (len(p.data)-pageHeaderSize)/elementSize) {
			at := pageHeaderSize + i*elementSize
			h := p.data[at:]
			end := uint64(at) + uint64(order.Uint32(h[4:])) + uint64(order.Uint32(h[8:])) + uint64(order.Uint32(h[12:]))
			if end > uint64(len(p.data)) {
				continue
			}
			e := p.element(i)
			var err error
			r, err = DecodeRecord(Element{RawKey: e.key, RawValue: e.value, Page: p.id, Offset: p.offset + int64(at)})
			if err == nil {
				visit(&r, p.ending(i, int(end), w.pages.PageSize()))
			}
		}
	})
}

// Ending says on what kind of page a record ends. An overflow page has no header, and may be from another commit.
type Ending uint8

// Values of Ending.
const (
	OnFirstPage    Ending = iota
	OnOverflowPage        // what follows the record fits its leaf
	OnForeignPage         // it does not, so the value is torn
)

// ending judges element i of a leaf by the bytes after its end.
func (p *page) ending(i, end, pageSize int) Ending {
	if end <= pageSize {
		return OnFirstPage
	}
	rest, isLast := p.data[end:(end+pageSize-1)/pageSize*pageSize], i == int(p.count)-1
	if (isLast && allZero(rest)) || (!isLast && len(rest) < revisionSize) {
		return OnOverflowPage
	}
	if len(rest) >= revisionSize && rest[0] == 0 && rest[8] == '_' { // the key of the next record
		return OnOverflowPage
	}
	return OnForeignPage
}

// IsBlank reports whether a page or one of its overflow pages is all zeros, or lies behind the end of the file.
func (w *DamagedFile) IsBlank(id uint64) (bool, error) {
	var b []byte
	for at, last := id, id; at <= last; at++ {
		if at >= w.pageCount() {
			return true, nil
		}
		var err error
		b, err = w.pages.readPages(Run{First: at, Count: 1}, b)
		if err != nil || allZero(b) {
			return true, err
		}
		if h := parseHeader(b); at == id && h.beginsTreePage(id) {
			last += min(uint64(h.overflow), streamOverflow)
		}
	}
	return false, nil
}

// ZerosIn is DB.ZerosIn for a record of any leaf.
func (w *DamagedFile) ZerosIn(r *Record) (Zeros, error) { return w.pages.ZerosIn(r) }

// IntactState is like DB.State, but damage of one bucket does not hide the others. It is added to State.Damage.
func IntactState(ctx context.Context, db *DB) (*State, error) {
	s := &State{ScheduledCompact: NeverCompacted, FinishedCompact: NeverCompacted}
	readers := s.readers()
	for _, name := range slices.Sorted(maps.Keys(readers)) {
		err := db.eachElement(ctx, []string{name}, func(_ string, e Element) error {
			if err := readers[name](e); err != nil {
				s.Damage = append(s.Damage, &Damage{Page: e.Page, Offset: e.Offset, Bucket: name, What: err.Error()})
			}
			return nil
		})
		if d, ok := errors.AsType[*Damage](err); ok {
			s.Damage = append(s.Damage, d)
		} else if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// RecordAt is DB.RecordAt for a record of any tree or leaf.
func (w *DamagedFile) RecordAt(offset int64, rev Revision) (Record, error) {
	return w.pages.RecordAt(offset, rev)
}

// Zeros says where a record contains a run of zeros.
type Zeros int

// Values of Zeros.
const (
	NoZeros    Zeros = iota
	OwnZeros         // not bounded by pages, so a client has written them
	ZeroedPage       // exactly an overflow page or its part in the record, or whole sectors; no other check finds this loss
)

// ZerosIn looks for a run of zeros in a record from a scan.
func (db *DB) ZerosIn(r *Record) (Zeros, error) {
	const stride, run = sectorSize / 2, 4 // bytes
	b, size := r.RawValue, int64(db.meta.pageSize)
	found := len(r.Value) >= run && allZero(b[len(b)-run:])
	for at := stride; at+4*run <= len(b) && !found; at += stride {
		found = allZero(b[at : at+4*run])
	}
	if !found {
		return NoZeros, nil
	}
	begin, err := db.valueOffset(r)
	if err != nil {
		return NoZeros, err
	}
	for at := size - begin%size; at+run <= int64(len(b)); at += size {
		if allZero(b[at:min(at+size, int64(len(b)))]) && !allZero(b[max(0, at-run):at]) {
			return ZeroedPage, nil
		}
	}
	if hasZeroedSectors(b, int(sectorSize-begin%sectorSize)) {
		return ZeroedPage, nil
	}
	return OwnZeros, nil
}

// HasPadding reports whether the first zeros in a value lie on an overflow page that the value enters, and whether its
// part on that page ends with zeros. The last page of another leaf looks like this, because bbolt pads it with zeros.
func (w *DamagedFile) HasPadding(r *Record) (bool, error) {
	zeros := []byte{0, 0, 0, 0}
	if !bytes.Contains(r.Value, zeros) {
		return false, nil
	}
	begin, err := w.pages.valueOffset(r)
	if err != nil {
		return false, err
	}
	size := int64(w.pages.PageSize())
	first := begin + int64(bytes.Index(r.RawValue, zeros))
	pageBegin := first - first%size
	onPage := r.RawValue[:min(pageBegin+size-begin, int64(len(r.RawValue)))]
	return pageBegin > begin && bytes.HasSuffix(onPage, zeros), nil
}

// IsFollowed reports whether bytes other than zeros follow a value in its last sector. The zeros with which bbolt pads
// a page go on to its end, so they cannot be those at the end of such a value.
func (w *DamagedFile) IsFollowed(r *Record) (bool, error) {
	begin, err := w.pages.valueOffset(r)
	if err != nil {
		return false, err
	}
	end := begin + int64(len(r.RawValue))
	rest := make([]byte, (sectorSize-end%sectorSize)%sectorSize)
	if err := w.pages.readAt(rest, end); err != nil {
		return false, fmt.Errorf("read page %d: %w", r.Page, err)
	}
	lastPage := r.RawValue[max(0, int64(len(r.RawValue))-end%int64(w.pages.PageSize())):]
	zeros := []byte{0, 0, 0, 0}
	return !allZero(rest) && bytes.Index(r.RawValue, zeros) >= len(r.RawValue)-len(lastPage), nil
}

// valueOffset returns the offset of Record.RawValue in the file.
func (db *DB) valueOffset(r *Record) (int64, error) {
	h := make([]byte, elementSize)
	if err := db.readAt(h, r.Offset); err != nil {
		return 0, fmt.Errorf("read page %d: %w", r.Page, err)
	}
	return r.Offset + int64(binary.NativeEndian.Uint32(h[4:])) + int64(len(r.RawKey)), nil
}

// PlaceInPage returns the offset that a byte of Record.RawValue has in its page.
func (w *DamagedFile) PlaceInPage(r *Record, at int) (int, error) {
	begin, err := w.pages.valueOffset(r)
	return int((begin + int64(at)) % int64(w.pages.PageSize())), err
}

// sectorSize is the smallest number of bytes that a disk loses.
const sectorSize = 512

// hasZeroedSectors reports whether b contains a run of zeros that begins and ends exactly at the bounds of sectors.
// first is the first such bound.
func hasZeroedSectors(b []byte, first int) bool {
	for from := first; from < len(b); from += sectorSize {
		to := from
		for to+sectorSize < len(b) && allZero(b[to:to+sectorSize]) {
			to += sectorSize
		}
		if to > from && b[from-1] != 0 && b[to] != 0 {
			return true
		}
		from = to
	}
	return false
}
