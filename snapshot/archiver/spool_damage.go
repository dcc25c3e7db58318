package archiver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// damagedSuffix marks files in the spool that runs ignore. They are kept, because they may be the only copy of some changes.
const damagedSuffix = ".damaged"

var errVanished = errors.New("it was deleted from the spool before its upload")

// readSegment reads and checks a segment of the spool. If only its data is missing, it returns the manifest and store.ErrNotExist.
func (o *outbox) readSegment(ctx context.Context, key string) (*archive.Manifest, []byte, error) {
	m, err := o.manifest(ctx, key)
	if errors.Is(err, store.ErrNotExist) {
		return nil, nil, fmt.Errorf("%s: %w", path.Base(key), errVanished)
	} else if err != nil {
		return nil, nil, err
	}
	data, err := readAll(ctx, o.spool, m.DataKey())
	if sum := sha256.Sum256(data); err == nil && hex.EncodeToString(sum[:]) != m.StoredSHA256 {
		err = fmt.Errorf("%s: %w: its data does not match its manifest", m.Name, archive.ErrDamaged)
	}
	return m, data, err
}

// dropDamagedEnd sets damaged segments at the end of the spool aside, so that the log continues before them.
func (o *outbox) dropDamagedEnd(ctx context.Context) {
	for _, key := range slices.Backward(o.queue()) {
		_, _, err := o.readSegment(ctx, key)
		if !archive.IsDamage(err) {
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
	for _, object := range objects {
		file := filepath.Join(o.dir, object.Key)
		err = errors.Join(err, os.Rename(file, file+damagedSuffix))
	}
	if files := filepath.Join(o.dir, name) + ".*"; err != nil {
		o.warn("%s; move %s out of the spool", oneLine(err), files)
	} else {
		o.note("renamed the damaged segment to %s; you can delete these files", files+damagedSuffix)
	}
}
