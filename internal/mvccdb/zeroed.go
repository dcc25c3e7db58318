package mvccdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
	"sync"
)

const (
	// zeroBlock is the length of the blocks of a value that are compared with zeros. Each zeroed sector covers one.
	zeroBlock = sectorSize / 2
	// MaxZeroed is the maximum length of ZeroedValues.Values.
	MaxZeroed = 128
	// zeroedRecords is the number of records at which a zeroedTable shrinks to half of them.
	zeroedRecords = 4096
	// zeroedPerKey is the number of records of one key above which only the newest one stays.
	zeroedPerKey = 16
)

// ZeroedValue is a stored value with a block of zeros. Either a disk has lost that block, or a client has written it.
type ZeroedValue struct {
	Key            []byte
	CreateRevision int64
	Revision       int64
	// IsImpossible means that the format of the value never has such a block.
	IsImpossible bool
	// IsReplaced is for a caller who finds that the key was written again or deleted.
	IsReplaced bool

	page uint64
}

// ZeroedValues has the newest such value of each key, even if that is not live. The impossible ones come first, and then the
// oldest keys.
type ZeroedValues struct {
	Values []ZeroedValue
	// Cut is the create revision from which keys may be missing, or 0.
	Cut int64
}

// Below returns the create revision below which no key is missing.
func (z *ZeroedValues) Below() int64 { return cmp.Or(z.Cut, math.MaxInt64) }

// limit removes all values but the first ones.
func (z *ZeroedValues) limit(n int) {
	for len(z.Values) > n {
		last := len(z.Values) - 1
		z.Cut, z.Values = min(z.Below(), z.Values[last].CreateRevision), z.Values[:last]
	}
}

// zeroedTable finds the values with a block of zeros among records in any order, with limited memory.
type zeroedTable struct {
	mu sync.Mutex
	ZeroedValues
}

// add adds a record. Several goroutines may call it at the same time.
func (t *zeroedTable) add(rec *Record, page uint64) {
	if !HasZeroBlock(rec.Value) {
		return
	}
	isImpossible := neverHasZeros(rec.Value)
	t.mu.Lock()
	defer t.mu.Unlock()
	if isImpossible || rec.CreateRevision < t.Below() {
		t.Values = append(t.Values, ZeroedValue{Key: bytes.Clone(rec.Key), CreateRevision: rec.CreateRevision, Revision: rec.Rev.Main, IsImpossible: isImpossible, page: page})
	}
	if len(t.Values) >= zeroedRecords {
		t.shrink()
	}
}

// compareZeroedKeys is the order of ZeroedValues.
func compareZeroedKeys(a, b ZeroedValue) int {
	switch {
	case a.IsImpossible == b.IsImpossible:
		return cmp.Or(cmp.Compare(a.CreateRevision, b.CreateRevision), bytes.Compare(a.Key, b.Key))
	case a.IsImpossible:
		return -1
	}
	return 1
}

// sort puts the newest record of each key first.
func (t *zeroedTable) sort() {
	slices.SortFunc(t.Values, func(a, b ZeroedValue) int {
		return cmp.Or(compareZeroedKeys(a, b), cmp.Compare(b.Revision, a.Revision))
	})
}

// shrink keeps the oldest keys. Only the end shows which pages are in use, so the newest record of a busy key counts as in use.
func (t *zeroedTable) shrink() {
	t.sort()
	kept := t.Values[:0]
	for rest := t.Values; len(rest) > 0; {
		n := 1
		for n < len(rest) && compareZeroedKeys(rest[0], rest[n]) == 0 {
			n++
		}
		ofKey := rest[:n]
		if n > zeroedPerKey {
			ofKey, ofKey[0].page = ofKey[:1], inUse
		}
		kept, rest = append(kept, ofKey...), rest[n:]
	}
	t.Values = kept
	t.limit(zeroedRecords / 2)
}

// inUse returns the values in the pages for which used returns true.
func (t *zeroedTable) inUse(used func(page uint64) bool) *ZeroedValues {
	t.Values = slices.DeleteFunc(t.Values, func(v ZeroedValue) bool { return v.page != inUse && !used(v.page) })
	t.sort()
	t.Values = slices.CompactFunc(t.Values, func(a, b ZeroedValue) bool { return compareZeroedKeys(a, b) == 0 })
	t.limit(MaxZeroed)
	return &ZeroedValues{t.Values, t.Cut}
}

// HasZeroBlock counts the blocks from the beginning of the value, so its answer does not depend on where the value is stored.
func HasZeroBlock(value []byte) bool {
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
