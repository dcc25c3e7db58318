package repository

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// newestLog is the log that got the last segment. The zero value means that there is no such log.
type newestLog struct {
	lineage string
	until   time.Time // up to which it is complete
}

func (l *Listing) newestLog(ctx context.Context, cluster string) newestLog {
	end := archive.Beyond(ctx, l.Repo, cluster, l.Logs[cluster], 0)
	if end == nil || end.NewestMark() == nil {
		return newestLog{}
	}
	log := &archive.Log{Repository: l.Repo, ClusterID: cluster, Lineage: end.Lineage}
	return newestLog{end.Lineage, completeUntil(end.NewestMark(), end.Last, log.LastIdle(ctx)).To}
}

// isStray reports whether a backup has got another lineage although the archiver continued the log. This happens if a save cannot read
// the earlier backups.
func (b *Backup) isStray(log newestLog) bool {
	return b.Good() && !b.IsFromArchiver() && b.Lineage != log.lineage && !slices.Contains(b.Apart, log.lineage) && log.until.After(b.CreatedAt)
}

// baseBehindStrays returns newest. If that is a stray, it returns the last base of the newest log instead.
func (l *Listing) baseBehindStrays(ctx context.Context, newest *Backup) *Backup {
	if newest.IsFromArchiver() || archive.HasLineage(newest.ClusterID, l.Logs[newest.ClusterID], newest.Lineage) { // needs no request
		return newest
	}
	if log := l.newestLog(ctx, newest.ClusterID); newest.isStray(log) {
		all, _ := l.Backups(ctx) // without them, the log does not count
		if base, _ := NewestGood(slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.isStray(log) }), false); base != nil && base.Lineage == log.lineage {
			return base
		}
	}
	return newest
}

// findWithoutStrays is find without the backups for which isStray is true. It returns nil if that does not help.
func (f *routeFinder) findWithoutStrays(ctx context.Context, listed *Listing, logOptional bool) *route {
	all, _ := f.Backups(ctx) // the first attempt has an error for the user
	latest, _ := NewestGood(all, f.choice.AnyQuorum)
	if latest == nil {
		return nil
	}
	log, strays := f.newestLog(ctx, latest.ClusterID), make(map[string]bool)
	for _, b := range all {
		strays[b.Name] = b.isStray(log)
	}
	rest := *f.Listing
	rest.Manifests = slices.DeleteFunc(slices.Clone(rest.Manifests), func(o Object) bool { return strays[o.Base] })
	if len(rest.Manifests) == len(f.Manifests) {
		return nil
	}
	f.Listing = &rest
	r, _ := f.find(ctx, listed, logOptional)
	if r == nil || r.base.Lineage != log.lineage {
		return nil
	}
	r.noteDoubt("ignoring the backups of other lineages, because the log is newer")
	return r
}
