package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// checkNewRepository refuses a location that is a file, and with --no-create one without backups.
func (f *saveFlags) checkNewRepository(ctx context.Context, repo store.Store, location string) error {
	if info, err := os.Stat(filepath.Clean(location)); err == nil && !info.IsDir() && !store.IsRemote(location) {
		return hint.With(fmt.Errorf("%s is a file, not a repository", filepath.Clean(location)), "rename the file, or choose another directory")
	}
	if f.noCreate {
		return requireBackups(ctx, repo, location)
	}
	return nil
}

// destination warns if a backup may have gone to the wrong repository. It never asks or refuses: a scheduled job
// with a terminal would hang at a question, and a backup in the wrong place is better than no backup.
type destination struct {
	typed, place string // as the user has named it, and as repository.PlaceOf names it
	server       string // of a bucket
	prepared     bool   // the folder or the bucket existed before the save, so its name is not mistyped
	archive      bool   // the backups are the bases of an archive
	expectsNew   bool   // the user is setting the repository up
}

// newDestination must be called before the first write.
func newDestination(repo store.Store, typed string) destination {
	d := destination{typed: typed, place: repository.PlaceOf(repo), server: store.Server(repo)}
	if l, _ := store.Parse(d.place); store.IsRemote(d.place) {
		d.prepared = l.Prefix == ""
	} else if _, err := os.Stat(d.place); !errors.Is(err, os.ErrNotExist) {
		d.prepared = true
	}
	return d
}

// check warns about the first backup of a cluster in a repository. It returns what is unusual about the repository, or "".
func (d destination) check(a *app.App, saved *snapshot.Saved) (unusual string) {
	previous := d.swapPrevious(a, saved.Manifest.ClusterID)
	if mark := destinationFile(a, saved.Manifest.ClusterID) + encryptedSuffix; len(saved.Manifest.Recipients) > 0 {
		_ = wholefile.Write(mark, nil, 0o600) // like the record itself, it only improves a question
	} else if !d.archive {
		_ = os.Remove(mark)
	}
	switch moved := previous != "" && previous != d.place; {
	case saved.ForeignRepository && moved:
		a.Warn("the previous backup of this cluster went to %s", previous)
		fallthrough
	case saved.ForeignRepository:
		return "the repository of ANOTHER CLUSTER"
	case !saved.NewRepository, d.expectsNew, d.prepared && previous == "":
		return ""
	case d.archive && previous == "": // an archive often gets a repository of its own
		a.Note("%s is a new repository", d.typed)
	case d.archive && moved:
		a.Warn("%s is a new repository; the previous archive of this cluster is in %s", d.typed, previous)
	case moved:
		a.Warn("%s is a new repository; the previous backup of this cluster went to %s\nIf the path is mistyped, save again, and delete this backup:%s",
			d.typed, previous, hint.Command("etcdkit", "snapshot", "delete", d.typed, repository.ShortID(saved.Manifest.Name), "--force"))
	case previous != "":
		a.Warn("the earlier backups in %s are MISSING; check that its disk is mounted, and whether they were deleted", d.typed)
	default:
		a.Warn("%s is a new repository; if you expected earlier backups, check the path; in scheduled jobs, add --no-create to snapshot save", d.typed)
	}
	return "a NEW REPOSITORY"
}

func destinationFile(a *app.App, cluster string) string {
	return filepath.Join(a.StateDir(), "destinations", cluster)
}

// encryptedSuffix ends the name of an empty file beside the destinationFile, if the last backup was encrypted.
const encryptedSuffix = ".encrypted"

// OtherDestination returns where this user has saved a cluster last, unless that is this folder. It is "" if that is
// unknown, or if that backup was encrypted: a place for encrypted backups must not be offered for one in clear text.
func OtherDestination(a *app.App, cluster, folder string) string {
	if _, err := os.Stat(destinationFile(a, cluster) + encryptedSuffix); err == nil {
		return ""
	}
	previous, _ := regular.ReadFile(destinationFile(a, cluster), 4096)
	if string(previous) == repository.PlaceOf(store.NewFolder(folder)) {
		return ""
	}
	return string(previous)
}

// swapPrevious records where this user saves or archives a cluster, and returns the previous place, or "".
// It ignores errors, because the record only improves a warning.
func (d destination) swapPrevious(a *app.App, cluster string) string {
	file := destinationFile(a, cluster)
	if d.archive {
		file += ".archive"
	}
	place, server := swapContent(file, d.place), swapContent(file+".server", d.server)
	if place == d.place && server != "" && server != d.server {
		return place + " at " + server
	}
	return place
}

// swapContent replaces the content of a small file, and returns the previous one.
func swapContent(file, content string) string {
	previous, _ := regular.ReadFile(file, 4096)
	if string(previous) != content && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = wholefile.Write(file, []byte(content), 0o600)
	}
	return string(previous)
}

// requireBackups returns an error for a location that is missing or has no backups. Credentials that only permit writing cannot
// show that, and must not prevent the backup.
func requireBackups(ctx context.Context, repo store.Store, location string) error {
	switch exists, err := repository.HasClusters(ctx, repo); {
	case exists, errors.Is(err, store.ErrDenied):
		return nil
	case err != nil:
		return err
	}
	return hint.With(fmt.Errorf("no repository at %s", location), "check the path, and that its disk is mounted; for the first backup, omit --no-create")
}
