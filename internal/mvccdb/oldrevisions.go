package mvccdb

import (
	"errors"
	"iter"

	"github.com/etcdkit/etcdkit/internal/mvccdb/chunked"
)

// oldRevisions contains what the hash needs of the revisions up to the compact revision.
// There can be as many as keys, so each takes only 10 bytes.
type oldRevisions struct {
	crcs  chunked.List[uint32]
	links chunked.List[uint32] // as in versionLink.after
	sizes chunked.List[uint16] // in bytes, with the mark superseded
	large map[uint32]uint32    // sizes that do not fit
}

const (
	superseded = 1 << 15        // a later revision has changed or deleted the key
	largeSize  = superseded - 1 // the size is in oldRevisions.large
)

// add adds a revision, and returns its place.
func (o *oldRevisions) add(r *revisionDigest) (place uint32, err error) {
	if o.crcs.Len() >= compacted {
		return 0, errors.New("hash the keys: more than two billion compacted revisions")
	}
	place = uint32(o.crcs.Len())
	size := uint16(min(r.size, largeSize))
	if size == largeSize {
		if o.large == nil {
			o.large = make(map[uint32]uint32)
		}
		o.large[place] = r.size
	}
	if r.tombstone {
		size |= superseded
	}
	o.crcs.Append(r.crc)
	o.links.Append(r.version.after)
	o.sizes.Append(size)
	return place, nil
}

// supersede marks a revision as superseded, and returns its link.
func (o *oldRevisions) supersede(place uint32) (link uint32) {
	*o.sizes.At(int(place)) |= superseded
	return *o.links.At(int(place))
}

// segments yields the revisions in order. Superseded ones are included if all is set.
func (o *oldRevisions) segments(all bool) iter.Seq[segment] {
	return func(yield func(segment) bool) {
		for i := range o.crcs.Len() {
			size := *o.sizes.At(i)
			if size&superseded != 0 && !all {
				continue
			}
			s := segment{crc: *o.crcs.At(i), len: int64(size &^ superseded)}
			if s.len == largeSize {
				s.len = int64(o.large[uint32(i)])
			}
			if !yield(s) {
				return
			}
		}
	}
}
