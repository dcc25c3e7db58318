package repository

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
)

// WithCurrentIndex returns repo.
//
// Deprecated: The search for the end of a log reads the repository itself.
func WithCurrentIndex(repo store.Store) store.Store { return repo }

// MayHaveLineage reports whether a backup belongs to a lineage, or has a manifest that is too damaged to show that.
//
// Deprecated: Use Listing.CheckOrphans or EarlierOrphans.
func MayHaveLineage(all []*Backup, lineage string) bool {
	return viewOf(all).Timeline.MayHave(lineage)
}

// OpenSource opens the snapshot that source refers to: a file, a repository (its latest
// backup), or a repository followed by latest or the name of a backup.
//
// Deprecated: Use OpenBackup, or SingleAt for a file.
func OpenSource(ctx context.Context, source string, opts OpenOptions) (*Opened, error) {
	if object := SingleAt(ctx, source, opts.OpenStore); object != nil {
		return object.Open(ctx, source, opts)
	}
	location, cluster, name := splitSource(source)
	if err := checkExists(location); err != nil {
		return nil, err
	}
	repo, err := opts.OpenStore(ctx, location)
	if err != nil {
		return nil, err
	}
	o, err := OpenBackup(ctx, repo, cluster, name, opts)
	if err == nil {
		o.Stored = o.Pinned(source)
	}
	if cluster == "" || !errors.Is(err, ErrNoBackup) {
		return o, err
	}
	// The last folder may be a repository with a name that looks like a cluster ID.
	location += cluster + "/"
	repo, openErr := opts.OpenStore(ctx, location)
	if openErr != nil {
		return nil, err
	}
	inside, insideErr := OpenBackup(ctx, repo, "", name, opts)
	if errors.Is(insideErr, ErrNoBackup) {
		return nil, err
	}
	if insideErr == nil {
		inside.location = location
		inside.Stored = inside.Pinned(source)
	}
	return inside, insideErr
}

// checkExists returns an error if location is a local folder that does not exist.
func checkExists(location string) error {
	if strings.Contains(location, "://") {
		return nil
	}
	name := cmp.Or(strings.TrimRight(location, "/"), "/")
	info, err := os.Stat(name)
	switch {
	case err != nil:
	case info.IsDir(), info.Mode().IsRegular():
		_, err = os.Stat(location) // fails for a file if location ends with a slash
	default:
		err = &fs.PathError{Op: "open", Path: name, Err: regular.ErrNotRegular}
	}
	if err != nil {
		return hint.With(err, "SOURCE is a snapshot file, a repository, or a backup in a repository")
	}
	return nil
}

// Pinned returns a source that always refers to this snapshot, unlike latest.
//
// Deprecated: The manifest has the cluster and the name.
func (o *Opened) Pinned(source string) string {
	if o.backup == nil {
		return source
	}
	return o.Repository(source) + o.backup.ClusterID + "/" + o.backup.Name
}

// NameAt returns the name of the backup at REPO/ID or REPO/CLUSTERID/ID. It returns "" if the location
// is something else: a date such as 20260131 has the form of an ID, and can name a file or a repository.
//
// Deprecated: Find and Choose accept an ID.
func NameAt(ctx context.Context, location string, open func(location string) (store.Store, error)) (string, error) {
	if !store.IsRemote(location) {
		if _, err := os.Lstat(location); !errors.Is(err, os.ErrNotExist) {
			return "", nil
		}
	} else if l := listingAt(ctx, location+"/", "", open); len(l.Keys) > 0 {
		return "", nil
	}
	parent, id := filepath.Split(location)
	place := ParsePlace(parent)
	var all []*Backup
	l := listingAt(ctx, place.Repository, place.Cluster, open)
	for _, o := range l.Manifests {
		all = append(all, &Backup{Manifest: Manifest{Name: o.Base}})
	}
	if len(all) == 0 {
		return "", nil
	}
	b, err := findNamed(all, id)
	if err != nil {
		return "", l.SuggestList(err)
	}
	return b.Name, nil
}

// listingAt returns an empty listing after an error, which the command reports when it opens the location.
func listingAt(ctx context.Context, location, cluster string, open func(string) (store.Store, error)) *Listing {
	if repo, err := open(location); err == nil {
		if l, err := ReadListing(ctx, repo, cluster); err == nil {
			return l
		}
	}
	return &Listing{}
}

// Source returns the SOURCE of a backup in the repository of p.
//
// Deprecated: Append Backup.Key to the repository.
func (p Place) Source(b *Backup) string {
	return store.WithSlash(p.Repository) + b.Key(b.Name)
}
