package repository

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Foreign is a snapshot file that is not a backup of the repository around it, such as one that another tool has stored.
// No retention rule deletes it.
type Foreign struct {
	Name        string    `json:"name"`   // the path below the repository
	Format      string    `json:"format"` // db, or how the snapshot is packed, such as zip or tar+gzip
	StoredBytes int64     `json:"storedBytes"`
	ModifiedAt  time.Time `json:"modifiedAt"`
}

// mostForeign is the number of the newest other files of a repository that are examined.
const mostForeign = 1000

// Foreign returns the snapshots among the other files of the repository, the oldest first, and the number of files that
// it could not examine. It reads the beginning of each file.
func (c *Contents) Foreign(ctx context.Context) (found []Foreign, unread int) {
	objects := slices.DeleteFunc(slices.Clone(c.others), func(o store.Object) bool { return !mayBeForeign(o) })
	repo := WithoutSigning(c.repo)
	if x, ok := repo.(*indexed); ok {
		repo = x.Store
	}
	if folder, ok := FolderOf(repo); ok { // in its listing, a chmod or a rename also makes a file new
		for i, o := range objects {
			if info, err := os.Stat(folder.Path(o.Key)); err == nil {
				objects[i].Modified = info.ModTime()
			}
		}
	}
	slices.SortStableFunc(objects, func(a, b store.Object) int { return a.Modified.Compare(b.Modified) })
	unread = max(0, len(objects)-mostForeign)
	objects = objects[unread:]
	formats, errs := make([]string, len(objects)), make([]error, len(objects))
	var g errgroup.Group
	g.SetLimit(Readers)
	for i, o := range objects {
		g.Go(func() error {
			formats[i], errs[i] = identify(ctx, WithoutSigning(c.repo), o.Key)
			return nil
		})
	}
	_ = g.Wait() // errs has the errors
	for i, o := range objects {
		if errs[i] != nil && !errors.Is(errs[i], store.ErrNotExist) {
			unread++
		}
		if formats[i] != "" {
			found = append(found, Foreign{Name: o.Key, Format: formats[i], StoredBytes: o.Size, ModifiedAt: o.Modified.UTC()})
		}
	}
	return found, unread
}

// Nested returns the backups of the repositories directly below this one, the oldest first. Their names are FOLDER/ID.
func (c *Contents) Nested() (found []Foreign) {
	hasManifest := map[string]bool{}
	for _, o := range c.others {
		folder, key, _ := strings.Cut(o.Key, "/")
		switch name, ok := ParseKey(key); {
		case ok && name.Kind == KindManifest:
			hasManifest[folder+"/"+ShortID(name.Base)] = true
		case ok && name.Kind == KindData:
			found = append(found, Foreign{Name: folder + "/" + ShortID(name.Base), Format: "backup", StoredBytes: o.Size, ModifiedAt: name.At})
		}
	}
	slices.SortStableFunc(found, func(a, b Foreign) int { return a.ModifiedAt.Compare(b.ModifiedAt) })
	return slices.DeleteFunc(found, func(f Foreign) bool { return !hasManifest[f.Name] })
}

func identify(ctx context.Context, repo store.Store, key string) (format string, err error) {
	body, _, err := repo.Get(ctx, key)
	if err != nil {
		return "", err
	}
	defer body.Close()
	return codec.Identify(body), nil
}

// mayBeForeign excludes the objects of all repositories, also of those further down, and the small files beside snapshots.
func mayBeForeign(o store.Object) bool {
	const smallest = 256 // an empty database, compressed
	if o.Size < smallest || strings.HasSuffix(o.Key, ManifestSuffix) || strings.HasPrefix(o.Key, ProbePrefix) {
		return false
	}
	return !slices.ContainsFunc(strings.Split(path.Dir(o.Key), "/"), func(folder string) bool { return isHex(folder, memberDigits) })
}

// Single is one file or object, which a location names in place of a repository.
type Single struct {
	Store store.Store
	store.Object
	path string // of a local file, which can have a manifest beside it
}

// SingleAt returns the file or the object at a location, or nil if the location may be a repository or a backup in one.
func SingleAt(ctx context.Context, location string, open func(context.Context, string) (store.Store, error)) *Single {
	parent, name := filepath.Split(location)
	if !store.IsRemote(location) {
		info, err := os.Stat(location)
		if err != nil || !info.Mode().IsRegular() {
			return nil
		}
		return &Single{store.NewFolder(parent), store.Object{Key: name, Size: info.Size(), Modified: info.ModTime()}, location}
	}
	if place := ParsePlace(location); name == "" || strings.HasSuffix(parent, "://") || place.Name != "" || place.Cluster != "" {
		return nil
	}
	around, err := open(ctx, parent)
	if err != nil {
		return nil // opening the repository reports it
	}
	around = WithoutSigning(around)
	o, err := around.Stat(ctx, name)
	if err != nil || o.Size == 0 { // some stores have an empty object for a folder
		return nil
	}
	return &Single{Store: around, Object: o}
}

// Open opens the snapshot. name is for messages.
func (s *Single) Open(ctx context.Context, name string, opts OpenOptions) (*Opened, error) {
	if s.path != "" {
		return openFile(ctx, s.path, opts)
	}
	if opts.Signing.Trusting() {
		return nil, fmt.Errorf("%s: %w: the file has no manifest", name, ErrUntrusted)
	}
	body, size, err := s.Store.Get(ctx, s.Key)
	if err != nil {
		return nil, err
	}
	return openStored(ctx, body, size, name, nil, opts)
}

// Decoder returns what reverses the encoding of the snapshot. Without a manifest, another tool may have packed it.
func (m *Manifest) Decoder() codec.Decoder {
	if m == nil {
		return codec.Unpack
	}
	return codec.Decode
}
