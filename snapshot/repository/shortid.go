package repository

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
)

// ShortID returns the last part of the name of a backup, which is random.
func ShortID(name string) string { return name[strings.LastIndex(name, "-")+1:] }

// IsShortID reports whether s has the form of a short ID.
func IsShortID(s string) bool { return isHex(s, RunDigits) }

// isCalled reports whether name is the short ID of the backup base, or its name with any extension.
func isCalled(base, name string) bool {
	name, _, _ = strings.Cut(name, ".")
	return base == name || IsShortID(name) && ShortID(base) == name
}

// NameAt returns the name of the backup at REPO/ID or REPO/CLUSTERID/ID. It returns "" if the location
// is something else: a date such as 20260131 has the form of an ID, and can name a file or a repository.
func NameAt(ctx context.Context, location string, open func(location string) (store.Store, error)) (string, error) {
	if !store.IsS3(location) {
		if _, err := os.Lstat(location); !errors.Is(err, os.ErrNotExist) {
			return "", nil
		}
	} else if l := listingAt(ctx, location+"/", "", open); len(l.Keys) > 0 {
		return "", nil
	}
	parent, id := filepath.Split(location)
	place := ParsePlace(parent)
	var all []*Backup
	for _, o := range listingAt(ctx, place.Repository, place.Cluster, open).Manifests {
		all = append(all, &Backup{Manifest: Manifest{Name: o.Base}})
	}
	if len(all) == 0 {
		return "", nil
	}
	b, err := findNamed(all, id)
	if err != nil {
		return "", err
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

// findNamed returns the only backup with a name or a short ID.
func findNamed(all []*Backup, name string) (found *Backup, err error) {
	for _, b := range all {
		switch {
		case !isCalled(b.Name, name):
		case found == nil:
			found = b
		case found.Name != b.Name:
			return nil, hint.With(fmt.Errorf("%w: %s matches %s and %s", ErrAmbiguous, name, found.Name, b.Name), "use the full name")
		}
	}
	if found == nil {
		return nil, hint.With(fmt.Errorf("find backup %s: %w", name, ErrNoBackup), "list the names:\n  etcdkit snapshot list REPO")
	}
	return found, nil
}
