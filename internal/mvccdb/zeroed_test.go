package mvccdb

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestTheOldestKeysWithZerosAreFoundInAnyOrder(t *testing.T) {
	t.Parallel()
	const free, busy = 1, 3 * zeroedRecords
	zeros := make([]byte, zeroBlock)
	for _, keys := range []int64{3, MaxZeroed, 3 * zeroedRecords} {
		var records []Record
		write := func(created int64, value []byte) {
			records = append(records, Record{Key: fmt.Append(nil, created), Value: value, CreateRevision: created})
			records[len(records)-1].Rev.Main = int64(len(records))
		}
		for created := range keys {
			write(created+1, zeros)
		}
		for range busy {
			write(2, zeros)
		}
		write(3, zeros) // only in a free page
		var table zeroedTable
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(records)) {
			table.add(&records[i], uint64(len(records)-i))
		}
		found := table.inUse(func(page uint64) bool { return page != free })
		if want := min(keys, MaxZeroed); int64(len(found.Values)) != want || (found.Cut == 0) != (keys == want) || found.Below() <= want {
			t.Fatalf("%d keys: found %d, and all below revision %d", keys, len(found.Values), found.Below())
		}
		for i, v := range found.Values {
			created, newest := int64(i+1), int64(i+1)
			if created == 2 {
				newest = keys + busy
			}
			if v.CreateRevision != created || v.Revision != newest {
				t.Errorf("%d keys: got %+v, want revision %d of key %d", keys, v, newest, created)
			}
		}
	}
}
