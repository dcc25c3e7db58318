package mvccdb

import (
	"context"
	"io"
)

// Limits of the examination of a stream.
const (
	// streamMemory is the maximum number of bytes that are stored of a
	// database. It is enough for a database of about 1 GiB.
	streamMemory = 36 << 20
	streamPiece  = 256 << 10 // bytes
	streamPieces = 4
	// streamOverflow is the maximum number of overflow pages of a leaf. etcd's
	// requests, and therefore its leaves, are much smaller.
	streamOverflow = 8192
)

// Streamed is the result of the examination of a stream.
type Streamed struct {
	Revision   int64 // the current revision
	Revisions  int
	Tombstones int
	State      State

	Damage      []*Damage // the first faults
	DamageCount int       // number of all faults

	Origins Origins // also set if the database was too large to examine

	// Unexamined is the reason why the database could not be examined, or "" if
	// it was.
	Unexamined string
}

// Examiner checks a database while etcd sends it, page by page: the structure of
// all pages in use, every revision in them, and the small buckets. It stores the
// branch pages and a summary of each leaf, because the pages in use are known
// only at the end.
//
// It reports no warnings, and does not check what requires the revisions in order: the hashes, the number
// of live keys, and the sequence of the versions of a key.
type Examiner struct {
	full, free chan []byte
	done       chan struct{}
	piece      []byte
	pages      pageStream // used only by the goroutine that reads full
}

// NewExaminer returns an examiner. The caller must call Close or Finish.
func NewExaminer() *Examiner {
	x := &Examiner{full: make(chan []byte, streamPieces), free: make(chan []byte, streamPieces), done: make(chan struct{})}
	for range streamPieces {
		x.free <- make([]byte, 0, streamPiece)
	}
	go func() {
		defer close(x.done)
		for p := range x.full {
			x.pages.write(p)
			x.free <- p[:0]
		}
	}()
	return x
}

// Write adds the next bytes. It never returns an error. It blocks if the
// examination is slower than the stream.
func (x *Examiner) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		if x.piece == nil {
			x.piece = <-x.free
		}
		take := min(len(p), cap(x.piece)-len(x.piece))
		x.piece, p = append(x.piece, p[:take]...), p[take:]
		if len(x.piece) == cap(x.piece) {
			x.full <- x.piece
			x.piece = nil
		}
	}
	return n, nil
}

// Close ends the examination without a result. It may be called again.
func (x *Examiner) Close() {
	if x.full != nil {
		close(x.full)
		<-x.done
		x.full = nil
	}
}

// Finish ends the examination, and returns its result.
func (x *Examiner) Finish(ctx context.Context) (*Streamed, error) {
	if len(x.piece) > 0 {
		x.full <- x.piece
		x.piece = nil
	}
	x.Close()
	return x.pages.finish(ctx)
}

// pageStream divides a stream into pages, and stores the data that finish needs.
type pageStream struct {
	size int64
	page int    // size of a page in bytes, 0 before the first one
	part []byte // beginning of the next page
	next uint64 // number of the next page

	raw   map[uint64][]byte // branch pages, and leaves that have no span, by page number
	spans spanTable         // summaries of leaves of the key bucket
	wrong map[uint64]fault  // faults, by page number
	open  []*openPage
	kept  int64 // size of the stored data in bytes

	unexamined string
	tooLarge   bool // the database is too large; only the search for the oldest keys continues
	origins    originTable
}

// openPage is a page whose overflow pages have not arrived yet.
type openPage struct {
	id   uint64
	data []byte
	want int // size of the complete page in bytes
}

// write adds the next bytes of the stream.
func (s *pageStream) write(p []byte) {
	s.size += int64(len(p))
	for len(p) > 0 && (s.unexamined == "" || s.tooLarge) {
		if s.page == 0 {
			n := min(metaEnd-len(s.part), len(p))
			s.part, p = append(s.part, p[:n]...), p[n:]
			if len(s.part) == metaEnd {
				s.begin()
			}
			continue
		}
		if len(s.part) == 0 && len(p) >= s.page { // most of the time
			s.addPage(p[:s.page])
			p = p[s.page:]
			continue
		}
		n := min(s.page-len(s.part), len(p))
		s.part, p = append(s.part, p[:n]...), p[n:]
		if len(s.part) == s.page {
			s.addPage(s.part)
			s.part = s.part[:0]
		}
	}
}

// begin reads the page size from the first page.
func (s *pageStream) begin() {
	m, wrong := parseMeta(s.part, 0)
	if wrong != "" {
		s.unexamined = wrong
		return
	}
	s.page = int(m.pageSize)
	s.raw, s.wrong = map[uint64][]byte{}, map[uint64]fault{}
}

// addPage processes the next page. The page may be free and contain old data,
// so its faults are damage only if a tree contains the page.
func (s *pageStream) addPage(b []byte) {
	id := s.next
	s.next++
	if s.tooLarge {
		s.addOldest(id, b)
		return
	}
	if id < 2 {
		s.keep(id, b)
		return
	}
	s.open = deleteDone(s.open, func(o *openPage) bool {
		o.data = append(o.data, b...)
		if len(o.data) < o.want {
			return false
		}
		s.summarize(o.id, o.data)
		s.kept -= int64(o.want)
		return true
	})
	h := parseHeader(b)
	switch {
	case h.id != id || (h.flags != flagLeaf && h.flags != flagBranch):
		return
	case h.overflow == 0:
		s.summarize(id, b)
	case h.overflow <= streamOverflow:
		o := &openPage{id: id, want: (int(h.overflow) + 1) * s.page}
		o.data = append(make([]byte, 0, o.want), b...)
		s.open = append(s.open, o)
		s.countMemory(int64(o.want))
	default:
		s.fault(id, *faultf(12, "%d overflow pages, more than an etcd database can have", h.overflow))
	}
}

// deleteDone removes the pages for which done returns true.
func deleteDone(list []*openPage, done func(*openPage) bool) []*openPage {
	rest := list[:0]
	for _, o := range list {
		if !done(o) {
			rest = append(rest, o)
		}
	}
	return rest
}

// countMemory adds n bytes to the stored data. If this exceeds the limit, it
// ends the examination.
func (s *pageStream) countMemory(n int64) {
	s.kept += n
	if s.kept > streamMemory {
		s.unexamined, s.tooLarge = "the database is too large to check while it is streamed", true
		s.raw, s.spans, s.wrong, s.open = nil, spanTable{}, nil, nil
	}
}

func (s *pageStream) keep(id uint64, b []byte) {
	s.raw[id] = append([]byte(nil), b...)
	s.countMemory(int64(len(b)))
}

func (s *pageStream) fault(id uint64, f fault) {
	s.wrong[id] = f
	s.countMemory(spanBytes)
}

// summarize checks a page with its overflow pages, and stores its summary, its
// fault or the complete page.
func (s *pageStream) summarize(id uint64, b []byte) {
	if s.unexamined != "" {
		return
	}
	p := &page{header: parseHeader(b), offset: int64(id) * int64(s.page), data: b}
	switch f := p.verify(s.page, nil, nil); {
	case f.isFatal():
		s.fault(id, *f)
	case f != nil || p.flags == flagBranch || p.count == 0 || !isRevision(p.element(0).key):
		s.keep(id, b)
	default:
		if sp, ok := s.spanOf(p); ok {
			s.spans.add(id, sp)
			s.countMemory(spanBytes)
		} else {
			s.keep(id, b) // finish reports its damage
		}
	}
}

func isRevision(key []byte) bool {
	_, _, err := ParseRevision(key)
	return err == nil
}

// addOldest adds the oldest keys in a page of a database that is too large to
// examine. It reads only leaves that begin with an old revision, so it is fast.
func (s *pageStream) addOldest(id uint64, b []byte) {
	h := parseHeader(b)
	if h.id != id || h.flags != flagLeaf || h.overflow != 0 || h.count == 0 {
		return
	}
	for key := range Salvage(b) {
		rev, _, err := ParseRevision(key)
		if cut := s.origins.cut.Load(); err != nil || (cut > 0 && rev.Main >= cut) {
			return
		}
		break
	}
	sampleLeaf(b, func(leaf []Record) {
		for i := range leaf {
			if !leaf[i].Tombstone {
				s.origins.add(&leaf[i], id)
			}
		}
	})
}

// spanOf returns the summary of a leaf of the key bucket. ok is false if the
// leaf is damaged.
func (s *pageStream) spanOf(p *page) (sum span, ok bool) {
	sum.overflow = p.overflow
	for i := range int(p.count) {
		e := p.element(i)
		if e.bucket {
			return sum, false
		}
		rec, err := DecodeRecord(Element{RawKey: e.key, RawValue: e.value})
		if err != nil {
			return sum, false
		}
		sum.add(rec.Rev, rec.Tombstone)
		s.origins.add(&rec, p.id)
	}
	return sum, true
}

// ReadAt reads the stored pages. Other pages contain only zeros, which is
// damage if a tree contains them.
func (s *pageStream) ReadAt(b []byte, at int64) (int, error) {
	clear(b)
	ps := int64(s.page)
	for n := 0; n < len(b); {
		if at+int64(n) >= s.size {
			return n, io.EOF
		}
		id, in := uint64((at+int64(n))/ps), int((at+int64(n))%ps)
		raw := s.raw[id]
		if len(raw) > in {
			n += copy(b[n:], raw[in:])
			continue
		}
		n += min(len(b)-n, int(ps)-in)
	}
	return len(b), nil
}
