package keyspace

import "github.com/etcdkit/etcdkit/internal/mvccdb"

// search finds where a file stores the last revision of each key in a range.
type search struct {
	Range
	keys   []position
	places *mvccdb.Keys // value: index in keys, plus one
	newest int64        // revision of the file
}

// position is where a file stores the last revision of a key.
type position struct {
	key     string
	rev     mvccdb.Revision
	offset  int64
	deleted bool
}

// foundKeys are the revisions in a part of the file.
type foundKeys struct {
	positions []position
	ids       []mvccdb.KeyID
	newest    int64
}

func newSearch(r Range) *search {
	s := &search{Range: r, places: mvccdb.NewKeys()}
	s.places.GrowFast = true // the positions take much more memory
	return s
}

// digest finds the revisions in a batch. Several goroutines may call it at the same time.
func (s *search) digest(b *mvccdb.Batch) (found foundKeys, err error) {
	for i := range b.Records {
		rec := &b.Records[i]
		found.newest = rec.Rev.Main
		if s.selects(rec) {
			found.positions = append(found.positions, position{string(rec.Key), rec.Rev, rec.Offset, rec.Tombstone})
			found.ids = append(found.ids, s.places.ID(rec.Key))
		}
	}
	return found, nil
}

// add adds the revisions of the next part.
func (s *search) add(found foundKeys) error {
	s.newest = max(s.newest, found.newest)
	for _, id := range found.ids {
		s.places.Prefetch(id)
	}
	for i, p := range found.positions {
		place := s.places.Value(found.ids[i])
		if *place == 0 {
			s.keys = append(s.keys, p)
			*place = uint32(len(s.keys))
			continue
		}
		known := &s.keys[*place-1]
		p.key = known.key // keeps one copy of the name
		*known = p
	}
	return nil
}
