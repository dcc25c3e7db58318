package archiver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const (
	manifestSuffix = ".json"
	lockName       = "in-use"
	maxSegment     = 1 << 32
)

// ErrFull means that the spool has no room for another segment.
var ErrFull = errors.New("the spool is full")

// checkPrivate returns an error if another user can write to the spool. The segments in it are signed when they are
// uploaded.
func checkPrivate(parent string, handle *dirfd.Dir) error {
	info, err := handle.Stat()
	if err == nil {
		err = scratch.CheckOwner(info)
	}
	if err != nil || runtime.GOOS == "windows" { // its modes say nothing about other users
		return err
	}
	above, err := os.Stat(parent)
	if err == nil && above.Mode().Perm()&0o022 != 0 && above.Mode()&os.ModeSticky == 0 {
		err = fmt.Errorf("%w: other users can replace it, because %s has mode %04o", scratch.ErrUnsafe, parent, above.Mode().Perm())
	}
	return err
}

// sweep queues the segments in the spool, and removes what a killed run has not finished.
func (o *outbox) sweep(ctx context.Context) error {
	parts, err := o.spool.Uploads(ctx, "")
	if err != nil {
		return err
	}
	var errs []error
	for _, part := range parts {
		errs = append(errs, o.spool.Abort(ctx, part))
	}
	objects, err := o.spool.List(ctx, "")
	if err != nil {
		return err
	}
	exists := make(map[string]bool, len(objects))
	for _, object := range objects {
		exists[object.Key] = true
	}
	for _, object := range objects {
		name, _, _ := strings.Cut(object.Key, ".")
		switch manifest := name + manifestSuffix; {
		case object.Key == lockName, strings.HasSuffix(object.Key, damagedSuffix):
		case !exists[manifest]:
			errs = append(errs, o.spool.Delete(ctx, object.Key))
		case strings.HasPrefix(object.Key, manifest): // only the data counts for the size
			o.enqueue(manifest, 0)
		default:
			o.enqueue(manifest, object.Size)
		}
	}
	return errors.Join(errs...)
}

// reportOtherSpools warns of segments that were spooled for another location. The repository may have been moved or renamed since.
func (o *outbox) reportOtherSpools() {
	all, _ := fs.Glob(os.DirFS(o.Spool), "*/*/log/*"+manifestSuffix) // the pattern is valid
	others := slices.DeleteFunc(all, func(file string) bool { return strings.HasPrefix(file, filepath.Base(o.dir)+"/") })
	if len(others) > 0 {
		o.warn("the spool also contains %s for another repository, such as %s; to upload them, run snapshot archive with that repository",
			output.Count(len(others), "segment"), filepath.Join(o.Spool, others[0]))
	}
}

// waiting returns the number and the size of the segments in the spool.
func (o *outbox) waiting() (segments int, size int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queued), o.bytes
}

// enqueue adds a segment, or adds to its size.
func (o *outbox) enqueue(key string, size int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queued[key] += size
	o.bytes += size
}

func (o *outbox) dequeue(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bytes -= o.queued[key]
	delete(o.queued, key)
}

// queue returns the keys of the waiting segments, in the order of their revisions.
func (o *outbox) queue() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Keys(o.queued))
}

// segmentBytes returns the size at which a segment is sealed. Two segments fit into the spool, unless a transaction is larger.
func (o *outbox) segmentBytes() int64 {
	size := o.MaxBytes
	if size <= 0 {
		size = watch.DefaultMaxBytes
	}
	if o.spool != nil {
		size = min(size, max(1, o.MaxSpool/2))
	}
	return size
}

// checkRoom returns ErrFull unless the spool has room for this number of bytes. An empty spool takes any segment.
func (o *outbox) checkRoom(size int64) error {
	if _, waiting := o.waiting(); waiting > 0 && waiting+size > o.MaxSpool {
		return fmt.Errorf("%w: %s wait for the repository", ErrFull, output.Bytes(waiting))
	}
	return nil
}

// awaitRoom waits until checkRoom succeeds, or ctx is done. If an upload has failed, it only waits if patient is set.
func (o *outbox) awaitRoom(ctx context.Context, size int64, patient bool) {
	const poll = 20 * time.Millisecond
	for o.checkRoom(size) != nil {
		if (!patient && o.stopped.Load()) || sleep.For(ctx, poll) != nil {
			return
		}
	}
}

func readAll(ctx context.Context, s store.Store, key string) ([]byte, error) {
	body, _, err := s.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(body, maxSegment))
	return raw, errors.Join(err, body.Close())
}

// newest returns the last segment of a cluster in the spool, or nil. Only the lineage that was written last counts: after a
// rollback, an earlier one has higher revisions.
func (o *outbox) newest(ctx context.Context, cluster string) (last *changelog.Manifest, err error) {
	if o.spool == nil {
		return nil, nil
	}
	objects, err := o.spool.List(ctx, changelog.Folder(cluster))
	slices.SortStableFunc(objects, func(a, b store.Object) int { return b.Modified.Compare(a.Modified) })
	for _, object := range objects {
		if !strings.HasSuffix(object.Key, manifestSuffix) {
			continue
		}
		if m, err := readManifest(ctx, o.spool, object.Key); err == nil && (last == nil || (m.Lineage == last.Lineage && m.Last > last.Last)) {
			last = m
		}
	}
	return last, err
}
