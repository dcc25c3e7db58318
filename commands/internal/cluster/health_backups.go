package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// compareWithBackups reports a cluster whose members have all started empty, and returns the new verdict. Such a
// cluster works and has its old ID, so only its backups show the loss.
func compareWithBackups(ctx context.Context, a *app.App, report *health.Report, opts healthOptions, verdict error) error {
	known, own := knownOf(a, *report, opts)
	known.Backups = backupsOf(a)
	if opts.watch > 0 || opts.judgesOnlyPresent() || !known.MayHaveStartedEmpty() {
		return verdict
	}
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	found, err := findLoss(ctx, a, opts.upgrade.repo, known, report.Cluster.IDHex)
	if err != nil {
		reason := "the data was not compared with the backups in " + known.Backups.Repository + ": " + err.Error()
		report.Gaps = append(report.Gaps, health.Gap{Member: own, Check: health.KindHistory, Reason: reason})
	}
	if len(found) == 0 {
		return verdict
	}
	// It comes last, because another problem may lead to members that still have the data.
	report.Problems = slices.Concat(report.Problems, found)
	health.SortProblems(report.Problems)
	if report.Verdict == health.Healthy {
		report.Verdict = health.Degraded
	}
	return cmp.Or(verdict, report.Err(opts.Strict))
}

// findLoss returns a problem if a backup in the default repository has a higher revision than the cluster.
func findLoss(ctx context.Context, a *app.App, flags *sources.RepoFlags, known diagnosis.Known, cluster string) ([]health.Problem, error) {
	repo, err := flags.Resolve(ctx, a, known.Backups.Repository, sources.Repositories)
	if err != nil {
		return nil, err
	}
	lastID, err := lastIDOf(ctx, repo.Store, cluster)
	if err != nil {
		return nil, err
	}
	listing, err := repository.ReadListing(ctx, repo.Store, lastID)
	if err != nil || len(listing.Manifests) == 0 {
		return nil, err
	}
	latest, _, err := listing.Choose(ctx, repository.Choice{Name: "latest", OlderOK: true})
	if err != nil {
		return nil, err
	}
	location := store.WithSlash(known.Backups.Repository)
	err = listing.CheckSetback(ctx, latest)
	if setback, ok := errors.AsType[*repository.SetbackError](err); ok { // a job has already saved the empty cluster
		return []health.Problem{{Severity: health.Warning, Check: diagnosis.KindNode, Evidence: setback.Error(), Next: setback.Advice(location)}}, nil
	}
	if err != nil {
		return nil, err
	}
	revision, err := currentRevision(ctx, a) // the backup can be newer than the report
	if err != nil {
		return nil, err
	}
	return known.CompareWith(revision, diagnosis.Backup{
		Source: location + repository.ShortID(latest.Name), Revision: latest.EarliestRevision(), Time: latest.CreatedAt,
		Clusters: slices.Compact([]string{cluster, lastID}),
	}), nil
}

// lastIDOf returns the ID that a cluster had in its last restore, or else its present one. A restored cluster gets its
// first ID back if it starts empty with its first settings.
func lastIDOf(ctx context.Context, repo store.Store, cluster string) (string, error) {
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return "", err
	}
	succession, err := listing.Succession(ctx)
	return cmp.Or(succession.LastClaimant(cluster), cluster), err
}

// currentRevision returns the revision of a linearizable read.
func currentRevision(ctx context.Context, a *app.App) (int64, error) {
	client, err := a.Client(ctx)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	resp, err := client.Get(ctx, "health", clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return resp.Header.GetRevision(), nil
}
