package mvccdb

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
)

// TrailerUnit is a size in bytes. The size of a snapshot without the SHA-256 at
// its end is a multiple of it.
const TrailerUnit = 512

// DB is a database file that is open for reading. All methods except Refresh
// are safe for concurrent use.
type DB struct {
	r      io.ReaderAt
	size   int64 // size of the database in bytes, without the trailer
	file   int64 // size of the file in bytes
	meta   meta
	metaAt int64     // offset of the meta page in use
	damage []*Damage // damage that Open has ignored: one damaged meta page, or a missing end
}

// Open reads the meta pages of a file of size bytes. It returns ErrNotDatabase
// if the file is not a database, and ErrDamaged if both meta pages are damaged.
// Scan reports other damage.
func Open(r io.ReaderAt, size int64) (*DB, error) {
	db := &DB{r: r, size: size, file: size}
	if db.hasTrailer() {
		db.size -= sha256.Size
	}
	if err := db.readMeta(); err != nil {
		return nil, err
	}
	return db, nil
}

// hasTrailer reports whether the file ends with a SHA-256, like every snapshot
// that etcd sends.
func (db *DB) hasTrailer() bool { return HasTrailer(db.file) }

// HasTrailer reports whether a file of size bytes ends with a SHA-256.
func HasTrailer(size int64) bool { return size%TrailerUnit == sha256.Size }

// Size returns the size of the database in bytes, without the trailer.
func (db *DB) Size() int64 { return db.size }

// Extent returns the size in bytes of the pages that the meta page counts. A file can be
// larger, or truncated.
func (db *DB) Extent() int64 {
	if db.meta.pages > math.MaxInt64/2/uint64(db.meta.pageSize) { // a damaged number
		return math.MaxInt64 / 2
	}
	return int64(db.meta.pages) * int64(db.meta.pageSize)
}

// PageSize returns the size of a page in bytes.
func (db *DB) PageSize() int { return int(db.meta.pageSize) }

// Refresh reads the meta pages again, and reports whether a member has changed
// the file since they were last read. size is the present size of the file in
// bytes.
func (db *DB) Refresh(size int64) (changed bool, err error) {
	before := db.meta
	fresh := &DB{r: db.r, size: size, file: size}
	if fresh.hasTrailer() {
		fresh.size -= sha256.Size
	}
	if err := fresh.readMeta(); err != nil {
		return true, err
	}
	*db = *fresh
	return db.meta != before, nil
}

// readMeta reads both meta pages, and selects the valid one with the last
// transaction.
func (db *DB) readMeta() error {
	first, err := db.readMetaPage(0, 0)
	if err != nil {
		return err
	}
	if first.wrong != "" {
		if err := db.notDatabase(); err != nil {
			return err
		}
	}
	second, err := db.findSecondMeta(first)
	if err != nil {
		return err
	}
	if first.wrong != "" && second.wrong != "" {
		return &Damage{Page: NoPage, What: first.wrong + ", and " + second.wrong}
	}
	use := first
	if first.wrong != "" || (second.wrong == "" && second.meta.txid > first.meta.txid) {
		use = second
	}
	db.meta, db.metaAt = use.meta, use.offset
	db.noteMetaDamage(first, second)
	if d := db.Truncation(); d != nil {
		db.damage = append(db.damage, d)
	}
	return nil
}

// noteMetaDamage records the damage of the meta pages.
func (db *DB) noteMetaDamage(pages ...metaPage) {
	db.damage = nil
	for i, p := range pages {
		d := &Damage{Page: uint64(i), Offset: p.offset}
		switch {
		case p.wrong != "":
			d.What = p.wrong
		case p.header != "":
			d.What = p.header
		case p.meta.pageSize != db.meta.pageSize:
			d.What = fmt.Sprintf("meta page %d has a different page size than the other meta page", i)
		default:
			continue
		}
		db.damage = append(db.damage, d)
	}
}

// Truncation returns damage if the file ends before the last page in use, else nil.
func (db *DB) Truncation() *Damage {
	if db.present() == db.meta.pages {
		return nil
	}
	// The product may exceed 64 bits, because a damaged meta page can contain
	// any number.
	want := new(big.Int).Mul(new(big.Int).SetUint64(db.meta.pages), big.NewInt(int64(db.meta.pageSize)))
	return &Damage{
		Page: NoPage, Offset: db.file,
		What: fmt.Sprintf("the file is truncated: %d bytes, but the database needs %d", db.file, want),
	}
}

// metaPage is one of the two meta pages, with its faults.
type metaPage struct {
	meta   meta
	offset int64
	wrong  string // why the meta page cannot be used, "" if it can
	header string // fault of its page header, which reading does not need
}

func (db *DB) readMetaPage(index int, offset int64) (metaPage, error) {
	p := metaPage{offset: offset}
	buf := make([]byte, metaEnd)
	switch n, err := db.r.ReadAt(buf, offset); {
	case n == len(buf):
	case err == nil || errors.Is(err, io.EOF):
		p.wrong = fmt.Sprintf("meta page %d is missing", index)
		return p, nil
	default:
		return p, fmt.Errorf("read meta page %d: %w", index, err)
	}
	p.meta, p.wrong = parseMeta(buf, index)
	p.header = metaHeaderFault(buf, index)
	return p, nil
}

// findSecondMeta reads meta page 1. If page 0 is damaged, the page size is
// unknown, and findSecondMeta tries all possible ones.
func (db *DB) findSecondMeta(first metaPage) (metaPage, error) {
	if first.wrong == "" {
		return db.readMetaPage(1, int64(first.meta.pageSize))
	}
	fallback := metaPage{offset: usualPageSize, wrong: "meta page 1 has no bbolt signature"}
	for size := int64(minPageSize); size <= maxPageSize && size < db.size; size *= 2 {
		p, err := db.readMetaPage(1, size)
		if err != nil {
			return p, err
		}
		if p.wrong == "" && int64(p.meta.pageSize) == size {
			return p, nil
		}
		if size == usualPageSize {
			fallback = p
			if p.wrong == "" {
				fallback.wrong = "the page size in meta page 1 does not match its position"
			}
		}
	}
	return fallback, nil
}

// readAt fills b. If the file ends too early, it returns a *Damage with the page.
func (db *DB) readAt(b []byte, offset int64) error {
	n, err := db.r.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		ps := int64(db.meta.pageSize)
		return &Damage{Page: uint64(offset / ps), Offset: offset + int64(n), What: "the file ends inside the page"}
	}
	return err
}

// present returns the number of pages that the meta page counts and the file
// contains.
func (db *DB) present() uint64 {
	return min(db.meta.pages, uint64(db.size)/uint64(db.meta.pageSize))
}
