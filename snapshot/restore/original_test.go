package restore

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

// originalOf returns an original with random bytes, which the caller may change.
func originalOf(t *testing.T, size int) (*original, []byte) {
	t.Helper()
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	o, err := newOriginal(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	for piece := range slices.Chunk(b, 7001) {
		_, _ = o.Write(piece) // never fails
	}
	return o, b
}

func TestAnOriginalReadsLikeItsFile(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, taggedBlock, 3*taggedBlock + 32} {
		o, b := originalOf(t, size)
		if err := iotest.TestReader(io.NewSectionReader(o, 0, int64(size)), b); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		if n, err := o.ReadAt(make([]byte, size+taggedBlock), 0); n != size || !errors.Is(err, io.EOF) {
			t.Errorf("a read past the end of %d bytes returned %d, %v", size, n, err)
		}
	}
}

func TestAnOriginalNoticesEveryChange(t *testing.T) {
	t.Parallel()
	o, b := originalOf(t, 3*taggedBlock)
	whole := make([]byte, len(b))
	for at := range b {
		b[at] ^= 1
		_, err := o.ReadAt(whole, 0)
		if n, single := o.ReadAt(whole[:1], int64(at)); n > 0 || !errors.Is(err, ErrChanged) || !errors.Is(single, ErrChanged) {
			t.Fatalf("after a change of byte %d: %v, and %v", at, err, single)
		}
		b[at] ^= 1
	}
	for name, file := range map[string][]byte{"truncated": b[:len(b)-1], "reordered": slices.Concat(b[taggedBlock:], b[:taggedBlock])} {
		o.file = bytes.NewReader(file)
		if _, err := o.ReadAt(bytes.Clone(b), 0); !errors.Is(err, ErrChanged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
