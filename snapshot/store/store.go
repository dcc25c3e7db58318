// Package store keeps objects in a folder, an S3 bucket or a container of Azure. Its interface is
// made for backups: an object exists completely or not at all. The package does
// not know what the objects contain.
package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Causes that callers distinguish. Each is wrapped in an error that names the
// request and the store, with a hint if there is a next step.
var (
	ErrConfig      = errors.New("invalid store configuration")
	ErrNotExist    = errors.New("no such object")
	ErrNoBucket    = errors.New("bucket does not exist")
	ErrDenied      = errors.New("permission denied")
	ErrUnreachable = errors.New("store is unreachable")
	ErrTruncated   = errors.New("object is truncated")
	// ErrForeign means that something other than the store responded, such as a
	// proxy or a load balancer. The response says nothing about the stored data.
	ErrForeign = errors.New("the response does not come from the store")
	// ErrArchived means that a bucket rule has moved the object to an archive.
	ErrArchived = errors.New("the object is archived")
	// ErrProtected means that the store refuses to delete or replace an object for a reason that a Lock does not describe.
	ErrProtected = errors.New("the store protects the object")
	// ErrSendAgain means that the store has refused the checksums of an upload only at its end. The next Put uses others.
	ErrSendAgain = errors.New("the upload needs another checksum")
	// ErrNoClock means that the store's responses have no Date header.
	ErrNoClock = errors.New("the store did not report its time")
)

// Object is one stored object. Its key is relative to the store's root and
// uses slashes. Modified is when it arrived in the store, by the store's clock.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	// ETag and Class, the storage class, are only set in the listing of a bucket.
	ETag, Class string
}

// MayBeArchived reports whether the storage class is that of an archive. Only reading shows whether the object is
// available, because the class stays when somebody restores it.
func (o Object) MayBeArchived() bool {
	return o.Class == "GLACIER" || o.Class == "DEEP_ARCHIVE" || o.Class == "Archive" // not the ARCHIVE of Google, which is online
}

// IsOlder reports whether a time of the store is more than age before now. An unknown time is never old.
func IsOlder(at, now time.Time, age time.Duration) bool { return at.Unix() > 0 && now.Sub(at) > age }

// Upload is an unfinished upload: neither completed nor aborted.
type Upload struct {
	Key     string
	ID      string
	Started time.Time // zero if the store does not report it
}

// PutOptions guides one upload. The zero value suits small objects.
type PutOptions struct {
	Size      int64             // about how many bytes will come, 0 if unknown
	MayShrink bool              // Size is from before a compression, so far fewer bytes may come
	IsRecord  bool              // the object describes other data, so a folder stores it without regard to the reserve of etcd
	PartSize  int64             // of a multipart upload; 0 means chosen from Size
	Parallel  int               // parts under way at once; 0 means DefaultParallel
	Metadata  map[string]string // stored beside the object where the store can
}

// Lock protects an object from deletion.
type Lock struct {
	Until     time.Time // zero means no retention
	LegalHold bool
}

// Active reports whether the lock still protects at the given time.
func (l Lock) Active(now time.Time) bool { return l.LegalHold || l.Until.After(now) }

// Store holds objects below one root.
type Store interface {
	// Put stores the data of src under key. The object appears only after src
	// ended with io.EOF. On any other error, io.ErrUnexpectedEOF included,
	// nothing is stored. Put returns the number of bytes stored.
	Put(ctx context.Context, key string, src io.Reader, opts PutOptions) (int64, error)
	// Get opens an object and returns its size. Reading fails with ErrTruncated
	// if fewer bytes arrive than announced.
	Get(ctx context.Context, key string) (io.ReadCloser, int64, error)
	// Stat describes exactly this object. The error is ErrNotExist only if the
	// store itself reports that the object does not exist. Every other failure
	// is another error.
	Stat(ctx context.Context, key string) (Object, error)
	// Now returns the time of the clock that timestamps the store's objects.
	Now(ctx context.Context) (time.Time, error)
	// List returns the objects whose keys begin with prefix, in key order.
	List(ctx context.Context, prefix string) ([]Object, error)
	// ListAfter is List for the keys after the given one.
	ListAfter(ctx context.Context, prefix, after string) ([]Object, error)
	// Delete removes an object. It succeeds if the object does not exist.
	Delete(ctx context.Context, key string) error
	// Uploads lists unfinished uploads whose keys begin with prefix.
	Uploads(ctx context.Context, prefix string) ([]Upload, error)
	// Abort removes an unfinished upload with all its parts.
	Abort(ctx context.Context, u Upload) error
	// SetLock protects an object, and Locked returns its protection.
	SetLock(ctx context.Context, key string, l Lock) error
	Locked(ctx context.Context, key string) (Lock, error)
	// URL returns the store's location as the user would write it.
	URL() string
}

// wrapper is a Store that adds something to another one, and leaves deleting to it.
type wrapper interface{ Unwrap() Store }

// unwrapped returns the store inside all wrappers.
func unwrapped(s Store) Store {
	if w, ok := s.(wrapper); ok {
		return unwrapped(w.Unwrap())
	}
	return s
}

// Copy copies an object between stores under the same key. If both ends are
// buckets of one account, the server copies, and Copy returns true. Otherwise
// the data passes through this process, and through check unless that is nil.
func Copy(ctx context.Context, from, to Store, key string, check func(io.Reader) io.Reader) (serverSide bool, err error) {
	src, ok1 := from.(*S3)
	dst, ok2 := to.(*S3)
	if ok1 && ok2 && src.sameAccount(dst) {
		err := dst.copyFrom(ctx, src, key)
		if err == nil || ctx.Err() != nil {
			return true, err
		}
		// The store has no server-side copy, or the credentials cover one end only.
	}
	body, size, err := from.Get(ctx, key)
	if err != nil {
		return false, err
	}
	reader := io.Reader(body)
	if check != nil {
		reader = check(reader)
	}
	_, err = to.Put(ctx, key, reader, PutOptions{Size: size})
	return false, errors.Join(err, body.Close())
}

// fill reads from r until buf is full or r ends. Only io.EOF is an end. After
// any other error the data is incomplete.
func fill(r io.Reader, buf []byte) (n int, ended bool, err error) {
	const maxEmptyReads = 100
	empty := 0
	for n < len(buf) {
		m, err := r.Read(buf[n:])
		n += m
		switch {
		case err == io.EOF: // a wrapped EOF is a broken source, not an end
			return n, true, nil
		case err != nil:
			return n, false, err
		case m > 0:
			empty = 0
		default:
			empty++
			if empty == maxEmptyReads {
				return n, false, io.ErrNoProgress
			}
		}
	}
	return n, false, nil
}

// exact returns an error if a body ends before its announced size.
type exact struct {
	io.ReadCloser
	left int64
	name string

	metadata map[string]string
	local    io.ReaderAt
}

// Local returns the file that a body reads, or nil if the body does not come from a folder. Closing the body closes the file.
func Local(body io.Reader) io.ReaderAt {
	if e, ok := body.(*exact); ok {
		return e.local
	}
	return nil
}

// Metadata returns a value of PutOptions.Metadata from a body that Get has returned. name has the case of an HTTP header. The
// result is "" if the store does not keep metadata.
func Metadata(body io.Reader, name string) string {
	if e, ok := body.(*exact); ok {
		return e.metadata[name]
	}
	return ""
}

func (e *exact) Read(p []byte) (int, error) {
	n, err := e.ReadCloser.Read(p)
	e.left -= int64(n)
	if errors.Is(err, io.ErrUnexpectedEOF) || (errors.Is(err, io.EOF) && e.left > 0) {
		return n, fmt.Errorf("read %s: %w: %s missing", e.name, ErrTruncated, output.Count(int(e.left), "byte"))
	}
	return n, err
}
