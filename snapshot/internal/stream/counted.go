package stream

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
)

// Counted is a reader that counts and hashes the bytes that it returns.
type Counted struct {
	Src  io.Reader
	Hash hash.Hash // nil if the SHA-256 is computed elsewhere
	N    int64
	Err  error // error of src, except io.EOF
}

// NewCounted returns a reader of src that counts and hashes.
func NewCounted(src io.Reader) *Counted { return &Counted{Src: src, Hash: sha256.New()} }

func (c *Counted) Read(p []byte) (int, error) {
	n, err := c.Src.Read(p)
	if c.Hash != nil {
		c.Hash.Write(p[:n])
	}
	c.N += int64(n)
	if err != nil && err != io.EOF { // only the bare EOF is an end
		c.Err = err
	}
	return n, err
}

// Sum returns the SHA-256 in hexadecimal digits.
func (c *Counted) Sum() string { return hex.EncodeToString(c.Hash.Sum(nil)) }

// WithContext returns a reader that fails when ctx is done.
func WithContext(ctx context.Context, r io.Reader) io.Reader { return contextReader{ctx, r} }

type contextReader struct {
	ctx context.Context // of the caller that reads
	io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.Reader.Read(p)
}
