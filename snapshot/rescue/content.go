package rescue

import (
	"cmp"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// content is what the comparison with the WAL needs from the keys of a tree. It keeps only the keys that the WAL
// names, and those with a lease, so that it stays small for a large tree.
type content struct {
	file    *file
	tree    *mvccdb.DB
	written *written
	since   int64 // the first revision that recent can have

	last   map[uint64]change // the last change of each key that the WAL names
	recent []change          // the last puts, in their order
	leased map[uint64]change // the keys that exist and have a lease

	lastWithValue map[uint64]int64 // the last revision in recent with a hash

	inUse  mvccdb.PageSet // the pages of the tree
	zeros  zeroCount
	zeroed []*mvccdb.Damage
}

// change is a record with the fields of its value.
type change struct {
	record
	lease      int64
	size       int
	isCreation bool
}

// collect is a function for mvccdb.CheckOptions.Collect.
func (c *content) collect(b *mvccdb.Batch) func() error {
	changes := make([]change, 0, len(b.Records))
	var zeroed []*mvccdb.Damage
	var failed error
	for i := range b.Records {
		r := &b.Records[i]
		rec := record{rev: r.Rev, key: idOf(r.Key), isDeletion: r.Tombstone}
		if r.Rev.Main >= c.since || c.isNamed(rec.key) { // hashing all values would take as long as the check
			rec.hash = hashOf(r.Key, r.Value)
		}
		changes = append(changes, change{rec, r.Lease, len(r.Value), r.Version == 1})
		isZeroed, err := c.zeros.hasZeroedPage(r, c.tree.ZerosIn)
		failed = cmp.Or(failed, err)
		if isZeroed {
			zeroed = append(zeroed, &mvccdb.Damage{Page: r.Page, Offset: r.Offset, Bucket: mvccdb.KeyBucket, What: "a page or sector inside a value contains only zeros"})
		}
	}
	return func() error {
		c.zeroed = append(c.zeroed, zeroed...)
		for _, each := range changes {
			c.add(each)
		}
		return failed
	}
}

func (c *content) isNamed(key uint64) bool { return c.written.lastPut[key]+c.written.deleted[key] > 0 }

func (c *content) add(each change) {
	if c.isNamed(each.key) {
		c.last[each.key] = each
	}
	if each.lease != 0 {
		c.leased[each.key] = each
	} else {
		delete(c.leased, each.key)
	}
	if each.rev.Main >= c.since && !each.isDeletion {
		c.recent = append(c.recent, each)
		c.lastWithValue[each.hash] = each.rev.Main
	}
}
