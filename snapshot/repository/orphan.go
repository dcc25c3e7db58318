package repository

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// CheckOrphans returns ErrBase if a log is newer than the latest backup of its cluster, and has lost all backups of its
// lineage. An earlier history then looks like the newest one. Any other error means that such a log could not be read.
func (l *Listing) CheckOrphans(ctx context.Context, all []*Backup) (err error) {
	for _, cluster := range slices.Sorted(maps.Keys(l.Logs)) {
		own := ofCluster(all, cluster)
		latest, _ := NewestGood(own, false)
		if latest == nil {
			continue
		}
		known := slices.Clone(latest.Apart)
		for _, b := range own {
			known = append(known, b.Lineage)
		}
		m, unread := archive.EndOfOtherLineage(ctx, l.Repo, cluster, l.Logs[cluster], known, latest.CreatedAt)
		if err = errors.Join(err, newerLogError(latest, unread)); m != nil {
			err = errors.Join(err, fmt.Errorf("%w: the change log up to %s is newer than backup %s, but its lineage %s has no usable backup",
				ErrBase, archive.Dated(m.Last, m.NewestMark()), ShortID(latest.Name), m.Lineage))
		}
	}
	return err
}

// EarlierOrphans describes each log of an earlier history that has lost all its backups. logs are listings by cluster.
func EarlierOrphans(logs map[string][]store.Object, all []*Backup) (lines []string) {
	seen := make(map[string]bool)
	for _, b := range all {
		for _, lineage := range b.Apart {
			if seen[lineage] {
				continue
			}
			seen[lineage] = true
			if last := archive.NewListedEnds(b.ClusterID, logs[b.ClusterID]).Of(lineage); last > 0 && !MayHaveLineage(all, lineage) {
				lines = append(lines, fmt.Sprintf("the change log of an earlier history up to revision %d cannot be restored, because all its backups are missing; "+
					"if you have deleted them, delete this change log with snapshot prune --lineage %s --keep-last 1", last, lineage))
			}
		}
	}
	return lines
}

// MayHaveLineage reports whether a backup belongs to a lineage, or has a manifest that is too damaged to show that.
func MayHaveLineage(all []*Backup, lineage string) bool {
	return slices.ContainsFunc(all, func(b *Backup) bool {
		return b.Lineage == lineage || b.Schema == 0 || (b.Lineage == "" && b.IsFromArchiver())
	})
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
func newerLogError(b *Backup, unread []error) error {
	err := FirstFailure(unread)
	if err == nil {
		return nil
	}
	return fmt.Errorf("check whether a change log is newer than backup %s: %w", ShortID(b.Name), err)
}

// checkNewestHistory refuses a revision of an earlier history, unless a time, a name or --older-ok has selected it.
func (f *routeFinder) checkNewestHistory(ctx context.Context, r *route) error {
	if !f.Time.IsZero() || !isLatest(f.choice.Name) || f.listing.CheckOrphans(ctx, f.all) == nil {
		return nil
	}
	if err := f.LoadAll(ctx); err != nil { // the base may be older than those that were read
		return err
	}
	switch err := f.listing.CheckOrphans(ctx, f.all); {
	case err == nil:
	case f.choice.OlderOK:
		r.noteDoubt("%v", err)
	default:
		return hint.With(err, "use another copy of the repository, or restore the earlier history:%s", f.planCommand(r.base, r.revision))
	}
	return nil
}
