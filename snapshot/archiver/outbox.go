package archiver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// outbox stores segments in the repository. With a spool, they wait there until the repository has
// accepted them, also after the run was killed.
type outbox struct {
	*archiver
	spool *store.Folder // nil without a spool
	dir   string        // of the spool
	lock  *scratch.Lock // of the spool
	wake  chan struct{} // has a value if a segment was added

	bypassed bool // the last segment did not go through the spool; only used by put

	slow atomic.Bool // the last upload was reported as slow

	lastStored atomic.Pointer[changelog.Manifest] // nil before the first segment

	stuckAt atomic.Pointer[changelog.Mark] // end of the log in the repository, nil if the spool is uploaded
	stopped atomic.Bool                    // the last upload has failed, or the run is ending
	gaveUp  bool                           // the last upload of this run has failed

	uploading sync.Mutex // held during an upload
	mu        sync.Mutex // for the rest
	// queued has the size of each waiting segment, by the key of its manifest. A listing would not show that one was deleted.
	queued map[string]int64
	bytes  int64 // of all of them
}

// openOutbox opens the spool, if there is one.
func openOutbox(ctx context.Context, a *archiver) (*outbox, error) {
	o := &outbox{archiver: a, wake: make(chan struct{}, 1), queued: make(map[string]int64)}
	if a.Spool == "" {
		return o, nil
	}
	// A spool may only be uploaded to the repository for which it was written.
	sum := sha256.Sum256([]byte(repository.PlaceOf(a.Repository)))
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
	o.lock, err = scratch.OpenOrCreate(handle, lockName)
	if errors.Is(err, scratch.ErrLocked) {
		return nil, fmt.Errorf("%w: it uses the spool %s", ErrActive, dir)
	} else if err != nil {
		return nil, fmt.Errorf("open the spool %s: %w", dir, err)
	}
	o.spool, o.dir = store.NewFolder(dir), dir
	if err := o.sweep(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open the spool: %w", err), o.lock.Close())
	}
	o.reportOtherSpools()
	o.dropDamagedEnd(ctx)
	if len(o.queued) > 0 {
		a.note("the spool contains %s from an earlier run; uploading", output.Count(len(o.queued), "segment"))
		o.wake <- struct{}{}
	}
	return o, nil
}

// put stores a segment in the spool, or without a spool in the repository.
func (o *outbox) put(ctx context.Context, m *changelog.Manifest, data []byte) error {
	if o.spool == nil {
		return o.store(ctx, m, data)
	}
	if err := o.checkRoom(m.StoredBytes); err != nil {
		return err
	}
	slow := time.AfterFunc(slowUpload, func() {
		o.warn("a write to the spool %s has not ended within %s; check its disk", o.dir, output.Duration(slowUpload))
	})
	err := m.Store(ctx, summingStore{o.spool}, bytes.NewReader(data))
	slow.Stop()
	if err != nil {
		return o.bypass(ctx, m, data, err)
	}
	o.bypassed = false
	o.enqueue(m.Key(), m.StoredBytes)
	select {
	case o.wake <- struct{}{}:
	default: // the upload will find it
	}
	return nil
}

// bypass stores a segment in the repository because the spool has failed. Its disk may be full, or broken.
func (o *outbox) bypass(ctx context.Context, m *changelog.Manifest, data []byte, cause error) error {
	_ = o.spool.Delete(ctx, m.DataKey()) // it may be there without its manifest
	if err := o.store(ctx, m, data); err != nil {
		return errors.Join(err, fmt.Errorf("write to the spool: %w", cause)) // the next step is that of the first one
	}
	if !o.bypassed {
		o.warn("write to the spool: %v; new segments are stored in the repository directly, and cannot wait if it fails", cause)
	}
	o.bypassed = true
	return nil
}

// checkedStore asks for each object after storing it, because etcd will soon compact the changes. Data that the
// repository has lost therefore gets no manifest.
type checkedStore struct{ store.Store }

func (s checkedStore) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	size, err := s.Store.Put(ctx, key, src, opts)
	if err != nil {
		return size, err
	}
	stored, err := s.Stat(ctx, key)
	if err == nil && stored.Size != opts.Size {
		err = fmt.Errorf("it has %d bytes instead of %d", stored.Size, opts.Size)
	}
	if err != nil {
		return size, fmt.Errorf("check the stored change log segment: %w", err)
	}
	return size, nil
}

// checkMounted returns an error if the folder with the base of this run has vanished. A log below an empty mount point has no
// base, and is hidden when the disk returns. If only the base or the last segment is missing, a check is due: another disk may be there now.
func (a *archiver) checkMounted() error {
	folder, isFolder := repository.FolderOf(a.Repository)
	base := a.state().base
	if !isFolder || base == nil {
		return nil
	}
	dir := folder.Path(base.ClusterID)
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("the directory %s is missing: mount its disk, or restart this run to begin a new archive", dir)
	}
	if _, err := os.Stat(filepath.Join(dir, base.Data)); errors.Is(err, os.ErrNotExist) && a.missingBase.Swap(base) != base {
		a.checkDue.Store(true)
	}
	if last := a.out.lastStored.Load(); last != nil { // a merge also removes it, which costs one check
		if _, err := os.Stat(folder.Path(last.Key())); errors.Is(err, os.ErrNotExist) && a.missingSegment.Swap(last) != last {
			a.checkDue.Store(true)
		}
	}
	return nil
}

// store stores a segment in the repository, and protects it from deletion if requested.
func (o *outbox) store(ctx context.Context, m *changelog.Manifest, data []byte) error {
	defer o.reportIfSlow(m)()
	if err := o.checkMounted(); err != nil {
		return err
	}
	if err := m.Store(ctx, checkedStore{o.Repository}, bytes.NewReader(data)); err != nil {
		return err
	}
	if before := o.lastStored.Swap(m); before == nil || before.Writer != m.Writer || !o.state().Phase.IsActive() { // another run may have these revisions, too
		o.requestIndex()
	}
	return o.protect(ctx, m, repository.StoredKeys(o.Repository, m.DataKey(), m.Key())...) // a listing may not show them yet
}

// protectListed is protect for a segment of an earlier run, which may lack a signature, or still be in the spool.
func (o *outbox) protectListed(ctx context.Context, m *changelog.Manifest) error {
	objects, err := o.Repository.List(ctx, changelog.Folder(m.ClusterID)+m.Name+".")
	for _, object := range objects {
		if err := o.protect(ctx, m, object.Key); err != nil {
			return err
		}
	}
	return lockError(ctx, "change log segment "+m.Name, err)
}

// protect locks objects of a segment in the repository, if requested.
func (o *outbox) protect(ctx context.Context, m *changelog.Manifest, keys ...string) error {
	if o.Protect == nil {
		return nil
	}
	lock := o.Protect()
	if lock == (store.Lock{}) {
		return nil
	}
	for _, key := range keys {
		if err := o.Repository.SetLock(ctx, key, lock); err != nil {
			return lockError(ctx, "change log segment "+m.Name, err)
		}
	}
	return nil
}
