package repository

import (
	"context"
	"io"
	"path"
	"sync"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// attached is a store that answers a request for a signature with the copy in the metadata of its record. It serves one command.
type attached struct {
	store.Store
	signing Signing
	listed  func(key string) store.Object

	mu         sync.Mutex
	signatures map[string][]byte // by key
}

// Get implements store.Store.
func (s *attached) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if signature := s.signature(key); signature != nil {
		return bodyOf(signature)
	}
	body, size, err := s.Store.Get(ctx, key)
	if err != nil || !isRecord(key) {
		return body, size, err
	}
	signature := archive.AttachedSignature(body)
	record, err := readBody(body, size, key, MaxManifest)
	if err != nil {
		return nil, 0, err
	}
	if (!archive.IsIdle(key) && !s.isListed(key, record, signature)) || s.signing.check(path.Base(key), record, signature) != nil {
		signature = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signatures[key+SignatureSuffix] = signature
	return bodyOf(record)
}

func (s *attached) signature(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signatures[key]
}

// isListed reports whether the listing shows that the signature of a record is still stored, because a restore reads that object.
// If ETags are not checksums, the signature must not be newer than the record.
func (s *attached) isListed(key string, record, signature []byte) bool {
	listedRecord, listedSignature := s.listed(key), s.listed(key+SignatureSuffix)
	if matchesETag(record, listedRecord) {
		return matchesETag(signature, listedSignature)
	}
	return listedSignature.Size == int64(len(signature)) && !listedSignature.Modified.After(listedRecord.Modified)
}
