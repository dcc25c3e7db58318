package rescue

import (
	"bytes"
	"context"
	"hash/crc32"
	"sync/atomic"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// hashOf returns a hash of a key with a value. It finds accidents, not forgeries.
func hashOf(key, value []byte) uint64 {
	const spread = 0x9e3779b1 // keeps the length from cancelling a change of the first byte
	sum := func(t *crc32.Table) uint64 {
		return uint64(crc32.Update(crc32.Update(uint32(len(key))*spread, t, key), t, value))
	}
	return sum(crc32.IEEETable)<<32 | sum(crc32.MakeTable(crc32.Castagnoli))
}

// put identifies a key with a value.
type put struct {
	key  mvccdb.KeyID
	hash uint64 // 0 if a request keeps the value
	size int    // of the value
}

// change is a revision of a tree.
type change struct {
	revision int64
	puts     []put
	isUpdate bool   // it changes a key that exists
	deleted  []byte // the first key that it deletes
	lease    int64  // that this key had
}

// content is what the comparison with the history needs of the keys of a tree.
type content struct {
	tree    *mvccdb.DB
	ids     *mvccdb.Keys // only computes IDs
	from    int64        // the first revision in changes
	changes []change
	leased  map[mvccdb.KeyID]leased // the live keys with a lease

	zeroed   []*mvccdb.Damage
	ownZeros atomic.Int64
}

type leased struct{ lease, revision int64 }

// newContent returns a content that keeps enough changes for a window with this number of entries.
func newContent(ctx context.Context, tree *mvccdb.DB, ids *mvccdb.Keys, entries int) (*content, error) {
	c := &content{tree: tree, ids: ids, leased: map[mvccdb.KeyID]leased{}}
	last, err := tree.LastRecord(ctx)
	if last != nil {
		c.from = last.Rev.Main - int64(entries) - entriesAhead
	}
	return c, err
}

// collect is a function for mvccdb.CheckOptions.Collect.
func (c *content) collect(b *mvccdb.Batch) func() error {
	type mark struct {
		put
		leased
		isUpdate, isDeletion bool
		name                 []byte
	}
	marks := make([]mark, 0, len(b.Records))
	var zeroed []*mvccdb.Damage
	var failed error
	for i := range b.Records {
		r := &b.Records[i]
		if len(r.Key) == 0 { // from a restore with a bump
			continue
		}
		m := mark{put: put{key: c.ids.ID(r.Key), size: len(r.Value)}, leased: leased{r.Lease, r.Rev.Main}, isUpdate: r.Version > 1, isDeletion: r.Tombstone}
		switch {
		case r.Rev.Main < c.from:
		case r.Tombstone:
			m.name = bytes.Clone(r.Key)
		default:
			m.hash = hashOf(r.Key, r.Value)
		}
		marks = append(marks, m)
		if d, err := c.findLostPage(r); err != nil {
			failed = err
		} else if d != nil {
			zeroed = append(zeroed, d)
		}
	}
	return func() error {
		c.zeroed = append(c.zeroed, zeroed...)
		for _, m := range marks {
			lease := c.leased[m.key].lease
			if m.lease != 0 {
				c.leased[m.key] = m.leased
			} else if lease != 0 {
				delete(c.leased, m.key)
			}
			if m.revision < c.from {
				continue
			}
			if n := len(c.changes); n == 0 || c.changes[n-1].revision != m.revision {
				c.changes = append(c.changes, change{revision: m.revision})
			}
			switch last := &c.changes[len(c.changes)-1]; {
			case !m.isDeletion:
				last.puts, last.isUpdate = append(last.puts, m.put), last.isUpdate || m.isUpdate
			case last.deleted == nil:
				last.deleted, last.lease = m.name, lease
			}
		}
		return failed
	}
}

// ownZerosPerPage is the number of values with zeros of their own among which one may look like a lost page.
const ownZerosPerPage = 50

// enoughOwnZeros is the number of such values after which the search ends.
const enoughOwnZeros = 100 * ownZerosPerPage

// findLostPage returns damage if a page of zeros is in the middle of a record.
func (c *content) findLostPage(r *mvccdb.Record) (*mvccdb.Damage, error) {
	if c.ownZeros.Load() > enoughOwnZeros {
		return nil, nil
	}
	zeros, err := c.tree.ZerosIn(r)
	if zeros == mvccdb.OwnZeros {
		c.ownZeros.Add(1)
	}
	if zeros != mvccdb.ZeroedPage {
		return nil, err
	}
	return &mvccdb.Damage{Page: r.Page, Offset: r.Offset, Bucket: mvccdb.KeyBucket, First: r.Rev, What: "a page or sector inside a value contains only zeros"}, nil
}

// lostPages returns the records with a page of zeros, unless so many values contain zeros that it may be chance.
func (c *content) lostPages() []*mvccdb.Damage {
	if int64(len(c.zeroed))*ownZerosPerPage <= c.ownZeros.Load() {
		return nil
	}
	return c.zeroed
}
