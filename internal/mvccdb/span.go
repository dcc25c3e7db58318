package mvccdb

// span is the summary of an undamaged leaf of the key bucket.
type span struct {
	first, last               Revision
	firstDeleted, lastDeleted bool // the first or the last revision is a deletion
	count, tombstones         int32
	overflow                  uint32
}

const spanBytes = 96 // upper bound of the size of a span in bytes, including its entry in a spanTable

// spanTable stores the spans of pages in chunks. A single slice would be copied, and
// need twice its memory, whenever it grows.
type spanTable struct {
	chunks [][]span
	count  int
	places []int32 // by page number: 0 for no span, 1 for the first span
}

// spanChunk is the number of spans in a chunk.
const spanChunk = 4096

// add stores the span of a page.
func (t *spanTable) add(page uint64, s span) {
	if t.count%spanChunk == 0 {
		t.chunks = append(t.chunks, make([]span, 0, spanChunk))
	}
	last := len(t.chunks) - 1
	t.chunks[last] = append(t.chunks[last], s)
	t.count++
	for uint64(len(t.places)) <= page {
		t.places = append(t.places, 0)
	}
	t.places[page] = int32(t.count)
}

// of returns the span of a page, or nil.
func (t *spanTable) of(page uint64) *span {
	if page >= uint64(len(t.places)) || t.places[page] == 0 {
		return nil
	}
	at := int(t.places[page]) - 1
	return &t.chunks[at/spanChunk][at%spanChunk]
}

func (s *span) add(rev Revision, deleted bool) {
	if s.count == 0 {
		s.first, s.firstDeleted = rev, deleted
	}
	s.last, s.lastDeleted = rev, deleted
	s.count++
	if deleted {
		s.tombstones++
	}
}
