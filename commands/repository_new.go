package commands

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// confirmNewRepository asks a person at a terminal before the first write to a location that may be mistyped.
// Scripts are not asked, because a backup in the wrong place is better than no backup.
func confirmNewRepository(ctx context.Context, a *app.App, repo store.Store, location string) error {
	if !isAttended(a) {
		return nil
	}
	for _, configured := range a.Global.File.Repositories {
		if configured.IsAt(location) {
			return nil
		}
	}
	isNew := isMissingFolder(location)
	if store.IsS3(location) {
		err := requireBackups(ctx, repo, location)
		if errors.Is(err, store.ErrUnreachable) { // the command would wait for all retries a second time
			return err
		}
		isNew = errors.Is(err, errNoRepository)
	}
	if isNew {
		return a.Confirm(location + " does not exist; create a new repository?")
	}
	return nil
}

// checkNewRepository refuses, asks or warns before a save creates a repository.
func (f *saveFlags) checkNewRepository(ctx context.Context, a *app.App, repo store.Store, location string) error {
	if f.noCreate {
		return requireBackups(ctx, repo, location)
	}
	if !isAttended(a) && isMissingFolder(location) {
		a.Warn("%s is a new repository; if it should exist already, check the path, and that its disk is mounted; to fail instead, add --no-create", location)
	}
	return confirmNewRepository(ctx, a, repo, location)
}

// isAttended reports whether a person watches the run. A job can have a terminal too, as with ssh -t.
func isAttended(a *app.App) bool { return a.InTTY && a.OneTTY && !a.Global.Quiet }

func isMissingFolder(location string) bool {
	_, err := os.Stat(location)
	return !store.IsS3(location) && errors.Is(err, os.ErrNotExist)
}

var errNoRepository = errors.New("no repository")

// requireBackups returns errNoRepository for a location that is missing or has no backups.
func requireBackups(ctx context.Context, repo store.Store, location string) error {
	if exists, err := repository.HasClusters(ctx, repo); err != nil || exists {
		return err
	}
	return hint.With(fmt.Errorf("%w at %s", errNoRepository, location), "check the path, and that its disk is mounted; for the first backup, omit --no-create")
}
