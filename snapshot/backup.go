package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrUnreliable means that a backup is stored, but its member had no quorum or was corrupt.
var ErrUnreliable = errors.New("the backup was saved")

// BackupOptions say how to take a backup, and which earlier ones to keep.
type BackupOptions struct {
	SaveOptions
	Policy retention.Policy // the zero value deletes nothing
	// IsConfigured means that the repository has stored rules; see retention.PruneOptions.
	IsConfigured bool
	// FailsWithoutQuorum makes an unreliable backup a Failure. Unlike with RequireQuorum, it is stored.
	FailsWithoutQuorum bool
}

// Outcome is the result of a run that has stored a backup.
type Outcome struct {
	*Saved
	Pruned  *retention.Pruned // nil if the run has not pruned
	Failure error             // the backup has a flaw, or pruning has failed
	Loss    error             // a repository.ErrLoss for as long as the age check reports it, a *repository.DestroyedError, or a repository.ErrUnchecked
}

// Backup saves a snapshot in a repository, and judges it. It prunes only if the backup passes, because a flawed one must
// not replace better ones. An error means that the save has failed; the outcome may still have its warnings.
func Backup(ctx context.Context, src Source, repo store.Store, opts BackupOptions) (o Outcome, err error) {
	opts.SaveOptions, err = opts.plan()
	if err != nil {
		return o, err
	}
	o.Saved, err = src.sparingDamage(ctx, opts.SaveOptions, func(src Source, opts SaveOptions) (*Saved, error) { return Save(ctx, src, repo, opts) })
	if err != nil {
		return o, err
	}
	m := o.Manifest
	repository.RefreshIndex(ctx, repo, m.ClusterID)
	o.Failure = o.Judge(opts.FailsWithoutQuorum)
	if o.Failure != nil {
		return o, nil
	}
	if !opts.Policy.IsZero() && m.Lineage != "" {
		o.prune(ctx, repo, opts)
	}
	if (o.before != nil || !o.isWriteOnly) && !o.NewRepository && ctx.Err() == nil {
		o.checkLoss(ctx, repo, opts.Now())
	}
	if err := o.CheckValues(); err != nil && !errors.Is(o.Loss, repository.ErrLoss) {
		o.Loss = fmt.Errorf("the backup was saved, but %w", err)
	}
	return o, nil
}

func (o *Outcome) prune(ctx context.Context, repo store.Store, opts BackupOptions) {
	own := []string{o.Manifest.Name, o.spared}
	if o.Unchanged {
		own = nil
	}
	var err error
	o.Pruned, err = retention.Prune(ctx, repo, retention.PruneOptions{
		Policy: opts.Policy, IsConfigured: opts.IsConfigured, Cluster: o.Manifest.ClusterID, Continued: true, Saved: o.Manifest, Own: own,
		Runs: opts.Runs, StaleAfter: opts.StaleAfter, Now: opts.Now,
	})
	if o.Pruned == nil && errors.Is(err, store.ErrDenied) {
		err = hint.Append(err, "if these credentials may only write, remove the --keep-* rules from this job, and run snapshot prune with other credentials")
	}
	if err != nil {
		o.Failure = fmt.Errorf("backup %s was saved, but pruning failed: %w", o.Manifest.Name, err)
	}
}

// checkLoss looks for lost data. A run that could not look must not pass, because it may hide a loss.
func (o *Outcome) checkLoss(ctx context.Context, repo store.Store, now time.Time) {
	switch err := repository.CheckLoss(ctx, repo, o.Manifest.ClusterID, now); {
	case errors.Is(err, repository.ErrLoss):
		o.Loss = fmt.Errorf("the backup was saved, but %w", err)
	case err != nil && !errors.Is(err, store.ErrDenied): // the credentials may only permit writing
		if !errors.Is(err, repository.ErrUnchecked) {
			err = fmt.Errorf("%w: %w", repository.ErrUnchecked, err)
		}
		o.Loss = hint.With(fmt.Errorf("the backup was saved, but etcdkit %w", err), "check the store, then save again or run snapshot age")
	}
}

// Judge returns an error if files are missing in a stored backup, or if it needs a quorum that its member lacked.
func (s *Saved) Judge(needsQuorum bool) error {
	if needsQuorum && !s.Manifest.Quorum { // the age check does not count this backup either
		flaw := "it may lack recent writes, because its member has no quorum"
		if s.Manifest.Corrupt {
			flaw = "it may have wrong data, because its member has the alarm CORRUPT"
		}
		return hint.With(fmt.Errorf("%w, but %s", ErrUnreliable, flaw), "find out why:\n  etcdkit health")
	}
	if len(s.Omitted) == 0 {
		return nil
	}
	const shown = 5
	causes := slices.Clone(s.Omitted[:min(len(s.Omitted), shown)])
	if more := len(s.Omitted) - shown; more > 0 {
		causes = append(causes, fmt.Errorf("and %d more", more))
	}
	return hint.Replace(fmt.Errorf("the snapshot of backup %s was saved, but files are missing: %w", repository.ShortID(s.Manifest.Name), errors.Join(causes...)),
		"make the files readable, or correct --include and --node-files; until then, saves do not prune")
}
