package rescue

import (
	"hash/crc32"
	"slices"
	"sort"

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

// idOf returns the hash that stands for a key.
func idOf(key []byte) uint64 { return hashOf(key, nil) }

// record is the place of a readable record in a file.
type record struct {
	rev    mvccdb.Revision
	key    uint64 // see idOf
	hash   uint64 // the hash of its key and value
	offset int64
	file   *file
	blanks uint16 // runs of zeros in a long value; a page of another commit usually adds some

	isDeletion bool
	isLoose    bool // the tree of its file does not contain its page
	isLong     bool // it ends on an overflow page, which has no header and may be from another commit
	isTorn     bool // its value is known to be wrong
	isPadded   bool // its value is probably wrong; see padding.go
	isFollowed bool // the next record follows its zeros, so a client has written them
}

func recordOf(r *mvccdb.Record) record {
	return record{rev: r.Rev, key: idOf(r.Key), hash: hashOf(r.Key, r.Value), offset: r.Offset, isDeletion: r.Tombstone}
}

func (r *record) equals(other *record) bool {
	return r.hash == other.hash && r.isDeletion == other.isDeletion
}

// isSummed reports whether the SHA-256 of a backup covers the record.
func (r *record) isSummed() bool { return r.file.isSummed() && !r.isLoose }

// leaf is a page of a file.
type leaf struct {
	file *file
	page int64
}

// leaf returns the page that has the header of the record.
func (r *record) leaf() leaf { return leaf{r.file, r.offset / int64(r.file.PageSize())} }

// changeSeveralKeys reports whether the copies of one revision disagree on its key.
func changeSeveralKeys(copies []record) bool {
	return slices.ContainsFunc(copies, func(rec record) bool { return rec.key != copies[0].key })
}

func (r *record) load() (mvccdb.Record, error) { return r.file.RecordAt(r.offset, r.rev) }

// from returns the sorted records from a revision on.
func from(records []record, rev mvccdb.Revision) []record {
	return records[sort.Search(len(records), func(i int) bool { return records[i].rev.Compare(rev) >= 0 }):]
}

// divide returns the sorted records up to a main revision, and those after it.
func divide(records []record, revision int64) (upTo, after []record) {
	after = from(records, mvccdb.Revision{Main: revision + 1})
	return records[:len(records)-len(after)], after
}

// copiesOf returns the sorted records that have a revision.
func copiesOf(records []record, rev mvccdb.Revision) []record {
	records = from(records, rev)
	n := 0
	for n < len(records) && records[n].rev == rev {
		n++
	}
	return records[:n]
}

// eachRevision iterates over the copies of each revision in sorted records.
func eachRevision(records []record) func(yield func([]record) bool) {
	return func(yield func([]record) bool) {
		for len(records) > 0 {
			n := 1
			for n < len(records) && records[n].rev == records[0].rev {
				n++
			}
			if !yield(records[:n]) {
				return
			}
			records = records[n:]
		}
	}
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
