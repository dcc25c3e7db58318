package examiner

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func (s *evidenceSources) Backups() diagnosis.Backups {
	repo, err := s.a.Global.DefaultRepository(s.a.Env)
	if err != nil {
		return diagnosis.Backups{}
	}
	backups := diagnosis.Backups{Repository: repo.Location, Latest: store.WithSlash(repo.Location) + "latest"}
	keys := s.a.Global.File.Repositories[strings.TrimPrefix(repo.Location, "@")].Settings["identity"].Values
	if len(keys) != 1 || !filepath.IsAbs(keys[0]) { // the restore says which key it needs
		return backups
	}
	if _, err := os.Stat(keys[0]); errors.Is(err, os.ErrNotExist) {
		backups.MissingKey = keys[0]
	}
	return backups
}

// LocateBackups can print notes, so only the function that it returns may run beside a check.
func (s *evidenceSources) LocateBackups(name string) examine.LatestBackup {
	located, err := cmp.Or(s.store, sources.WithoutFlags()).Locate(s.a, name)
	if err == nil {
		located.Access.RetryFor = time.Nanosecond // no retries; 0 selects the default
	}
	return func(ctx context.Context, cluster string) (diagnosis.Backup, error) {
		if err != nil {
			return diagnosis.Backup{}, err
		}
		repo, err := located.Resolve(ctx, s.a, name, sources.Repositories)
		if err != nil {
			return diagnosis.Backup{}, err
		}
		return latestBackup(ctx, repo.Store, store.WithSlash(name), cluster)
	}
}

// latestBackup reads a repository, which the user knows by the name location.
func latestBackup(ctx context.Context, repo store.Store, location, cluster string) (diagnosis.Backup, error) {
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return diagnosis.Backup{}, err
	}
	succession, err := listing.Succession(ctx)
	if err != nil {
		return diagnosis.Backup{}, err
	}
	// A restored cluster gets its first ID back if it starts empty with its first settings.
	lastID := cmp.Or(succession.LastClaimant(cluster), cluster)
	listing = listing.Of(lastID)
	if len(listing.Manifests) == 0 {
		return diagnosis.Backup{}, nil
	}
	latest, read, err := listing.Choose(ctx, repository.Choice{Name: sources.Latest, OlderOK: true})
	if err != nil {
		return diagnosis.Backup{}, err
	}
	view := listing.View(lastID, read)
	err = view.CheckLatest(ctx, latest)
	if setback, ok := errors.AsType[*repository.SetbackError](err); ok {
		return diagnosis.Backup{Setback: setback.Error(), SetbackNext: setback.Advice(location)}, nil
	}
	isEmptied := errors.Is(err, repository.ErrLoss)
	if err != nil && !isEmptied {
		return diagnosis.Backup{}, err
	}
	b := diagnosis.Backup{
		Source: location + repository.ShortID(latest.Name), Revision: latest.EarliestRevision(),
		Time: latest.CreatedAt, Clusters: slices.Compact([]string{cluster, lastID}),
	}
	if isEmptied || view.Omitted(ctx, latest) != nil { // an ID would make the choice for the operator
		b.Source = location + lastID + "/" + sources.Latest
	}
	return b, nil
}
