package store

import (
	"context"
	"errors"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Delete implements Store.
func (s *S3) Delete(ctx context.Context, key string) error {
	err := s.retry(ctx, request{"delete object", "s3:DeleteObject", key}, func(ctx context.Context) error {
		return s.core().RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotExist) {
		return nil
	}
	return err
}

// deleteBatch implements batchDeleter.
func (s *S3) deleteBatch(ctx context.Context, keys []string) (gone map[string]bool) {
	if s.noBatches.Load() {
		return nil
	}
	results, err := s.core().RemoveObjectsWithIter(ctx, s.bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: s.prefix + key}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err != nil {
		return nil
	}
	gone = make(map[string]bool, len(keys))
	mayPass := false
	for r := range results {
		if r.Err != nil {
			mayPass = mayPass || isTransient(r.Err)
			continue
		}
		gone[strings.TrimPrefix(r.ObjectName, s.prefix)] = true
		if r.DeleteMarker {
			s.transport.keepsVersions.Store(true)
		}
	}
	s.noBatches.Store(len(gone) == 0 && !mayPass)
	return gone
}

// versionAdvice implements versioner. If it may not ask, it knows only what earlier deletions have shown.
func (s *S3) versionAdvice(ctx context.Context) string {
	versioned := s.transport.keepsVersions.Load()
	if config, err := s.core().GetBucketVersioning(ctx, s.bucket); err == nil {
		versioned = config.Enabled()
	}
	if !versioned {
		return ""
	}
	return "the bucket keeps old versions, so deleting frees no space until a lifecycle rule removes them: " +
		"it needs NoncurrentVersionExpiration, and Expiration with ExpiredObjectDeleteMarker"
}
