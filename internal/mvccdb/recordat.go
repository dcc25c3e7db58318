package mvccdb

import (
	"encoding/binary"
	"fmt"
)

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
