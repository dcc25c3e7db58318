package archiver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdkit/etcdkit/internal/dirfd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/scratch"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

const (
	manifestSuffix = ".json"
	lockName       = "in-use"
	// lastUpload limits the upload of the spool at the end of a run.
	lastUpload = time.Minute
	maxSegment = 1 << 32
)

// ErrFull means that the spool has no room for another segment.
var ErrFull = errors.New("the spool is full")

// outbox stores segments in the repository. With a spool, they wait there until the repository has
// accepted them, also after the run was killed.
type outbox struct {
	*archiver
	spool *store.Folder // nil without a spool
	lock  *scratch.Lock // of the spool
	wake  chan struct{} // has a value if a segment was added

	bypassed bool // the last segment did not go through the spool; only used by put

	stuckAt atomic.Pointer[archive.Mark] // end of the log in the repository, nil if the spool is uploaded
	gaveUp  bool                         // the last upload of this run has failed

	uploading sync.Mutex      // held during an upload
	damaged   map[string]bool // keys of manifests in the spool that cannot be uploaded
	mu        sync.Mutex      // for the rest
	segments  int
	bytes     int64
}

// openOutbox opens the spool, if there is one.
func openOutbox(ctx context.Context, a *archiver) (*outbox, error) {
	o := &outbox{archiver: a, wake: make(chan struct{}, 1), damaged: make(map[string]bool)}
	if a.Spool == "" {
		return o, nil
	}
	// A spool may only be uploaded to the repository for which it was written.
	sum := sha256.Sum256([]byte(a.Repository.URL()))
	dir := filepath.Join(a.Spool, hex.EncodeToString(sum[:4]))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the spool: %w", err)
	}
	handle, err := dirfd.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("open the spool: %w", err)
	}
	defer handle.Close()
	if err := checkPrivate(a.Spool, handle); err != nil {
		return nil, fmt.Errorf("open the spool %s: %w", dir, err)
	}
	if o.lock, err = scratch.OpenOrCreate(handle, lockName); errors.Is(err, scratch.ErrLocked) {
		return nil, fmt.Errorf("%w: it uses the spool %s", ErrActive, dir)
	} else if err != nil {
		return nil, fmt.Errorf("open the spool %s: %w", dir, err)
	}
	o.spool = store.NewFolder(dir)
	if err := o.sweep(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open the spool: %w", err), o.lock.Close())
	}
	if o.segments > 0 {
		a.note("the spool contains %s from an earlier run", output.Count(o.segments, "segment"))
		o.wake <- struct{}{}
	}
	return o, nil
}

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

// sweep counts the segments in the spool, and removes what a killed run has not finished.
func (o *outbox) sweep(ctx context.Context) error {
	parts, err := o.spool.Uploads(ctx, "")
	if err != nil {
		return err
	}
	var errs []error
	for _, part := range parts {
		errs = append(errs, o.spool.Abort(ctx, part))
	}
	manifests, err := o.list(ctx)
	if err != nil {
		return err
	}
	objects, err := o.spool.List(ctx, "")
	errs = append(errs, err)
	for _, object := range objects {
		name, _, _ := strings.Cut(object.Key, ".")
		switch {
		case object.Key == lockName || strings.HasSuffix(object.Key, manifestSuffix):
		case slices.Contains(manifests, name+manifestSuffix):
			o.segments++
			o.bytes += object.Size
		default:
			errs = append(errs, o.spool.Delete(ctx, object.Key))
		}
	}
	return errors.Join(errs...)
}

// list returns the keys of the manifests in the spool, in the order of their revisions.
func (o *outbox) list(ctx context.Context) (manifests []string, err error) {
	objects, err := o.spool.List(ctx, "")
	for _, object := range objects {
		if strings.HasSuffix(object.Key, manifestSuffix) {
			manifests = append(manifests, object.Key)
		}
	}
	return manifests, err
}

// waiting returns the number and the size of the segments in the spool.
func (o *outbox) waiting() (segments int, size int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.segments, o.bytes
}

func (o *outbox) count(segments int, size int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.segments += segments
	o.bytes += size
}

// checkRoom returns ErrFull unless the spool has room for a segment.
func (o *outbox) checkRoom() error {
	size := o.MaxBytes
	if size <= 0 {
		size = archive.DefaultMaxBytes
	}
	size = min(size, o.MaxSpool/2)
	if _, waiting := o.waiting(); waiting > 0 && waiting+size > o.MaxSpool {
		return fmt.Errorf("%w: %s wait for the repository", ErrFull, output.Bytes(waiting))
	}
	return nil
}

// put stores a segment in the spool, or without a spool in the repository.
func (o *outbox) put(ctx context.Context, m *archive.Manifest, data []byte) error {
	if o.spool == nil {
		return o.store(ctx, m, data)
	}
	if _, size := o.waiting(); size > 0 && size+m.StoredBytes > o.MaxSpool {
		return fmt.Errorf("%w: %s wait for the repository", ErrFull, output.Bytes(size))
	}
	if err := m.Store(ctx, o.spool, bytes.NewReader(data)); err != nil {
		return o.bypass(ctx, m, data, err)
	}
	o.bypassed = false
	o.count(1, m.StoredBytes)
	select {
	case o.wake <- struct{}{}:
	default: // the upload will find it
	}
	return nil
}

// bypass stores a segment in the repository because the spool has failed. Its disk may be full, or broken.
func (o *outbox) bypass(ctx context.Context, m *archive.Manifest, data []byte, cause error) error {
	_ = o.spool.Delete(ctx, m.DataKey()) // it may be there without its manifest
	if err := o.store(ctx, m, data); err != nil {
		return errors.Join(fmt.Errorf("write to the spool: %w", cause), err)
	}
	if !o.bypassed {
		o.warn("write to the spool: %v; new segments are stored in the repository directly, and cannot wait if it fails", cause)
	}
	o.bypassed = true
	return nil
}

// store stores a segment in the repository, and protects it from deletion if requested. It checks that both objects
// are there, because etcd will soon compact the changes.
func (o *outbox) store(ctx context.Context, m *archive.Manifest, data []byte) error {
	if err := m.Store(ctx, o.Repository, bytes.NewReader(data)); err != nil {
		return err
	}
	for _, key := range []string{m.DataKey(), m.Key()} {
		stored, err := o.Repository.Stat(ctx, key)
		if err == nil && key == m.DataKey() && stored.Size != m.StoredBytes {
			err = fmt.Errorf("it has %d bytes instead of %d", stored.Size, m.StoredBytes)
		}
		if err != nil {
			return fmt.Errorf("check the stored log segment %s: %w", key, err)
		}
	}
	if o.Protect == nil {
		return nil
	}
	lock := o.Protect()
	if lock == (store.Lock{}) {
		return nil
	}
	objects, err := o.Repository.List(ctx, archive.Folder(m.ClusterID)+m.Name+".") // with the signature, if there is one
	for _, object := range objects {
		if err == nil {
			err = o.Repository.SetLock(ctx, object.Key, lock)
		}
	}
	if err != nil {
		return fmt.Errorf("lock log segment %s: %w", m.Name, err)
	}
	return nil
}

// upload uploads the spool whenever a segment was added, until ctx is done.
func (o *outbox) upload(ctx context.Context) {
	if o.spool == nil {
		return
	}
	retry, failing := pause{}, false
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		for err := o.uploadAll(ctx); ctx.Err() == nil; err = o.uploadAll(ctx) {
			if err == nil {
				if failing {
					o.note("the repository accepts segments again; the spool is empty")
				}
				retry, failing = pause{}, false
				break
			}
			if !failing {
				o.warn("%v; new segments wait in %s", err, o.spool.URL())
			}
			failing = true
			retry.wait(ctx)
		}
	}
}

// uploadAll uploads the segments in the spool, in the order of their revisions.
func (o *outbox) uploadAll(ctx context.Context) error {
	o.uploading.Lock()
	defer o.uploading.Unlock()
	all, err := o.list(ctx)
	if err != nil {
		return err
	}
	for _, key := range all {
		if o.damaged[key] {
			continue
		}
		err := o.uploadOne(ctx, key)
		if archive.IsDamage(err) {
			o.damaged[key] = true
			o.count(-1, 0)
			o.state.lose()
			o.warn("gap in the log: %v; the segment stays in %s, and a new base is needed", err, o.spool.URL())
			continue
		}
		if err != nil {
			return err
		}
	}
	o.stuckAt.Store(nil)
	o.state.notify()
	return nil
}

func (o *outbox) uploadOne(ctx context.Context, key string) error {
	m, err := o.manifest(ctx, key)
	if err != nil {
		return err
	}
	data, err := readAll(ctx, o.spool, m.DataKey())
	switch {
	case errors.Is(err, store.ErrNotExist):
		return o.removeUploaded(ctx, m, key)
	case err != nil:
		return err
	}
	if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != m.StoredSHA256 {
		return fmt.Errorf("%s: %w: its data does not match its manifest", m.Name, archive.ErrDamaged)
	}
	if end := o.stuckAt.Load(); end == nil || end.Revision != m.First-1 {
		o.stuckAt.Store(&archive.Mark{Revision: m.First - 1, To: cmp.Or(m.FirstMark, &archive.Mark{To: o.Save.Now()}).To})
	}
	if err := o.store(ctx, m, data); err != nil {
		return err
	}
	o.count(-1, -m.StoredBytes)
	return errors.Join(o.spool.Delete(ctx, m.DataKey()), o.spool.Delete(ctx, key))
}

// removeUploaded removes a manifest without data, which remains if a run was killed right after the upload. If the repository
// lacks the changes, the data was lost.
func (o *outbox) removeUploaded(ctx context.Context, m *archive.Manifest, key string) error {
	log := &archive.Log{Repository: o.Repository, ClusterID: m.ClusterID, Lineage: m.Lineage}
	h, err := log.History(ctx, m.First-1, m.Last)
	if err != nil {
		return err
	}
	if h.Broken != nil {
		return fmt.Errorf("%s: %w: its data is missing in the spool and in the repository", m.Name, archive.ErrDamaged)
	}
	return o.spool.Delete(ctx, key)
}

func (o *outbox) manifest(ctx context.Context, key string) (*archive.Manifest, error) {
	raw, err := readAll(ctx, o.spool, key)
	if err != nil {
		return nil, err
	}
	return archive.Parse(key, raw)
}

func readAll(ctx context.Context, s store.Store, key string) ([]byte, error) {
	body, _, err := s.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(body, maxSegment))
	return raw, errors.Join(err, body.Close())
}

// newest returns the segment with which the log ends, in the spool or in the repository.
func (o *outbox) newest(ctx context.Context, cluster string, revision int64) (*archive.Manifest, error) {
	stored, err := archive.Newest(ctx, o.Repository, cluster, revision)
	if o.spool == nil {
		return stored, err
	}
	all, listErr := o.list(ctx)
	for _, key := range all {
		m, readErr := o.manifest(ctx, key)
		if readErr == nil && m.ClusterID == cluster && (stored == nil || m.Last > stored.Last) {
			stored, err = m, nil // the repository may not be reachable
		}
	}
	return stored, errors.Join(err, listErr)
}

// close uploads the spool once more, for a limited time. What is left is uploaded by the next run.
func (o *outbox) close(ctx context.Context) error {
	if o.spool == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastUpload)
	defer cancel()
	if err := o.flush(ctx); err != nil {
		o.warn("%v", err)
	}
	return o.lock.Close()
}

// flush uploads the spool at the end of a run. It does not try again after a failure.
func (o *outbox) flush(ctx context.Context) error {
	if o.spool == nil || o.gaveUp {
		return nil
	}
	err := o.uploadAll(ctx)
	if o.gaveUp = err != nil && ctx.Err() == nil; err != nil {
		segments, _ := o.waiting()
		return fmt.Errorf("the spool %s still contains %s for the next run: %w", o.spool.URL(), output.Count(segments, "segment"), err)
	}
	return nil
}
