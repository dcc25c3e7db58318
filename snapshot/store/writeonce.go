package store

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
)

// putOrConfirm calls put with the data of src. If the store refuses to replace an object that has exactly this data, that is a
// success: an earlier attempt has stored it, and its response was lost.
func putOrConfirm(ctx context.Context, s Store, key string, src io.Reader, put func(io.Reader) (int64, error)) (int64, error) {
	sent := &hashed{src: src}
	n, refusal := put(sent)
	if !errors.Is(refusal, ErrProtected) {
		return n, refusal
	}
	body, size, err := s.Get(ctx, key)
	if err != nil {
		if IsTransient(err) {
			return n, err
		}
		return n, refusal
	}
	defer body.Close()
	stored := &hashed{src: body}
	stored.sum.SetSeed(sent.sum.Seed())
	if _, err := io.Copy(io.Discard, io.MultiReader(sent, stored)); err != nil {
		return n, err
	}
	if sent.sum.Sum64() != stored.sum.Sum64() {
		return n, refusal
	}
	return size, nil
}

// hashed hashes what is read, with a random seed. It repeats the end or the error of its source.
type hashed struct {
	src io.Reader
	sum maphash.Hash
	err error
}

func (h *hashed) Read(p []byte) (n int, _ error) {
	if h.err == nil {
		n, h.err = h.src.Read(p)
		_, _ = h.sum.Write(p[:n]) // never fails
	}
	return n, h.err
}
