package keyspace_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/gendb"
)

func TestDiffIsJoinWithoutEqualValues(t *testing.T) {
	f := newFixture(t)
	below := func(prefix string) keyspace.Side {
		return keyspace.Side{Source: f.file, Range: keyspace.Range{Prefix: prefix}}
	}
	for _, sides := range [][2]keyspace.Side{
		{side(f.file, compactAt), side(f.file, 0)},
		{side(f.file, 0), side(f.file, f.last-10)},
		{side(f.file, 200), side(f.file, 201)},
		{side(f.file, 0), side(f.file, 0)},
		{side(f.file, f.last-10), side(f.live, 0)},
		{below("/a/"), below("/a/1")},
	} {
		var got, want []string
		keys := 0
		_, joinErr := keyspace.Join(t.Context(), sides[0], sides[1], func(a, b *keyspace.Record) error {
			keys++
			if a == nil || b == nil || !bytes.Equal(a.Value, b.Value) {
				want = append(want, fmt.Sprint(a, b))
			}
			return nil
		})
		compared, err := keyspace.Diff(t.Context(), sides[0], sides[1], func(a, b *keyspace.Record) error {
			got = append(got, fmt.Sprint(a, b))
			return nil
		})
		if err := errors.Join(joinErr, err); err != nil || compared != keys || !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, %d keys, %q; want %d keys, %q", sides, err, compared, got, keys, want)
		}
	}
	for revision, want := range map[int64]error{f.last + 1: keyspace.ErrFuture, compactAt - 1: keyspace.ErrCompacted} {
		if _, err := keyspace.Diff(t.Context(), side(f.file, revision), side(f.file, revision), nil); !errors.Is(err, want) {
			t.Errorf("revision %d: got %v, want %v", revision, err, want)
		}
	}
}

// countedFile counts the reads of a file.
type countedFile struct {
	*bytes.Reader
	reads atomic.Int64
}

func (f *countedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.reads.Add(1)
	return f.Reader.ReadAt(b, offset)
}

func TestSmallKeysTakeFewReads(t *testing.T) {
	const keys = 5000
	path := filepath.Join(t.TempDir(), "db")
	scattered := func(i int) (string, []byte) { return fmt.Sprint("/a/", i*7919%keys), []byte("v") }
	if err := gendb.Write(t.Context(), path, gendb.Options{Keys: keys, Object: scattered}); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	counted := &countedFile{Reader: bytes.NewReader(data)}
	db, err := mvccdb.Open(counted, counted.Size())
	if err != nil {
		t.Fatal(err)
	}
	file := &keyspace.File{DB: db}
	for _, revision := range []int64{0, keys - 2} { // equal, and without the last keys
		_, err = keyspace.Diff(t.Context(), side(file, revision), side(file, 0), func(_, _ *keyspace.Record) error { return nil })
		if reads := counted.reads.Swap(0); err != nil || reads > keys/20 {
			t.Errorf("Diff at revision %d: %v, %d reads for %d keys", revision, err, reads, keys)
		}
	}
	_, err = file.Each(t.Context(), keyspace.Range{}, func(*keyspace.Record) error { return nil })
	if reads := counted.reads.Load(); err != nil || reads > keys+keys/20 {
		t.Errorf("Each: %v, %d reads for %d keys", err, reads, keys)
	}
}
