package keyspace

import (
	"bytes"
	"context"
	"hash/maphash"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Diff is [Join] for the keys whose values differ, or that exist on only one side. It returns the number of all keys.
//
// Of two files, it first compares hashes of the values in one pass each, so that equal keys are neither sorted nor read again.
func Diff(ctx context.Context, a, b Side, fn func(a, b *Record) error) (compared int, err error) {
	hashes := hashValues(ctx, a, b)
	if hashes != nil {
		a.Range.only, b.Range.only = hashes.differs(a.Range.Prefix), hashes.differs(b.Range.Prefix)
		var differing int
		compared, differing = hashes.count()
		if differing == 0 {
			return compared, nil
		}
	}
	_, err = Join(ctx, a, b, func(before, after *Record) error {
		if hashes == nil {
			compared++
		}
		if before != nil && after != nil && bytes.Equal(before.Value, after.Value) {
			return nil
		}
		return fn(before, after)
	})
	return compared, err
}

// fileOf returns the file that a source is or wraps, or nil.
func fileOf(s Source) *File {
	if wrapper, ok := s.(interface{ Unwrap() Source }); ok {
		return fileOf(wrapper.Unwrap())
	}
	f, _ := s.(*File)
	return f
}

// valueHashes has a random hash of 64 bits for the value of each key on each of two sides, or 0 if the side lacks the key.
// It takes about 35 bytes for a key.
type valueHashes struct {
	seed   maphash.Seed
	places *mvccdb.Keys // value: the number of the pair, plus one
	chunks []*[chunkPairs][2]uint64
}

// chunkPairs is the number of pairs in a chunk. One slice would need its memory twice when it grows.
const chunkPairs = 1024

// hashValues returns nil unless both sides are files and can be read. Join then reports an error as that of its source.
func hashValues(ctx context.Context, a, b Side) *valueHashes {
	fileA, fileB := fileOf(a.Source), fileOf(b.Source)
	if fileA == nil || fileB == nil {
		return nil
	}
	h := &valueHashes{seed: maphash.MakeSeed(), places: mvccdb.NewKeys()}
	h.places.GrowFast = true
	if h.add(ctx, 0, fileA, a.Range) != nil || h.add(ctx, 1, fileB, b.Range) != nil {
		return nil
	}
	return h
}

// hashedBatch are the revisions in a part of a file.
type hashedBatch struct {
	ids    []mvccdb.KeyID
	hashes []uint64
	newest int64
}

// add reads one side.
func (h *valueHashes) add(ctx context.Context, side int, f *File, r Range) error {
	if _, err := f.compacted(ctx, r.Revision); err != nil {
		return err
	}
	newest := int64(0)
	err := mvccdb.Scan(ctx, f.DB, f.options(), func(b *mvccdb.Batch) (hashedBatch, error) { return h.digest(b, r), nil }, func(b hashedBatch) error {
		newest = max(newest, b.newest)
		for _, id := range b.ids {
			h.places.Prefetch(id)
		}
		for i, id := range b.ids {
			h.pairOf(id)[side] = b.hashes[i]
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.checkReached(newest)
}

// digest hashes the revisions in a batch. Several goroutines may call it at the same time.
func (h *valueHashes) digest(b *mvccdb.Batch, r Range) hashedBatch {
	found := hashedBatch{ids: make([]mvccdb.KeyID, 0, len(b.Records)), hashes: make([]uint64, 0, len(b.Records))}
	for i := range b.Records {
		rec := &b.Records[i]
		found.newest = rec.Rev.Main
		if !r.selects(rec) {
			continue
		}
		hash := uint64(0)
		if !rec.Tombstone {
			hash = max(maphash.Bytes(h.seed, rec.Value), 1)
		}
		found.ids, found.hashes = append(found.ids, h.places.ID(rec.Key[len(r.Prefix):])), append(found.hashes, hash)
	}
	return found
}

// pairOf returns the hashes of a key. It adds a new key.
func (h *valueHashes) pairOf(id mvccdb.KeyID) *[2]uint64 {
	place := h.places.Value(id)
	if *place == 0 {
		*place = uint32(h.places.Len())
		if h.places.Len() > len(h.chunks)*chunkPairs {
			h.chunks = append(h.chunks, new([chunkPairs][2]uint64))
		}
	}
	return h.pairAt(*place)
}

func (h *valueHashes) pairAt(place uint32) *[2]uint64 {
	return &h.chunks[(place-1)/chunkPairs][(place-1)%chunkPairs]
}

// count returns the number of keys that exist on at least one side, and that of the differing ones.
func (h *valueHashes) count() (keys, differing int) {
	for _, chunk := range h.chunks {
		for _, pair := range chunk {
			if pair != [2]uint64{} {
				keys++
			}
			if pair[0] != pair[1] {
				differing++
			}
		}
	}
	return keys, differing
}

// differs returns a function that reports whether a key with a prefix differs. It is safe for concurrent use.
func (h *valueHashes) differs(prefix string) func(key []byte) bool {
	return func(key []byte) bool {
		place, known := h.places.Get(h.places.ID(key[len(prefix):]))
		return !known || h.pairAt(place)[0] != h.pairAt(place)[1]
	}
}
