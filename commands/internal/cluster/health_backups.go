package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/problem"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// A comparison finds out whether all members have started empty. Such a cluster works and has its old ID, so only its
// backups show the loss. It runs beside the check, because the store can be slow or down.
type comparison struct {
	backups  diagnosis.Backups
	deadline time.Time // a check that ends earlier waits until then

	done     chan struct{} // closed when the fields below are final
	err      error
	setback  *repository.SetbackError // a job has already saved the empty cluster
	latest   diagnosis.Backup         // zero if there is nothing to compare
	revision int64                    // of the cluster
}

// beginComparison starts to read the default repository, until ctx ends. It returns nil if the comparison is skipped.
func beginComparison(ctx context.Context, a *app.App, doors health.Doors, endpoint string, opts healthOptions) *comparison {
	if opts.upgrade.repo == nil { // the command has no settings for a store
		return nil
	}
	if opts.watch > 0 || opts.judgesOnlyPresent() || !diagnosis.MayHaveStartedEmpty(a.Global.Found, a.Now()) {
		return nil
	}
	c := &comparison{backups: backupsOf(a), deadline: time.Now().Add(live.Patience(opts.Timeout)), done: make(chan struct{})}
	if c.backups.Repository == "" {
		return nil
	}
	location, err := opts.upgrade.repo.Locate(a, c.backups.Repository) // it sets flags, so it cannot run beside the check
	if err != nil {
		c.err = err
		close(c.done)
		return c
	}
	flags := *opts.upgrade.repo
	flags.RetryFor = time.Nanosecond // no retries; 0 selects the default
	open := func() (*sources.Source, error) { return flags.Resolve(ctx, a, location, sources.Repositories) }
	go func() {
		defer close(c.done)
		c.err = c.read(ctx, doors, endpoint, open)
	}()
	return c
}

// read finds the latest backup and then the revision of the cluster. In the other order, a new backup could look like a loss.
func (c *comparison) read(ctx context.Context, doors health.Doors, endpoint string, open func() (*sources.Source, error)) error {
	client, err := doors.Dial(ctx, endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := client.Status(ctx, endpoint)
	if err != nil || diagnosis.WasRestored(status.Header.GetRevision(), status.RaftIndex) {
		return err
	}
	repo, err := open()
	if err != nil {
		return err
	}
	if err := c.readLatest(ctx, repo.Store, output.ID(status.Header.GetClusterId())); err != nil || c.latest.Revision == 0 {
		return err
	}
	resp, err := client.Get(ctx, health.ProbeKey, clientv3.WithCountOnly())
	if err != nil {
		return err
	}
	c.revision = resp.Header.GetRevision()
	return nil
}

// readLatest sets c.latest or c.setback, if the cluster has a backup.
func (c *comparison) readLatest(ctx context.Context, repo store.Store, cluster string) error {
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return err
	}
	succession, err := listing.Succession(ctx)
	if err != nil {
		return err
	}
	// A restored cluster gets its first ID back if it starts empty with its first settings.
	lastID := cmp.Or(succession.LastClaimant(cluster), cluster)
	listing = listing.Of(lastID)
	if len(listing.Manifests) == 0 {
		return nil
	}
	latest, _, err := listing.Choose(ctx, repository.Choice{Name: "latest", OlderOK: true})
	if err != nil {
		return err
	}
	err = listing.CheckSetback(ctx, latest)
	if errors.As(err, &c.setback) {
		return nil
	}
	c.latest = diagnosis.Backup{
		Source: store.WithSlash(c.backups.Repository) + repository.ShortID(latest.Name), Revision: latest.EarliestRevision(),
		Time: latest.CreatedAt, Clusters: slices.Compact([]string{cluster, lastID}),
	}
	return err
}

// await returns nil if the comparison has succeeded by its deadline, or by now if that is later.
func (c *comparison) await(ctx context.Context) error {
	select {
	case <-c.done:
	case <-ctx.Done():
	case <-time.After(time.Until(c.deadline)):
	}
	select {
	case <-c.done:
		return c.err
	default:
		return errors.New("they were not read in time; a longer --sample, such as 30s, gives the store more time")
	}
}

// problems returns the loss, if there is one. If the backups were not read, it adds a gap to the report. c can be nil.
func (c *comparison) problems(ctx context.Context, report *health.Report, known diagnosis.Known, own string) []health.Problem {
	if c == nil || !known.HasQuorum || known.Member.Status == nil {
		return nil
	}
	if err := c.await(ctx); err != nil {
		reason := "the data was not compared with the backups in " + c.backups.Repository + ": " + err.Error()
		report.Gaps = append(report.Gaps, health.Gap{Member: own, Check: health.KindHistory, Reason: reason})
		return nil
	}
	if c.setback != nil {
		next := c.setback.Advice(store.WithSlash(c.backups.Repository))
		return []health.Problem{{Severity: health.Warning, Check: diagnosis.KindNode, Code: problem.DataLost, Evidence: c.setback.Error(), Next: next}}
	}
	known.Backups = c.backups
	return known.CompareWith(c.revision, c.latest)
}
