package mvccdb

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
)

func TestReadHead(t *testing.T) {
	t.Parallel()
	const pages, large = 4, 64 << 10
	good := MetaPages(2, pages, usualPageSize, 0)
	onlySecond := MetaPages(2, pages, large, 0)
	clear(onlySecond[:large])
	random := bytes.Repeat([]byte{0xfe, 1, 2}, 1001)
	for name, tc := range map[string]struct {
		data   []byte
		extent int64
		want   error
		most   int // bytes that are read
	}{
		"a database":            {good, pages * usualPageSize, nil, usualPageSize + metaEnd},
		"only a late meta page": {onlySecond, pages * large, nil, large + metaEnd},
		"zeros":                 {make([]byte, 1<<20), 0, ErrDamaged, maxSystemPage + metaEnd},
		"text":                  {bytes.Repeat([]byte("text\n"), 1000), 0, ErrNotDatabase, sniffSize},
		"an unknown format":     {random, 0, ErrPacked, len(random)},
		"nothing":               {nil, 0, ErrNotDatabase, 0},
	} {
		for _, size := range []int64{0, int64(len(tc.data))} {
			r := bytes.NewReader(tc.data)
			whole, extent, err := ReadHead(r, size)
			if read := len(tc.data) - r.Len(); !errors.Is(err, tc.want) || extent != tc.extent || read > tc.most {
				t.Errorf("%s, size %d: got extent %d and %v after %d bytes", name, size, extent, err, read)
			}
			if again, err := io.ReadAll(whole); err != nil || !slices.Equal(again, tc.data) {
				t.Errorf("%s, size %d: read %d other bytes, %v", name, size, len(again), err)
			}
		}
	}
	whole, _, err := ReadHead(iotest.TimeoutReader(iotest.OneByteReader(bytes.NewReader(good))), 0) // fails only once
	if _, later := io.ReadAll(whole); err != nil || !errors.Is(later, iotest.ErrTimeout) {
		t.Errorf("a failed read: got %v, and then %v", err, later)
	}
}

func FuzzReadHead(f *testing.F) {
	f.Add(MetaPages(2, 4, minPageSize, 0))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, want := Open(bytes.NewReader(data), int64(len(data)))
		if _, _, err := ReadHead(bytes.NewReader(data), int64(len(data))); (err == nil) != (want == nil) {
			t.Errorf("got %v, but Open returns %v", err, want)
		}
	})
}
