package chunked_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb/chunked"
)

func TestAListKeepsItsValuesInPlace(t *testing.T) {
	const count = 10_000
	var l chunked.List[int]
	first := l.Append(0)
	for i := 1; i < count; i++ {
		l.Append(i)
	}
	if l.Len() != count || l.At(0) != first {
		t.Errorf("%d values, the first one moved: %v; want %d in place", l.Len(), l.At(0) != first, count)
	}
	for i := range count {
		if *l.At(i) != i {
			t.Fatalf("value %d is %d", i, *l.At(i))
		}
	}
}
