package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// checkNewRepository refuses or warns before a save creates a repository. It never asks, because a job can have a
// terminal too, as with ssh -t, and a backup in the wrong place is better than no backup.
func (f *saveFlags) checkNewRepository(ctx context.Context, a *app.App, repo store.Store, location string) error {
	if info, err := os.Stat(filepath.Clean(location)); err == nil && !info.IsDir() && !store.IsS3(location) {
		return hint.With(fmt.Errorf("%s is a file, not a repository", filepath.Clean(location)), "rename the file, or choose another folder")
	}
	if f.noCreate {
		return requireBackups(ctx, repo, location)
	}
	if _, err := os.Stat(location); !store.IsS3(location) && errors.Is(err, os.ErrNotExist) {
		a.Warn("%s is a new repository; if this is unexpected, check the path and that its disk is mounted; to fail instead, add --no-create", location)
	}
	return nil
}

// requireBackups returns an error for a location that is missing or has no backups.
func requireBackups(ctx context.Context, repo store.Store, location string) error {
	if exists, err := repository.HasClusters(ctx, repo); err != nil || exists {
		return err
	}
	return hint.With(fmt.Errorf("no repository at %s", location), "check the path, and that its disk is mounted; for the first backup, omit --no-create")
}

// openTarget opens a repository that receives backups. It refuses REPO/CLUSTERID/, because a repository
// in that folder would hide the backups of the cluster from everyone who reads this path.
func (f *repoFlags) openTarget(ctx context.Context, a *app.App, location string) (store.Store, error) {
	if err := utl.RefuseMoment(a, location); err != nil {
		return nil, err
	}
	repo, err := f.openStore(ctx, a, location)
	p := repository.ParsePlace(location)
	if err != nil || p.Cluster == "" {
		return repo, err
	}
	if isRepository, err := repository.HasClusters(ctx, repo); isRepository || err != nil {
		return repo, nil //nolint:nilerr // saving needs no permission to list
	}
	parent, err := f.openStore(ctx, a, p.Repository)
	if err != nil {
		return nil, err
	}
	if l, err := repository.ReadListing(ctx, parent, p.Cluster); err == nil && len(l.Manifests) > 0 {
		return nil, cli.Usage(hint.With(fmt.Errorf("%s is the folder of one cluster, not a repository", location), "remove %s/ from the path", p.Cluster))
	}
	return repo, nil
}
