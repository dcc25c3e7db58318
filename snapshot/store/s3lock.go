package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// lockSupport is whether a bucket has object lock.
type lockSupport int

const (
	locksUnasked lockSupport = iota
	locksUnknown             // the store has refused the question
	locksOff
	locksOn
)

// locksOffFor is how long locksOff is believed. Object lock can be enabled while an archive runs, but never disabled.
const locksOffFor = time.Minute

// bucketLocks is the last answer to whether a bucket has object lock.
type bucketLocks struct {
	mu      sync.Mutex
	support lockSupport
	at      time.Time
}

func (b *bucketLocks) get() lockSupport {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.support == locksOff && time.Since(b.at) > locksOffFor {
		return locksUnasked
	}
	return b.support
}

func (b *bucketLocks) set(support lockSupport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.support, b.at = support, time.Now()
}

func (b *bucketLocks) forgetOff() {
	if b.get() == locksOff {
		b.set(locksUnasked)
	}
}

// askForLocks returns whether the bucket has object lock. It fails only if the store is unreachable.
func (s *S3) askForLocks(ctx context.Context) (lockSupport, error) {
	support := s.locks.get()
	if support != locksUnasked {
		return support, nil
	}
	err := s.retry(ctx, request{"get object lock of", "s3:GetBucketObjectLockConfiguration", ""}, func(ctx context.Context) error {
		state, _, _, _, err := s.core().GetObjectLockConfig(ctx, s.bucket)
		resp, answered := errors.AsType[minio.ErrorResponse](err)
		switch {
		case err == nil && state == "Enabled":
			support = locksOn
		case resp.Code == "ObjectLockConfigurationNotFoundError":
			support = locksOff
		case err == nil, answered, errors.Is(err, ErrForeign), !isTransient(err):
			support = locksUnknown
		default:
			return err
		}
		return nil
	})
	if err != nil {
		return locksUnknown, err
	}
	s.locks.set(support)
	return support, nil
}

// SetLock implements Store.
func (s *S3) SetLock(ctx context.Context, key string, l Lock) error {
	if err := s.checkLockable(ctx, key, l); err != nil {
		return err
	}
	s.locks.forgetOff()
	err := s.putLock(ctx, key, l)
	if err != nil && !l.Until.IsZero() && !errors.Is(err, ErrUnreachable) {
		// A bucket with a default retention has locked the object already, and can refuse changes.
		switch has, readErr := s.Locked(ctx, key); {
		case readErr != nil || has.Until.IsZero():
		case has.Until.Before(l.Until.Truncate(time.Second)):
			return hint.With(fmt.Errorf("%w; the object is locked only until %s", err, has.Until.UTC().Format(time.RFC3339)),
				"extend the default retention of the bucket, or omit --lock-until")
		default:
			return s.putLock(ctx, key, Lock{LegalHold: l.LegalHold})
		}
	}
	if code := minio.ToErrorResponse(cause(err)).Code; code == "InvalidBucketObjectLockConfiguration" || code == "InvalidRequest" {
		return hint.With(err, "object lock must be enabled when the bucket is created")
	}
	return err
}

// checkLockable returns an error if the store would replace the object with the request for its lock.
func (s *S3) checkLockable(ctx context.Context, key string, l Lock) error {
	ignored := false
	judge := func(err error) error {
		ignored = ignored || errors.Is(err, errIgnoresLocks)
		if unreadable(err) || withoutLock(err) {
			return nil
		}
		return err
	}
	err := s.retry(ctx, request{"lock", "s3:GetObjectRetention and s3:GetObjectLegalHold", key}, func(ctx context.Context) (err error) {
		if !l.Until.IsZero() {
			_, _, err = s.core().GetObjectRetention(ctx, s.bucket, s.prefix+key, "")
		}
		if judge(err) == nil && l.LegalHold {
			_, err = s.core().GetObjectLegalHold(ctx, s.bucket, s.prefix+key, minio.GetObjectLegalHoldOptions{})
		}
		return judge(err)
	})
	switch {
	case ignored:
		return hint.With(fmt.Errorf("lock %s%s: %w", s.URL(), key, errIgnoresLocks), "omit --lock-until and --legal-hold, or use another store")
	case errors.Is(err, ErrDenied): // a user may have the right to set locks, but not to read them
		return nil
	}
	return err
}

func (s *S3) putLock(ctx context.Context, key string, l Lock) error {
	return s.retry(ctx, request{"lock", "s3:PutObjectRetention and s3:PutObjectLegalHold", key}, func(ctx context.Context) error {
		if !l.Until.IsZero() {
			mode := minio.Governance
			opts := minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &l.Until}
			if err := s.core().PutObjectRetention(ctx, s.bucket, s.prefix+key, opts); err != nil {
				return err
			}
		}
		if !l.LegalHold {
			return nil
		}
		on := minio.LegalHoldEnabled
		return s.core().PutObjectLegalHold(ctx, s.bucket, s.prefix+key, minio.PutObjectLegalHoldOptions{Status: &on})
	})
}

// Locked implements Store. In a bucket without object lock, it does not ask for each object.
func (s *S3) Locked(ctx context.Context, key string) (Lock, error) {
	bucket, err := s.askForLocks(ctx)
	if err != nil || bucket == locksOff {
		return Lock{}, err
	}
	// unlocked returns nil if the response to a request for a lock means that there is none.
	unlocked := func(err error) error {
		resp, answered := errors.AsType[minio.ErrorResponse](err)
		isUnknown := answered && resp.StatusCode == http.StatusNotFound && resp.Code != minio.NoSuchKey && resp.Code != minio.NoSuchBucket
		switch {
		case bucket == locksOn && resp.Code == "InvalidRequest":
		case withoutLock(err):
			if bucket == locksUnknown && lacksObjectLock(resp) {
				s.locks.set(locksOff)
			}
			return nil
		case isUnknown: // it must not count as a missing object
			return fmt.Errorf("unknown response %s (HTTP %d)", resp.Code, resp.StatusCode)
		}
		return err
	}
	var l Lock
	err = s.retry(ctx, request{"get lock of", "s3:GetObjectRetention and s3:GetObjectLegalHold", key}, func(ctx context.Context) error {
		_, until, err := s.core().GetObjectRetention(ctx, s.bucket, s.prefix+key, "")
		if unreadable(err) {
			until, err = s.retentionHeader(ctx, key)
		} else {
			err = unlocked(err)
		}
		if err != nil {
			return err
		}
		if until != nil {
			l.Until = *until
		}
		status, err := s.core().GetObjectLegalHold(ctx, s.bucket, s.prefix+key, minio.GetObjectLegalHoldOptions{})
		if unreadable(err) {
			info, err := s.stat(ctx, key)
			l.LegalHold = info.Metadata.Get("X-Amz-Object-Lock-Legal-Hold") == string(minio.LegalHoldEnabled)
			return err
		}
		l.LegalHold = status != nil && *status == minio.LegalHoldEnabled
		return unlocked(err)
	})
	if errors.Is(err, ErrNotExist) && !l.Until.IsZero() { // the object has a retention, so it exists
		return Lock{}, fmt.Errorf("get lock of %s: the store reports a retention, but no object", s.URL()+key)
	}
	if resp := minio.ToErrorResponse(cause(err)); resp.Code == minio.AccessDenied || resp.Code == "InvalidArgument" { // the latter for an unknown parameter
		return s.unreadLock(ctx, key, l, err)
	}
	return l, err
}

// unreadLock is Locked after the store has refused a question. known is the part that it has answered. In a bucket with versions,
// deleting a locked object succeeds, and hides it.
func (s *S3) unreadLock(ctx context.Context, key string, known Lock, refusal error) (Lock, error) {
	if s.opts.AssumeUnlocked {
		return known, nil
	}
	if _, err := s.Stat(ctx, key); err != nil { // its response shows a version
		return known, err
	}
	if s.locks.get() == locksOn || s.transport.showsVersions.Load() || known != (Lock{}) {
		return known, hint.Append(refusal, "the bucket may have locks; if you do not lock backups, add --"+s.opts.FlagPrefix+"s3-assume-unlocked, or set assumeUnlocked for the repository")
	}
	s.locks.set(locksOff)
	return Lock{}, nil
}

// lacksObjectLock reports whether a response about one object says that its bucket has no object lock.
func lacksObjectLock(resp minio.ErrorResponse) bool {
	return strings.Contains(strings.ReplaceAll(strings.ToLower(resp.Message), " ", ""), "bucketismissingobjectlock")
}

// retentionHeader reads the retention from an object's headers, for stores that
// answer a retention request with a nonstandard document.
func (s *S3) retentionHeader(ctx context.Context, key string) (*time.Time, error) {
	info, err := s.stat(ctx, key)
	if err != nil {
		return nil, err
	}
	value := info.Metadata.Get("X-Amz-Object-Lock-Retain-Until-Date")
	if value == "" {
		return nil, nil
	}
	until, err := time.Parse(time.RFC3339, value)
	if err != nil {
		return nil, fmt.Errorf("invalid retention time %q", value)
	}
	return &until, nil
}
