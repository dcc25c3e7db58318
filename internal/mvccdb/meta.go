package mvccdb

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
)

// Constants of bbolt's format. Every page begins with a header. Pages 0 and 1
// are meta pages, which transactions write alternately. The valid one with the
// last transaction is in use. Numbers have the byte order of the machine.
const (
	pageHeaderSize = 16
	metaSize       = 64
	metaEnd        = pageHeaderSize + metaSize

	flagBranch   = 0x01
	flagLeaf     = 0x02
	flagMeta     = 0x04
	flagFreelist = 0x10
	flagBucket   = 0x01 // of an element in a leaf

	metaMagic   = 0xED0CDAED
	metaVersion = 2

	minPageSize = 1 << 9
	maxPageSize = 1 << 24

	noFreelist = ^uint64(0)
)

// meta is the content of a meta page.
type meta struct {
	pageSize uint32
	root     uint64
	freelist uint64 // noFreelist in etcd's files
	pages    uint64 // number of pages in use, the high water mark
	txid     uint64
}

// parseMeta parses the meta page with number index. b contains at least its
// first metaEnd bytes. wrong describes a fault, and is "" for a valid page.
func parseMeta(b []byte, index int) (m meta, wrong string) {
	order := binary.NativeEndian
	body := b[pageHeaderSize:metaEnd]
	m = meta{
		pageSize: order.Uint32(body[8:]),
		root:     order.Uint64(body[16:]),
		freelist: order.Uint64(body[32:]),
		pages:    order.Uint64(body[40:]),
		txid:     order.Uint64(body[48:]),
	}
	switch {
	case order.Uint32(body) != metaMagic:
		return m, fmt.Sprintf("meta page %d has no bbolt signature", index)
	case order.Uint32(body[4:]) != metaVersion:
		return m, fmt.Sprintf("meta page %d has format version %d, want %d", index, order.Uint32(body[4:]), metaVersion)
	case order.Uint64(body[metaSize-8:]) != metaSum(body):
		return m, fmt.Sprintf("meta page %d has a wrong checksum", index)
	case m.pageSize < minPageSize || m.pageSize > maxPageSize || m.pageSize&(m.pageSize-1) != 0:
		return m, fmt.Sprintf("meta page %d has an invalid page size of %d", index, m.pageSize)
	case m.pages < 4 || m.root < 2 || m.root >= m.pages:
		return m, fmt.Sprintf("meta page %d has its root at page %d of %d", index, m.root, m.pages)
	case m.freelist < 2:
		return m, fmt.Sprintf("meta page %d has its freelist at meta page %d", index, m.freelist)
	}
	return m, ""
}

// metaSum returns the checksum of a meta page, which is stored at the end of
// its body.
func metaSum(body []byte) uint64 {
	sum := fnv.New64a()
	sum.Write(body[:metaSize-8])
	return sum.Sum64()
}

// metaHeaderFault returns the fault of the page header of a meta page, or "".
// The checksum of the page does not include this header.
func metaHeaderFault(b []byte, index int) string {
	h := parseHeader(b)
	switch {
	case h.id != uint64(index):
		return fmt.Sprintf("meta page %d has page number %d", index, h.id)
	case h.flags != flagMeta || h.count != 0 || h.overflow != 0:
		return fmt.Sprintf("meta page %d has a damaged page header", index)
	}
	return ""
}

// IgnoreMetaDamage is a function for Options.Damage that ends a scan at all damage except that
// of a meta page.
func IgnoreMetaDamage(d *Damage) error {
	if d.Page > 1 || d.Bucket != "" {
		return d
	}
	return nil
}

// ClearSpareMeta returns a patch that clears the meta page that is not in use. If its checksum is valid, bbolt would trust
// it despite other damage. The next transaction writes the page again.
func (db *DB) ClearSpareMeta() Patch {
	spare := Patch{Bytes: make([]byte, metaEnd)}
	if db.metaAt == 0 {
		spare.Offset = int64(db.PageSize())
	}
	return spare
}

// MetaPages returns both meta pages for a copy of the database that has another root page, and
// another number and size of pages.
func (db *DB) MetaPages(root, pages uint64, pageSize int) []byte {
	return MetaPages(root, pages, pageSize, db.meta.txid)
}

// MetaPages returns both meta pages of a new database whose last transaction is txid or the next one.
func MetaPages(root, pages uint64, pageSize int, txid uint64) []byte {
	order, both := binary.NativeEndian, make([]byte, 2*pageSize)
	for index := range uint64(2) {
		page := both[int(index)*pageSize:]
		order.PutUint64(page, index)
		order.PutUint16(page[8:], flagMeta)
		body := page[pageHeaderSize:]
		order.PutUint32(body, metaMagic)
		order.PutUint32(body[4:], metaVersion)
		order.PutUint32(body[8:], uint32(pageSize))
		order.PutUint64(body[16:], root)
		order.PutUint64(body[32:], noFreelist)
		order.PutUint64(body[40:], pages)
		order.PutUint64(body[48:], txid&^1+index) // even transactions write page 0
		order.PutUint64(body[metaSize-8:], metaSum(body))
	}
	return both
}
