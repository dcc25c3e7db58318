package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// maxCopy is the largest object that S3 copies in one request.
const maxCopy = 5 << 30

func (s *S3) getOptions() minio.GetObjectOptions {
	opts := minio.GetObjectOptions{}
	if s.sse != nil && s.sse.Type() == encrypt.SSEC {
		opts.ServerSideEncryption = s.sse
	}
	return opts
}

// Get implements Store. If the connection breaks, the download resumes. It fails
// after RetryFor without enough progress.
func (s *S3) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	var body io.ReadCloser
	var info minio.ObjectInfo
	err := s.retry(ctx, request{"get object", "s3:GetObject", key}, func(ctx context.Context) (err error) {
		body, info, _, err = s.core().GetObject(ctx, s.bucket, s.prefix+key, s.getOptions())
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	if info.Size < 0 {
		return nil, 0, errors.Join(fmt.Errorf("get object %s: the store did not return the size of the object", s.URL()+key), body.Close())
	}
	d := &download{remote: s.remote, ctx: ctx, key: key, size: info.Size, body: body}
	d.reopen = func(off int64) (io.ReadCloser, error) { return s.getRest(ctx, key, info, off) }
	return &exact{ReadCloser: d, left: info.Size, name: s.URL() + key, metadata: info.UserMetadata}, info.Size, nil
}

// getRest opens an object at an offset, if it is still the one that first describes.
func (s *S3) getRest(ctx context.Context, key string, first minio.ObjectInfo, off int64) (rest io.ReadCloser, err error) {
	opts := s.getOptions()
	if first.ETag != "" {
		err = opts.SetMatchETag(first.ETag)
	}
	if err == nil && off > 0 {
		err = opts.SetRange(off, 0)
	}
	if err != nil {
		return nil, err
	}
	err = s.retry(ctx, request{"get rest of object", "s3:GetObject", key}, func(ctx context.Context) error {
		body, info, header, err := s.core().GetObject(ctx, s.bucket, s.prefix+key, opts)
		if minio.ToErrorResponse(err).StatusCode == http.StatusPreconditionFailed {
			return fmt.Errorf("read %s: %w", s.URL()+key, ErrChanged)
		}
		if err != nil {
			return err
		}
		// Some stores ignore If-Match or Range.
		switch {
		case !isSameObject(first, info):
			err = fmt.Errorf("read %s: %w", s.URL()+key, ErrChanged)
		case !beginsAt(header.Get("Content-Range"), off):
			err = fmt.Errorf("read %s: %w", s.URL()+key, errNoResume)
		case first.ETag == "" && off+info.Size != first.Size:
			err = fmt.Errorf("read %s: %w", s.URL()+key, ErrChanged)
		default:
			rest = body
			return nil
		}
		return errors.Join(err, body.Close())
	})
	return rest, err
}

// isSameObject reports whether two responses belong to one object. A gateway has no ETag for
// files that were copied into its folder, so their time is compared.
func isSameObject(a, b minio.ObjectInfo) bool {
	return a.ETag == b.ETag && a.VersionID == b.VersionID && (a.ETag != "" || a.LastModified.Equal(b.LastModified))
}

func (s *S3) stat(ctx context.Context, key string) (minio.ObjectInfo, error) {
	return s.core().StatObject(ctx, s.bucket, s.prefix+key, s.getOptions())
}

// statVerb names the request of Stat, which is a HEAD.
const statVerb = "check object"

// Stat implements Store. The response to HEAD has no body, so a proxy's "not
// found" looks like the store's. Only a GET can distinguish them.
func (s *S3) Stat(ctx context.Context, key string) (Object, error) {
	var info minio.ObjectInfo
	err := s.retry(ctx, request{statVerb, "s3:GetObject", key}, func(ctx context.Context) (err error) {
		info, err = s.stat(ctx, key)
		return err
	})
	if err == nil {
		return Object{Key: key, Size: info.Size, Modified: info.LastModified}, nil
	}
	if !errors.Is(err, ErrNotExist) {
		return Object{}, err
	}
	body, size, err := s.Get(ctx, key)
	if err != nil {
		return Object{}, err
	}
	return Object{Key: key, Size: size}, body.Close()
}

// Now implements Store. It uses the Date header of the store's responses.
func (s *S3) Now(ctx context.Context) (time.Time, error) {
	return s.now(ctx, func() { _, _ = s.stat(ctx, clockKey) })
}

// List implements Store.
func (s *S3) List(ctx context.Context, prefix string) ([]Object, error) {
	return s.ListAfter(ctx, prefix, "")
}

// ListAfter implements Store.
func (s *S3) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	var objects []Object
	opts := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}
	if after != "" {
		opts.StartAfter = s.prefix + after
	}
	err := s.retry(ctx, request{"list", "s3:ListBucket", prefix}, func(ctx context.Context) error {
		objects = nil
		first := ""
		ctx, pages := followPages(ctx)
		for o := range s.core().ListObjectsIter(ctx, s.bucket, opts) {
			if o.Err != nil {
				return o.Err
			}
			if o.Key == first { // the same page again would never end
				return fmt.Errorf("%w: the listing repeats object %s", ErrForeign, o.Key)
			}
			pages.empty = 0
			first = cmp.Or(first, o.Key)
			if !strings.HasPrefix(o.Key, s.prefix+prefix) { // some stores ignore the prefix
				continue
			}
			objects = append(objects, Object{
				Key: o.Key[len(s.prefix):], Size: o.Size, Modified: o.LastModified, ETag: strings.Trim(o.ETag, `"`), Class: o.StorageClass,
			})
		}
		return ctx.Err()
	})
	return objects, err
}

// Uploads implements Store.
func (s *S3) Uploads(ctx context.Context, prefix string) ([]Upload, error) {
	uploads, err := s.listUploads(ctx, prefix, s.prefix+prefix)
	if err != nil || !s.transport.isMinIO.Load() {
		return uploads, err
	}
	// MinIO lists the uploads of one key, or without a prefix those of all buckets. A policy may forbid the latter.
	if len(uploads) == 0 && s.prefix+prefix != "" {
		uploads, _ = s.listUploads(ctx, prefix, "")
	}
	return slices.DeleteFunc(uploads, func(u Upload) bool {
		here, err := s.listUploads(ctx, u.Key, s.prefix+u.Key)
		return err == nil && len(here) == 0
	}), nil
}

// listUploads asks for the uploads below bucketPrefix, and returns those below the store's prefix.
func (s *S3) listUploads(ctx context.Context, prefix, bucketPrefix string) ([]Upload, error) {
	var uploads []Upload
	err := s.retry(ctx, request{"list uploads of", "s3:ListBucketMultipartUploads", prefix}, func(ctx context.Context) error {
		uploads = nil
		const page = 1000
		var key, id string
		_, pages := followPages(ctx)
		for {
			if err := pages.turn(key + "\n" + id); err != nil {
				return err
			}
			res, err := s.core().ListMultipartUploads(ctx, s.bucket, bucketPrefix, key, id, "", page)
			if minio.ToErrorResponse(err).Code == "NoSuchUpload" { // rclone's answer instead of an empty list
				return nil
			}
			if err != nil {
				return err
			}
			for _, u := range res.Uploads {
				if !strings.HasPrefix(u.Key, s.prefix+prefix) {
					continue
				}
				uploads = append(uploads, Upload{Key: u.Key[len(s.prefix):], ID: u.UploadID, Started: u.Initiated})
			}
			if !res.IsTruncated || (res.NextKeyMarker == key && res.NextUploadIDMarker == id) {
				return nil
			}
			if len(res.Uploads) > 0 {
				pages.empty = 0
			}
			key, id = res.NextKeyMarker, res.NextUploadIDMarker
		}
	})
	return uploads, err
}

// Abort implements Store.
func (s *S3) Abort(ctx context.Context, u Upload) error {
	err := s.retry(ctx, request{"abort upload of", "s3:AbortMultipartUpload", u.Key}, func(ctx context.Context) error {
		return s.core().AbortMultipartUpload(ctx, s.bucket, s.prefix+u.Key, u.ID)
	})
	if errors.Is(err, ErrNotExist) {
		return nil
	}
	return err
}

// copyFrom copies an object on the server's side.
func (s *S3) copyFrom(ctx context.Context, from *S3, key string) error {
	return s.retry(ctx, request{"copy object to", "s3:PutObject", key}, func(ctx context.Context) error {
		src := minio.CopySrcOptions{Bucket: from.bucket, Object: from.prefix + key}
		dst := minio.CopyDestOptions{Bucket: s.bucket, Object: s.prefix + key, Encryption: s.sse}
		if from.sse != nil && from.sse.Type() == encrypt.SSEC {
			src.Encryption = encrypt.SSECopy(from.sse)
		}
		info, err := from.stat(ctx, key)
		if err != nil {
			return err
		}
		if info.Size < maxCopy {
			_, err = s.core().Client.CopyObject(ctx, dst, src)
		} else {
			_, err = s.core().ComposeObject(ctx, dst, src)
		}
		return err
	})
}
