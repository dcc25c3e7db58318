package dbfile

import (
	"crypto/sha256"
	"hash"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// TrailerHash hashes a snapshot of unknown length. The last bytes may be a
// trailer: the SHA-256 of all bytes before it.
type TrailerHash struct {
	hash hash.Hash // of all bytes except tail
	tail []byte    // the last bytes so far, at most as many as a trailer has
	Size int64     // number of bytes so far
}

// NewTrailerHash returns a hash without data.
func NewTrailerHash() *TrailerHash {
	return &TrailerHash{hash: sha256.New(), tail: make([]byte, 0, 2*sha256.Size)}
}

// Add adds bytes of the snapshot.
func (t *TrailerHash) Add(b []byte) {
	t.Size += int64(len(b))
	if len(b) >= sha256.Size {
		t.hash.Write(t.tail)
		t.hash.Write(b[:len(b)-sha256.Size])
		t.tail = append(t.tail[:0], b[len(b)-sha256.Size:]...)
		return
	}
	t.tail = append(t.tail, b...)
	if over := len(t.tail) - sha256.Size; over > 0 {
		t.hash.Write(t.tail[:over])
		t.tail = append(t.tail[:0], t.tail[over:]...)
	}
}

// Hashes are the size and the hashes of a snapshot.
type Hashes struct {
	FileSize       int64
	FileSHA256     [sha256.Size]byte // of all bytes
	DatabaseSHA256 [sha256.Size]byte // of all bytes except the trailer
	Trailer        []byte            // the SHA-256 at the end of the file, nil if its size shows that there is none
}

// Finish returns the hashes of all bytes that were added.
func (t *TrailerHash) Finish() Hashes {
	h := Hashes{FileSize: t.Size}
	if mvccdb.HasTrailer(t.Size) {
		h.Trailer = append(h.Trailer, t.tail...)
		h.DatabaseSHA256 = [sha256.Size]byte(t.hash.Sum(nil))
	}
	t.hash.Write(t.tail)
	t.tail = t.tail[:0]
	h.FileSHA256 = [sha256.Size]byte(t.hash.Sum(nil))
	if h.Trailer == nil {
		h.DatabaseSHA256 = h.FileSHA256
	}
	return h
}
