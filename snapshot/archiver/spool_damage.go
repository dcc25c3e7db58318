package archiver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// damagedSuffix marks files in the spool that are not uploaded. They are kept, because they may be the only copy of some changes.
const damagedSuffix = ".damaged"

var errVanished = errors.New("it was deleted from the spool before its upload")

// sumSuffix is added to the name of a spooled manifest for the file with its SHA-256. Without this file, a damaged manifest
// would be signed and uploaded.
const sumSuffix = ".sha256"

func sumOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// summingStore stores the SHA-256 of each manifest before the manifest.
type summingStore struct{ store.Store }

func (s summingStore) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if !strings.HasSuffix(key, manifestSuffix) {
		return s.Store.Put(ctx, key, src, opts)
	}
	raw, err := io.ReadAll(src)
	if err != nil {
		return 0, err
	}
	if _, err := s.Store.Put(ctx, key+sumSuffix, strings.NewReader(sumOf(raw)), store.PutOptions{}); err != nil {
		return 0, err
	}
	return s.Store.Put(ctx, key, bytes.NewReader(raw), opts)
}

// readFile reads a file of the spool. An unreadable one counts as damaged, or it would block all later segments.
func readFile(ctx context.Context, spool store.Store, key string) ([]byte, error) {
	raw, err := readAll(ctx, spool, key)
	errno, _ := errors.AsType[syscall.Errno](err)
	if err == nil || ctx.Err() != nil || errors.Is(err, store.ErrNotExist) || errno.Temporary() || errno == syscall.ENOMEM {
		return raw, err
	}
	return nil, fmt.Errorf("%w: %w", changelog.ErrDamaged, err)
}

// readManifest reads a manifest of the spool, and checks its SHA-256 if that can be read.
func readManifest(ctx context.Context, spool store.Store, key string) (*changelog.Manifest, error) {
	raw, err := readFile(ctx, spool, key)
	if err != nil {
		return nil, err
	}
	if sum, err := readFile(ctx, spool, key+sumSuffix); err == nil && string(sum) != sumOf(raw) {
		return nil, fmt.Errorf("%s: %w: its manifest does not match its checksum", path.Base(key), changelog.ErrDamaged)
	}
	return changelog.Parse(key, raw)
}

// remove deletes an uploaded segment, its data first. After a failure, the next run only uploads it again.
func (o *outbox) remove(ctx context.Context, m *changelog.Manifest) {
	for _, key := range []string{m.DataKey(), m.Key(), m.Key() + sumSuffix} {
		if err := o.spool.Delete(context.WithoutCancel(ctx), key); err != nil && !errors.Is(err, store.ErrNotExist) {
			o.warn("delete an uploaded segment from the spool: %v", err)
			return
		}
	}
}

// readSegment reads and checks a segment of the spool. If only its data is missing, it returns the manifest and store.ErrNotExist.
func readSegment(ctx context.Context, spool store.Store, key string) (*changelog.Manifest, []byte, error) {
	m, err := readManifest(ctx, spool, key)
	if errors.Is(err, store.ErrNotExist) {
		return nil, nil, fmt.Errorf("%s: %w", path.Base(key), errVanished)
	} else if err != nil {
		return nil, nil, err
	}
	data, err := readFile(ctx, spool, m.DataKey())
	if err == nil && (sumOf(data) != m.StoredSHA256 || int64(len(data)) != m.StoredBytes) {
		err = fmt.Errorf("%s: %w: its data does not match its manifest", m.Name, changelog.ErrDamaged)
	}
	return m, data, err
}

// dropDamagedEnd sets damaged segments at the end of the spool aside, so that the log continues before them.
func (o *outbox) dropDamagedEnd(ctx context.Context) {
	for _, key := range slices.Backward(o.queue()) {
		_, _, err := readSegment(ctx, o.spool, key)
		if !changelog.IsDamage(err) {
			return
		}
		o.warn("%v; its changes must be read from the cluster again", err)
		o.setAside(ctx, key)
		o.dequeue(key)
	}
}

// setAside renames the files of a damaged segment. Otherwise, every later run would report it, and save a base.
func (o *outbox) setAside(ctx context.Context, key string) {
	name := strings.TrimSuffix(key, manifestSuffix)
	objects, err := o.spool.List(ctx, name+".")
	for _, object := range slices.Backward(objects) { // the manifest is last, because sweep deletes data without one
		if file := o.spool.Path(object.Key); !strings.HasSuffix(file, damagedSuffix) {
			err = errors.Join(err, os.Rename(file, file+damagedSuffix))
		}
	}
	if files := o.spool.Path(name) + ".*"; err != nil {
		o.warn("%s; move %s out of the spool", oneLine(err), files)
	} else {
		o.note("renamed the segment to %s; if you can repair these files and need their changes, remove the ending %s before the next run", files+damagedSuffix, damagedSuffix)
	}
}
