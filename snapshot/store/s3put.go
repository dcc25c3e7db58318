package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Put implements Store: small objects go in one request, others in parts that
// are joined only after the source has ended.
func (s *S3) Put(ctx context.Context, key string, src io.Reader, opts PutOptions) (int64, error) {
	return putOrConfirm(ctx, s, key, src, func(src io.Reader) (int64, error) { return s.send(ctx, key, src, opts) })
}

func (s *S3) send(ctx context.Context, key string, src io.Reader, opts PutOptions) (int64, error) {
	opts = opts.plan()
	first, ended, err := readPart(src, opts)
	if err != nil {
		return 0, fmt.Errorf("put %s: %w", s.URL()+key, err)
	}
	if ended {
		return int64(len(first)), s.putWhole(ctx, key, first, opts)
	}
	return s.putParts(ctx, key, first, src, opts)
}

// tryChecksums runs fn with the current checksum, and with the next one if the store
// does not support the current one.
func (s *S3) tryChecksums(fn func(checksum) error) error {
	c := checksum(s.checker.Load())
	first := fn(c)
	err := first
	for err != nil && refusesChecksum(err) {
		next, ok := c.next()
		if !ok {
			return first // it was not the checksum
		}
		c = next
		if err = fn(c); err == nil {
			s.checker.Store(int32(c))
		}
	}
	return err
}

func (s *S3) putWhole(ctx context.Context, key string, body []byte, opts PutOptions) error {
	req := request{"put object", "s3:PutObject", key}
	return s.tryChecksums(func(c checksum) error {
		sums := c.sum(body, s.secure())
		put := s.putOptions(opts)
		for name := range sums.header {
			put.UserMetadata[name] = sums.value
		}
		put.DisableContentSha256 = true // what there is to sign is in sums
		return s.retry(ctx, req, func(ctx context.Context) error {
			_, err := s.core().PutObject(ctx, s.bucket, s.prefix+key, bytes.NewReader(body), int64(len(body)), sums.md5, sums.sha256, put)
			return err
		})
	})
}

func (s *S3) putOptions(opts PutOptions) minio.PutObjectOptions {
	meta := maps.Clone(opts.Metadata)
	if meta == nil {
		meta = map[string]string{}
	}
	return minio.PutObjectOptions{UserMetadata: meta, ServerSideEncryption: s.sse}
}

func (s *S3) secure() bool { return s.endpoint.Scheme == "https" }

// upload is one multipart upload under way.
type upload struct {
	*S3
	key, id string
	check   checksum

	mu    sync.Mutex
	parts []minio.CompletePart
}

// putParts uploads first and the rest of src in parts and joins them. The first
// part goes alone, to find out whether the store supports the checksum.
func (s *S3) putParts(ctx context.Context, key string, first []byte, src io.Reader, opts PutOptions) (n int64, err error) {
	var u *upload
	defer func() {
		if err != nil && u != nil {
			err = errors.Join(err, u.abort(ctx))
		}
	}()
	err = s.tryChecksums(func(c checksum) error {
		if u != nil {
			if err := u.abort(ctx); err != nil {
				return err
			}
		}
		u, err = s.begin(ctx, key, c, opts)
		if err != nil {
			return err
		}
		return u.put(ctx, 1, first)
	})
	if err != nil {
		return 0, err
	}
	n, err = sendRest(ctx, s.URL()+key, first, src, opts, u.put)
	n += int64(len(first))
	if err != nil {
		return n, err
	}
	return n, u.complete(ctx, n)
}

func (s *S3) begin(ctx context.Context, key string, c checksum, opts PutOptions) (*upload, error) {
	put := s.putOptions(opts)
	if name := c.algorithm(); name != "" {
		put.UserMetadata["X-Amz-Checksum-Algorithm"] = name
	}
	u := &upload{S3: s, key: key, check: c}
	err := s.retry(ctx, request{"begin upload of", "s3:PutObject", key}, func(ctx context.Context) (err error) {
		u.id, err = s.core().NewMultipartUpload(ctx, s.bucket, s.prefix+key, put)
		return err
	})
	if err != nil {
		return nil, err
	}
	return u, nil
}

// put uploads one part.
func (u *upload) put(ctx context.Context, number int, body []byte) error {
	sums := u.check.sum(body, u.secure())
	put := minio.PutObjectPartOptions{
		Md5Base64: sums.md5, Sha256Hex: sums.sha256, CustomHeader: sums.header, SSE: u.sse,
		DisableContentSha256: true, // what there is to sign is in sums
	}
	req := request{fmt.Sprintf("put part %d of", number), "s3:PutObject", u.key}
	return u.retry(ctx, req, func(ctx context.Context) error {
		part, err := u.core().PutObjectPart(ctx, u.bucket, u.prefix+u.key, u.id, number, bytes.NewReader(body), int64(len(body)), put)
		if err != nil {
			return err
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		u.parts = append(u.parts, u.check.completed(number, part.ETag, sums))
		return nil
	})
}

// complete joins the parts. Google checks the checksum of each part, but refuses a list of parts that repeats them.
func (u *upload) complete(ctx context.Context, size int64) error {
	err := u.join(ctx, size)
	isRefused := refusesChecksum(err) || strings.HasPrefix(minio.ToErrorResponse(cause(err)).Code, "Malformed")
	if !isRefused || u.check.algorithm() == "" {
		return err
	}
	for i, part := range u.parts {
		u.parts[i] = minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag}
	}
	if again := u.join(ctx, size); minio.ToErrorResponse(cause(again)).StatusCode != http.StatusBadRequest {
		return again
	}
	if next, ok := u.check.next(); ok {
		u.checker.Store(int32(next))
		err = fmt.Errorf("%w; %w", err, ErrSendAgain)
	}
	return hint.With(err, "try --%ss3-checksum md5", u.opts.FlagPrefix)
}

// join sends the list of parts. If the response to the first attempt was lost, the
// upload no longer exists, but the object does.
func (u *upload) join(ctx context.Context, size int64) error {
	slices.SortStableFunc(u.parts, func(a, b minio.CompletePart) int { return a.PartNumber - b.PartNumber })
	put := minio.PutObjectOptions{}
	if u.sse != nil && u.sse.Type() == encrypt.SSEC {
		put.ServerSideEncryption = u.sse
	}
	return u.retry(ctx, request{"complete upload of", "s3:PutObject", u.key}, func(ctx context.Context) error {
		_, err := u.core().CompleteMultipartUpload(ctx, u.bucket, u.prefix+u.key, u.id, u.parts, put)
		if minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
			if info, statErr := u.stat(ctx, u.key); statErr == nil && info.Size == size {
				return nil
			}
		}
		return err
	})
}

// abort removes the parts, even if ctx is done.
func (u *upload) abort(ctx context.Context) error {
	ctx, cancel := ForCleanUp(ctx, abortTimeout)
	defer cancel()
	return u.Abort(ctx, Upload{Key: u.key, ID: u.id})
}
