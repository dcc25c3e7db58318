package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// FilesSuffix ends the name of the object with the included files of a backup.
const FilesSuffix = ".files.tar" + codec.ZstdSuffix + codec.AgeSuffix

// Errors of reading the included files of a backup.
var (
	ErrNoFiles      = errors.New("no files were saved with this backup")
	ErrFilesDamaged = errors.New("the files of the backup are damaged")
)

// Files describes the files that were saved with a backup. Their names and hashes are only in the encrypted object.
type Files struct {
	Data         string `json:"data"` // name of the object in the same folder
	StoredBytes  int64  `json:"storedBytes"`
	StoredSHA256 string `json:"storedSHA256"`
	// Distribution is set if the files include those that this distribution of Kubernetes needs.
	Distribution string `json:"distribution,omitempty"`
	Omitted      int    `json:"omitted,omitempty"` // number of paths that could not be read
}

// FilesKey returns the key of the included files of a backup, or "". It does not trust the name in the manifest.
func (m *Manifest) FilesKey() string {
	if m.Files == nil {
		return ""
	}
	return m.ClusterID + "/" + m.Name + FilesSuffix
}

// ReadFiles returns the included files of a backup. If the object is missing or differs from the manifest, the
// error is ErrFilesDamaged. This is checked even if no identity can decrypt it.
func (m *Manifest) ReadFiles(ctx context.Context, repo store.Store, identities []age.Identity) ([]bundle.File, error) {
	return m.readFiles(ctx, repo, m.FilesKey(), identities)
}

// ReadFilesBeside is ReadFiles for a backup whose data is the local file called name.
func (m *Manifest) ReadFilesBeside(ctx context.Context, name string, identities []age.Identity) ([]bundle.File, error) {
	return m.readFiles(ctx, store.NewFolder(filepath.Dir(name)), filepath.Base(m.FilesKey()), identities)
}

func (m *Manifest) readFiles(ctx context.Context, repo store.Store, key string, identities []age.Identity) ([]bundle.File, error) {
	if m.Files == nil {
		return nil, ErrNoFiles
	}
	body, _, err := repo.Get(ctx, key)
	if errors.Is(err, store.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s is missing", ErrFilesDamaged, key)
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	stored := stream.NewCounted(io.LimitReader(stream.WithContext(ctx, body), m.Files.StoredBytes+1))
	var files []bundle.File
	plain, _, err := codec.Decode(stored, identities)
	if err == nil {
		files, err = bundle.Decode(plain)
		err = errors.Join(err, plain.Close())
	}
	_, _ = io.Copy(io.Discard, stored) // stored keeps the error
	switch {
	case stored.Err != nil:
		return nil, fmt.Errorf("read %s: %w", key, stored.Err)
	case stored.Sum() != m.Files.StoredSHA256:
		return nil, fmt.Errorf("%w: %s differs from the manifest", ErrFilesDamaged, key)
	case errors.Is(err, bundle.ErrInvalid), errors.Is(err, codec.ErrDamaged):
		return nil, fmt.Errorf("%w: %w", ErrFilesDamaged, err)
	}
	return files, err
}

// ReadFiles returns the files that were saved with the snapshot.
func (o *Opened) ReadFiles(ctx context.Context) ([]bundle.File, error) {
	if o.readFiles == nil {
		return nil, ErrNoFiles
	}
	return o.readFiles(ctx)
}

// filesKeys returns the key of the included files, if the manifest or the listing has them.
func (b *Backup) filesKeys() []string {
	if b.Files == nil && !b.listedFiles {
		return nil
	}
	return []string{b.Key(b.Name + FilesSuffix)}
}
