package changelog

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Overlaps remembers how segments with common revisions compare, so that their data is read only once. A key consists of the names
// of two segments. Its value is the first revision with different changes, or 0 if they have the same changes.
type Overlaps map[string]int64

// comparer compares the changes in segments.
type comparer struct {
	overlaps Overlaps // can be nil
	recent   []hashed // the last pair, because a long segment is compared with many short ones
}

// hashed is a segment with a hash of the changes of each revision.
type hashed struct {
	name string
	sums map[int64][sha256.Size]byte
}

// firstDifference returns the first common revision for which two segments have different changes, or 0.
func (c *comparer) firstDifference(ctx context.Context, l *Log, d doubt) (revision int64, err error) {
	if names := slices.Concat(d.a.Recipients, d.b.Recipients); len(names) > 0 && !codec.HasIdentity(names, l.Identities) {
		return 0, codec.ErrNoIdentity
	}
	var both [2]hashed
	for i, m := range []*Manifest{d.a, d.b} {
		both[i].name = m.Name + m.StoredSHA256
		if at := slices.IndexFunc(c.recent, func(h hashed) bool { return h.name == both[i].name }); at >= 0 {
			both[i] = c.recent[at]
		} else {
			both[i].sums, err = l.hashes(ctx, m, m.First, m.Last)
			if err != nil {
				return 0, err
			}
		}
	}
	c.recent = both[:]
	for rev := d.first; rev <= d.last; rev++ {
		if both[0].sums[rev] != both[1].sums[rev] {
			return rev, nil
		}
	}
	return 0, nil
}
