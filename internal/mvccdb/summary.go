package mvccdb

import (
	"bytes"
	"encoding/binary"
)

// A summary is what the examination of a stream stores of one page: a byte with its kind, and the data of that kind.
// A database has millions of pages, so numbers are varints, and differences where those are smaller.
type summary []byte

type summaryKind byte

const (
	kindNone    summaryKind = iota // no tree page begins here
	kindSpan                       // an undamaged leaf of the key bucket
	kindBranch                     // an undamaged branch page of the key bucket
	kindBytes                      // any other page, without the zeros at its end
	kindFault                      // a page that cannot be read
	kindOldRoot                    // the root of the file in another transaction; it has no data
)

func (s summary) kind() summaryKind {
	if len(s) == 0 {
		return kindNone
	}
	return summaryKind(s[0])
}

// mark is a parsed key of the key bucket.
type mark struct {
	Revision
	tombstone bool
}

// appendKey is the inverse of ParseRevision.
func (m mark) appendKey(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(m.Main))
	b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(m.Sub))
	if m.tombstone {
		b = append(b, 't')
	}
	return b
}

// appendMark appends m, which is not earlier than before. Most marks have only a main revision, so its lowest bit
// says whether more follows.
func appendMark(b []byte, m, before mark) []byte {
	main, rest := uint64(m.Main-before.Main)<<1, uint64(m.Sub)<<1
	if m.tombstone {
		rest |= 1
	}
	if rest == 0 {
		return binary.AppendUvarint(b, main)
	}
	return binary.AppendUvarint(binary.AppendUvarint(b, main|1), rest)
}

// fields is the unread data of a summary.
type fields []byte

func (f *fields) number() uint64 {
	v, n := binary.Uvarint(*f)
	*f = (*f)[n:]
	return v
}

func (f *fields) difference() int64 {
	v, n := binary.Varint(*f)
	*f = (*f)[n:]
	return v
}

func (f *fields) mark(before mark) mark {
	main, rest := f.number(), uint64(0)
	if main&1 != 0 {
		rest = f.number()
	}
	return mark{Revision{Main: before.Main + int64(main>>1), Sub: int64(rest >> 1)}, rest&1 != 0}
}

// span describes the revisions of a leaf.
type span struct {
	first, last                 mark
	count, tombstones, overflow uint64
	stubs                       stubRange // zero without a StreamChecker
}

func (s *span) add(rec *Record) {
	s.last = mark{rec.Rev, rec.Tombstone}
	if s.count == 0 {
		s.first = s.last
	}
	s.count++
	if rec.Tombstone {
		s.tombstones++
	}
}

func appendSpan(b []byte, s *span) summary {
	b = appendMark(append(b, byte(kindSpan)), s.first, mark{})
	b = appendMark(b, s.last, s.first)
	b = binary.AppendUvarint(b, s.count)
	b = binary.AppendUvarint(b, s.tombstones)
	b = binary.AppendUvarint(b, s.overflow)
	if s.stubs.size == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(s.stubs.at))
	return binary.AppendUvarint(b, uint64(s.stubs.size))
}

func (s summary) span() span {
	f := fields(s[1:])
	first := f.mark(mark{})
	sum := span{first: first, last: f.mark(first), count: f.number(), tombstones: f.number(), overflow: f.number()}
	if len(f) > 0 {
		sum.stubs = stubRange{at: int64(f.number()), size: int64(f.number())}
	}
	return sum
}

func appendFault(b []byte, f *fault) summary {
	return append(binary.AppendUvarint(append(b, byte(kindFault)), uint64(f.at)), f.what...)
}

func (s summary) fault() fault {
	f := fields(s[1:])
	at := f.number()
	return fault{at: int(at), what: string(f)}
}

func appendBytes(b, page []byte) summary {
	return append(append(b, byte(kindBytes)), bytes.TrimRight(page, "\x00")...)
}

// appendBranch appends a branch page that has no fault and no overflow. ok is false if a key is not a revision.
func appendBranch(b []byte, p *page) (s summary, ok bool) {
	b = binary.AppendUvarint(append(b, byte(kindBranch)), uint64(p.count))
	before, below := mark{}, p.id
	for i := range int(p.count) {
		e := p.element(i)
		rev, tombstone, err := ParseRevision(e.key)
		if err != nil {
			return nil, false
		}
		m := mark{rev, tombstone}
		b = binary.AppendVarint(appendMark(b, m, before), int64(e.child-below))
		before, below = m, e.child
	}
	return b, true
}

// expand writes page id to b, which has the size of a page. It writes zeros if the summary lacks the content.
func (s summary) expand(id uint64, b []byte) {
	clear(b)
	switch s.kind() {
	case kindBytes:
		copy(b, s[1:])
	case kindBranch:
		expandBranch(fields(s[1:]), id, b)
	}
}

func expandBranch(f fields, id uint64, b []byte) {
	order, count := binary.NativeEndian, int(f.number())
	order.PutUint64(b, id)
	order.PutUint16(b[8:], flagBranch)
	order.PutUint16(b[10:], uint16(count))
	b = b[:pageHeaderSize+count*elementSize]
	m, below := mark{}, id
	for i := range count {
		m = f.mark(m)
		below += uint64(f.difference())
		at, key := pageHeaderSize+i*elementSize, len(b)
		b = m.appendKey(b)
		order.PutUint32(b[at:], uint32(key-at))
		order.PutUint32(b[at+4:], uint32(len(b)-key))
		order.PutUint64(b[at+8:], below)
	}
}

// summaryTable stores summaries by page number, in chunks. A single slice would be copied, and need twice its memory,
// whenever it grows.
type summaryTable struct {
	chunks []summaryChunk
	pages  uint64
	size   int64 // in bytes
}

type summaryChunk struct {
	ends *[chunkPages]uint32 // where the summary of each page ends in data
	data []byte
}

const chunkPages = 128

// add stores a copy of s. Pages must be added in ascending order.
func (t *summaryTable) add(page uint64, s summary) {
	for t.pages < page {
		t.addNext(nil)
	}
	t.addNext(s)
}

func (t *summaryTable) addNext(s summary) {
	if t.pages%chunkPages == 0 {
		next := summaryChunk{ends: new([chunkPages]uint32)}
		if len(t.chunks) > 0 { // only the last chunk has spare room
			full := &t.chunks[len(t.chunks)-1]
			next.data, full.data = full.data[:0], bytes.Clone(full.data)
		}
		t.chunks = append(t.chunks, next)
	}
	c := &t.chunks[len(t.chunks)-1]
	c.data = append(c.data, s...)
	c.ends[t.pages%chunkPages] = uint32(len(c.data))
	t.pages++
	t.size += 4 + int64(len(s))
}

func (t *summaryTable) of(page uint64) summary {
	if page >= t.pages {
		return nil
	}
	c, i := &t.chunks[page/chunkPages], page%chunkPages
	if i == 0 {
		return c.data[:c.ends[0]]
	}
	return c.data[c.ends[i-1]:c.ends[i]]
}
