package mvccdb

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Patch contains bytes to write at an offset of a file.
type Patch struct {
	Offset int64
	Bytes  []byte
}

// Freelist returns patches that add a list of free pages to a copy of the
// database, so bbolt can open it at once. The files of etcd have no such list,
// and bbolt reads all trees to find the free pages. The list uses one free
// page, and contains as many free pages as fit into it. If a small transaction
// with NoFreelistSync follows, the list is removed again.
//
// If the database already has a list, Freelist returns no patches.
func (db *DB) Freelist(free []Run) ([]Patch, error) {
	if db.meta.freelist != noFreelist {
		return nil, nil
	}
	pages, at := db.meta.pages, uint64(0)
	var ids []uint64
	for _, run := range free {
		for id := run.First; id < run.First+run.Count && len(ids) < db.PageSize()/8-pageHeaderSize/8; id++ {
			if at == 0 {
				at = id
				continue
			}
			ids = append(ids, id)
		}
	}
	if at == 0 { // no page is free, so add one
		at = pages
		pages++
	}
	meta := make([]byte, metaEnd)
	if err := db.readAt(meta, db.metaAt); err != nil {
		return nil, fmt.Errorf("read the meta page: %w", err)
	}
	if _, wrong := parseMeta(meta, 0); wrong != "" {
		return nil, errors.New(wrong)
	}
	order, body := binary.NativeEndian, meta[pageHeaderSize:]
	order.PutUint64(body[32:], at)
	order.PutUint64(body[40:], pages)
	order.PutUint64(body[metaSize-8:], metaSum(body))
	return []Patch{
		{Offset: int64(at) * int64(db.PageSize()), Bytes: freelistPage(at, ids, db.PageSize())},
		{Offset: db.metaAt, Bytes: meta},
	}, nil
}

// freelistPage returns a page with a list of free pages.
func freelistPage(id uint64, free []uint64, size int) []byte {
	b, order := make([]byte, size), binary.NativeEndian
	order.PutUint64(b, id)
	order.PutUint16(b[8:], flagFreelist)
	order.PutUint16(b[10:], uint16(len(free)))
	for i, f := range free {
		order.PutUint64(b[pageHeaderSize+8*i:], f)
	}
	return b
}

// manyPages in the header of a freelist means that the number of entries is at
// the beginning of its content.
const manyPages = 0xffff

// freelistDamage returns the damage of a stored list of free pages. bbolt
// overwrites every page in this list. reached must contain all pages in use.
// The scan has already reported damage of the page header.
func (db *DB) freelistDamage(reached *PageSet) ([]*Damage, error) {
	id, ps := db.meta.freelist, uint64(db.meta.pageSize)
	if id == noFreelist || id < 2 || id >= db.present() {
		return nil, nil
	}
	at := func(what string, args ...any) []*Damage {
		return []*Damage{{Page: id, Offset: int64(id * ps), What: fmt.Sprintf(what, args...)}}
	}
	head := make([]byte, pageHeaderSize)
	if err := db.readAt(head, int64(id*ps)); err != nil {
		return nil, fmt.Errorf("read the freelist: %w", err)
	}
	h := parseHeader(head)
	if h.id != id || h.flags != flagFreelist || uint64(h.overflow) >= db.present()-id || int64(h.overflow)*int64(ps) > maxOverflow {
		return nil, nil
	}
	list, err := db.readPages(Run{First: id, Count: uint64(h.overflow) + 1}, nil)
	if err != nil {
		return nil, err
	}
	list, count := list[pageHeaderSize:], uint64(h.count)
	if count == manyPages {
		list, count = list[8:], binary.NativeEndian.Uint64(list)
	}
	if count > uint64(len(list)/8) {
		return at("the freelist has %d entries, more than fit into it", count), nil
	}
	var seen PageSet
	seen.reset(db.meta.pages)
	for i := range count {
		switch free := binary.NativeEndian.Uint64(list[8*i:]); {
		case free < 2 || free >= db.meta.pages:
			return at("the freelist contains page %d of %d", free, db.meta.pages), nil
		case reached.Has(free):
			return at("the freelist contains page %d, which is in use: etcd would overwrite it", free), nil
		case !seen.add(free):
			return at("the freelist contains page %d twice", free), nil
		}
	}
	return nil, nil
}
