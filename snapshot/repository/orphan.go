package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// CheckOrphans returns ErrBase if a log is newer than the latest backup of its cluster, and has lost all backups of its
// lineage. An earlier history then looks like the newest one. Any other error means that such a log could not be read.
func (l *Listing) CheckOrphans(ctx context.Context, all []*Backup) (err error) {
	for _, cluster := range Clusters(all) {
		own := slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.ClusterID != cluster })
		latest, _ := NewestGood(own, false)
		if latest == nil {
			continue
		}
		known := slices.Clone(latest.Apart)
		for _, b := range own {
			known = append(known, b.Lineage)
		}
		m, unread := archive.EndOfOtherLineage(ctx, l.Repo, cluster, l.Logs[cluster], known, latest.CreatedAt)
		if err = errors.Join(err, newerLogError(latest, unread...)); m != nil {
			err = errors.Join(err, fmt.Errorf("%w: lineage %s has no usable backup, but its log is newer than backup %s, and ends at %s",
				ErrBase, m.Lineage, ShortID(latest.Name), archive.Dated(m.Last, m.NewestMark())))
		}
	}
	return err
}

// FirstFailure returns the first error of reading segments, or nil. It ignores a segment that is not trusted, because anyone may
// have stored that.
func FirstFailure(unread []error) error {
	for _, err := range unread {
		if !errors.Is(err, ErrUntrusted) {
			return err
		}
	}
	return nil
}

// newerLogError explains the FirstFailure to read a log that may be newer than a backup, if there is one.
func newerLogError(b *Backup, unread ...error) error {
	err := FirstFailure(unread)
	if err == nil {
		return nil
	}
	return fmt.Errorf("check whether a log is newer than backup %s: %w", ShortID(b.Name), err)
}

// checkNewestHistory refuses a revision of an earlier history, unless a time, a name or --older-ok has selected it.
func (f *routeFinder) checkNewestHistory(ctx context.Context, r *route) error {
	if !f.Time.IsZero() || !isLatest(f.choice.Name) || f.CheckOrphans(ctx, f.all) == nil {
		return nil
	}
	all, err := f.Backups(ctx) // the base may be older than those that were read
	if err != nil {
		return err
	}
	switch err := f.CheckOrphans(ctx, all); {
	case err == nil:
	case f.choice.OlderOK:
		r.noteDoubt("%v", err)
	default:
		return hint.With(err, "use another copy of the repository, or restore the earlier history:%s", f.planCommand(r.base, r.revision))
	}
	return nil
}
