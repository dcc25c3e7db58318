package mvccdb

import (
	"encoding/binary"
	"fmt"
	"io"
)

// Buffered returns a DB for many calls of RecordAt by one goroutine. It keeps the last page, so a small record takes at most one
// read of the file instead of two.
func (db *DB) Buffered() *DB {
	buffered := *db
	buffered.r = &lastPage{file: db.r}
	return &buffered
}

// lastPage reads a file, and keeps the page that was read last.
type lastPage struct {
	file   io.ReaderAt
	offset int64
	size   int
	data   [usualPageSize]byte
}

func (p *lastPage) ReadAt(b []byte, offset int64) (int, error) {
	within := int(offset % usualPageSize)
	if begin := offset - int64(within); within+len(b) <= usualPageSize {
		if p.size == 0 || p.offset != begin {
			p.offset = begin
			p.size, _ = p.file.ReadAt(p.data[:], begin) // the read below returns an error that concerns b
		}
		if within+len(b) <= p.size {
			return copy(b, p.data[within:]), nil
		}
	}
	return p.file.ReadAt(b, offset)
}

// RecordAt reads the record of a revision again. offset is its Element.Offset from
// a scan. If something else is there now, RecordAt returns a *Damage: the file was
// changed since the scan.
func (db *DB) RecordAt(offset int64, rev Revision) (Record, error) {
	at := &Damage{Page: uint64(offset / int64(db.meta.pageSize)), Offset: offset, Bucket: KeyBucket}
	h := make([]byte, elementSize)
	if err := db.readAt(h, offset); err != nil {
		return Record{}, err
	}
	order := binary.NativeEndian
	pos, ksize, vsize := int64(order.Uint32(h[4:])), int64(order.Uint32(h[8:])), int64(order.Uint32(h[12:]))
	if (ksize != revisionSize && ksize != tombstoneSize) || offset+pos+ksize+vsize > db.size || vsize > maxOverflow {
		at.What = fmt.Sprintf("the file was changed: revision %d/%d has moved", rev.Main, rev.Sub)
		return Record{}, at
	}
	b := make([]byte, ksize+vsize)
	if err := db.readAt(b, offset+pos); err != nil {
		return Record{}, err
	}
	r, err := DecodeRecord(Element{RawKey: b[:ksize:ksize], RawValue: b[ksize:], Page: at.Page, Offset: offset})
	switch {
	case err != nil:
		at.What = err.Error()
	case r.Rev != rev:
		at.What = fmt.Sprintf("contains revision %d/%d instead of %d/%d", r.Rev.Main, r.Rev.Sub, rev.Main, rev.Sub)
	default:
		return r, nil
	}
	return Record{}, at
}
