package mvccdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// zeroBlock is the length of the blocks of a value that are compared with zeros. Each zeroed sector covers one.
	zeroBlock = sectorSize / 2
	// maxZeroed limits the records in a zeroedTable.
	maxZeroed = 4096
)

// ZeroedValue is a stored value with a block of zeros. Either a disk has lost that block, or a client has written it.
type ZeroedValue struct {
	Key      []byte
	Revision int64
	// IsImpossible means that the format of the value never has such a block.
	IsImpossible bool

	page uint64
}

// ZeroedValues are those of a database, also of old revisions. The impossible ones come first, and then the oldest.
type ZeroedValues struct {
	Values     []ZeroedValue
	IsComplete bool
}

// zeroedTable finds the values with a block of zeros among records in any order, with limited memory.
type zeroedTable struct {
	mu     sync.Mutex
	values []ZeroedValue
	isFull atomic.Bool // only impossible values are still added, up to twice maxZeroed
}

// add adds a record. Several goroutines may call it at the same time.
func (t *zeroedTable) add(rec *Record, page uint64) {
	if !hasZeroBlock(rec.Value) {
		return
	}
	isImpossible := neverHasZeros(rec.Value)
	if t.isFull.Load() && !isImpossible {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.values) < 2*maxZeroed {
		t.values = append(t.values, ZeroedValue{bytes.Clone(rec.Key), rec.Rev.Main, isImpossible, page})
	}
	t.isFull.Store(len(t.values) >= maxZeroed)
}

// inUse returns the values in the pages for which used returns true.
func (t *zeroedTable) inUse(used func(page uint64) bool) *ZeroedValues {
	values := slices.DeleteFunc(t.values, func(v ZeroedValue) bool { return v.page != inUse && !used(v.page) })
	rank := map[bool]int{false: 1}
	slices.SortFunc(values, func(a, b ZeroedValue) int {
		return cmp.Or(cmp.Compare(rank[a.IsImpossible], rank[b.IsImpossible]), cmp.Compare(a.Revision, b.Revision))
	})
	return &ZeroedValues{values, !t.isFull.Load()}
}

// hasZeroBlock counts the blocks from the beginning of the value, so its answer does not depend on where the value is stored.
func hasZeroBlock(value []byte) bool {
	for ; len(value) >= zeroBlock; value = value[zeroBlock:] {
		if binary.NativeEndian.Uint64(value) == 0 && allZero(value[:zeroBlock]) {
			return true
		}
	}
	return false
}

// neverHasZeros reports whether a value is an encrypted object of Kubernetes, or one in JSON that is not just padded.
func neverHasZeros(value []byte) bool {
	isObject := bytes.HasPrefix(value, []byte(`{"apiVersion":"`)) ||
		(bytes.HasPrefix(value, []byte(`{"kind":"`)) && bytes.Contains(value[:zeroBlock], []byte(`"apiVersion":"`)))
	return bytes.HasPrefix(value, []byte("k8s:enc:")) || (isObject && !json.Valid(bytes.TrimRight(value, "\x00")))
}
