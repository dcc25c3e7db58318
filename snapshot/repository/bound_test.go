package repository

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"
)

// Others can write to a repository, so a manifest can contain any size.
func TestASnapshotIsBoundedByAnySizeInItsManifest(t *testing.T) {
	t.Parallel()
	for size, want := range map[int64]error{1: errLarger, 3: nil, math.MaxInt64 - 1: nil, math.MaxInt64: nil} {
		bound, _ := (&Manifest{SnapshotBytes: size}).Bound(strings.NewReader("abc"), false, 3)
		if text, err := io.ReadAll(bound); !errors.Is(err, want) || string(text) != "abc"[:min(size, 3)] {
			t.Errorf("%d bytes: read %q, %v; want %v", size, text, err, want)
		}
	}
}
