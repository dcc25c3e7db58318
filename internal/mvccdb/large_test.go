package mvccdb

import (
	"bytes"
	"math"
	"os"
	"testing"
)

// If a database is too large to examine, its oldest keys are still found, but
// some may be missing.
func TestTheOldestKeysOfAVeryLargeDatabase(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("../../test/support/snapshottest/testdata/kubernetes.db")
	if err != nil {
		t.Fatal(err)
	}
	var complete, large pageStream
	complete.write(b)
	want, err := complete.finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const first = 16 << 10
	large.write(b[:first])
	large.summaries.size += streamMemory
	large.write(b[first:])
	got, err := large.finish(t.Context())
	if err != nil || got.Unexamined == "" || got.Origins.Below != 0 {
		t.Fatalf("%+v, %v; want Unexamined to be set, and Below to be 0", got, err)
	}
	same := 0
	for _, o := range got.Origins.Oldest {
		for _, w := range want.Origins.Oldest {
			if o.CreateRevision == w.CreateRevision && o.UID != nil && bytes.Equal(o.UID, w.UID) {
				same++
			}
		}
	}
	if same < 32 {
		t.Errorf("found %d of %d objects, want at least 32", same, len(want.Origins.Oldest))
	}
}

// Stored returns the size in bytes of what the examination stores of a database.
func Stored(b []byte) int64 {
	var s pageStream
	s.write(b)
	return s.summaries.size
}

// A summary returns every revision as it was, also the highest one.
func TestASpanIsStoredWithoutLoss(t *testing.T) {
	t.Parallel()
	marks := []mark{{}, {Revision{1, 0}, true}, {Revision{1 << 40, 300}, false}, {Revision{math.MaxInt64, math.MaxInt64}, true}}
	for i, first := range marks {
		for _, last := range marks[i:] {
			want := span{first: first, last: last, count: math.MaxUint16, tombstones: 2, overflow: streamOverflow}
			if got := appendSpan(nil, &want).span(); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	}
}
