package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/commands/app"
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
