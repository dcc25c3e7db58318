package usage

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// use returns the space that a key uses, without its name. at is its index in c.last.
func (c *counter) use(at uint32) KeyUse {
	l := c.last.At(int(at))
	u := KeyUse{Live: l.live(), Bytes: int64(l.bytes), Revisions: 1}
	if l.group&revised != 0 {
		older := c.older.At(int(l.more))
		u.Revisions, u.HistoryBytes = u.Revisions+int(older.count), int64(older.bytes)
	}
	return u
}

// listKeys adds the lists of single keys to u. It reads some keys again, because c has
// only their hashes.
func (c *counter) listKeys(ctx context.Context, keys *keyspace.File, r keyspace.Range, u *Usage) error {
	lists := u.keyLists()
	tops := make([][]uint32, len(lists))
	names := make(map[uint32]string)
	for i, list := range lists {
		tops[i] = c.top(list.amount)
		for _, at := range tops[i] {
			names[at] = ""
		}
	}
	if err := c.name(ctx, keys, r, names); err != nil {
		return err
	}
	for i, list := range lists {
		for _, at := range tops[i] {
			k := c.use(at)
			k.Key = names[at]
			*list.keys = append(*list.keys, k)
		}
		list.sort()
	}
	return nil
}

// top returns the indexes in c.last of the keys with the largest amounts.
func (c *counter) top(amount func(KeyUse) int64) []uint32 {
	limit := min(c.opts.Top, c.last.Len()) // Top may be any number
	r := ranking[uint32]{limit: limit, amount: func(at uint32) int64 { return amount(c.use(at)) }}
	for at := range uint32(c.last.Len()) {
		r.add(at)
	}
	return r.best
}

// name finds the names of the keys whose indexes in c.last are in names.
func (c *counter) name(ctx context.Context, keys *keyspace.File, r keyspace.Range, names map[uint32]string) error {
	r.KeysOnly, r.Needed = true, c.partsOf(names)
	wanted := maps.Clone(names) // digest reads it while names is written
	digest := func(records iter.Seq[*keyspace.Record]) map[uint32]string {
		var found map[uint32]string
		for rec := range records {
			value, known := c.keys.Get(c.keys.ID(rec.Key))
			if _, isWanted := wanted[value-1]; !known || !isWanted {
				continue
			}
			if found == nil {
				found = make(map[uint32]string)
			}
			found[value-1] = string(rec.Key)
		}
		return found
	}
	return keyspace.Scan(ctx, keys, r, digest, func(found map[uint32]string) error {
		maps.Copy(names, found)
		return nil
	})
}

// partsOf returns the revisions of the parts in which keys were first seen.
func (c *counter) partsOf(keys map[uint32]string) []mvccdb.RevisionRange {
	parts := make(map[int]bool)
	for at := range keys {
		next, _ := slices.BinarySearchFunc(c.starts, int(at)+1, func(s start, keys int) int { return cmp.Compare(s.keys, keys) })
		parts[next-1] = true
	}
	ranges := make([]mvccdb.RevisionRange, 0, len(parts))
	for _, i := range slices.Sorted(maps.Keys(parts)) {
		r := mvccdb.RevisionRange{First: c.starts[i].revision, Last: math.MaxInt64}
		if i+1 < len(c.starts) {
			r.Last = c.starts[i+1].revision
		}
		ranges = append(ranges, r)
	}
	return ranges
}
