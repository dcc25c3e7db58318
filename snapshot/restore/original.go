package restore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// taggedBlock is the number of bytes for which an original stores one tag. It is the usual size of a page.
const taggedBlock = 4096

// original replaces the temporary copy of a snapshot that is a local file. Write gets the bytes whose SHA-256 is checked, and only stores
// a tag for each block: 2 MiB for each GiB. ReadAt reads the file again, and returns ErrChanged if a block has another tag.
//
// The tags are those of GMAC with a random key, so even somebody who can write to the file cannot change it unnoticed. They never
// leave the process, so they can share a nonce. After the last Write, ReadAt is safe for concurrent use.
type original struct {
	file io.ReaderAt
	mac  cipher.AEAD
	tags []uint64
	rest []byte // after the last whole block
}

func newOriginal(file io.ReaderAt) (*original, error) {
	key := make([]byte, 16)
	_, _ = rand.Read(key) // never fails
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	mac, err := cipher.NewGCM(block)
	return &original{file: file, mac: mac}, err
}

func (o *original) tagOf(block []byte) uint64 {
	var m struct {
		nonce [12]byte
		tag   [16]byte
	}
	return binary.LittleEndian.Uint64(o.mac.Seal(m.tag[:0], m.nonce[:], nil, block))
}

// Write adds the next bytes of the file.
func (o *original) Write(b []byte) (int, error) {
	left := b
	if len(o.rest) > 0 {
		left = slices.Concat(o.rest, b)
	}
	for ; len(left) >= taggedBlock; left = left[taggedBlock:] {
		o.tags = append(o.tags, o.tagOf(left[:taggedBlock]))
	}
	o.rest = append(o.rest[:0], left...)
	return len(b), nil
}

// ReadAt returns the bytes that Write has got.
func (o *original) ReadAt(b []byte, offset int64) (n int, err error) {
	tagged := int64(len(o.tags)) * taggedBlock
	for n < len(b) {
		at := offset + int64(n)
		inBlock, whole := at%taggedBlock, min(int64(len(b)-n), tagged-at)/taggedBlock*taggedBlock
		switch {
		case at < 0 || at >= tagged+int64(len(o.rest)):
			return n, io.EOF
		case at >= tagged:
			n += copy(b[n:], o.rest[inBlock:])
		case inBlock == 0 && whole > 0:
			err = o.readBlocks(b[n:][:whole], at)
			n += int(whole)
		default:
			block := make([]byte, taggedBlock)
			err = o.readBlocks(block, at-inBlock)
			n += copy(b[n:], block[inBlock:])
		}
		if err != nil {
			return 0, err
		}
	}
	return n, nil
}

// readBlocks reads whole blocks, and checks their tags.
func (o *original) readBlocks(b []byte, offset int64) error {
	n, err := o.file.ReadAt(b, offset)
	if n < len(b) && !errors.Is(err, io.EOF) {
		return err
	}
	for i, tag := range o.tags[offset/taggedBlock:][:len(b)/taggedBlock] {
		if n < len(b) || o.tagOf(b[i*taggedBlock:][:taggedBlock]) != tag {
			return hint.With(ErrChanged, changedHint)
		}
	}
	return nil
}
