package repository

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// newestLog describes the log with the newest segment. The zero value means that it is unknown.
type newestLog struct {
	lineage string
	until   time.Time // up to which it is complete
}

func (l *Listing) newestLog(ctx context.Context, cluster string) newestLog {
	end, _ := archive.Beyond(ctx, l.Repo, cluster, l.Logs[cluster], 0) // without it, the moment stays refused
	if end == nil || end.NewestMark() == nil {
		return newestLog{}
	}
	return l.logEndingWith(ctx, end)
}

// logEndingWith describes a log by its last segment, which must have a mark.
func (l *Listing) logEndingWith(ctx context.Context, end *archive.Manifest) newestLog {
	log := &archive.Log{Repository: l.Repo, ClusterID: end.ClusterID, Lineage: end.Lineage}
	return newestLog{end.Lineage, completeUntil(end.NewestMark(), end.Last, log.LastIdle(ctx)).To}
}

// isStray reports whether a backup has another lineage although the archiver continued the log. This happens if a save cannot read
// the earlier backups.
func (b *Backup) isStray(log newestLog) bool {
	return b.Good() && !b.IsFromArchiver() && b.Lineage != log.lineage && !slices.Contains(b.Apart, log.lineage) && log.until.After(b.beganBy())
}

// mayHideLog reports whether the listing suggests that a backup is a stray. It sends no request.
func (l *Listing) mayHideLog(b *Backup) bool {
	log := l.Logs[b.ClusterID]
	return !b.IsFromArchiver() && archive.NewestManifest(log) != "" && !archive.HasLineage(b.ClusterID, log, b.Lineage) && archive.StoredSince(log, b.beganBy())
}

// windowBehindStrays returns the last base of the newest log and its window if only strays follow this base, else nil. read are
// the newest backups.
func (l *Listing) windowBehindStrays(ctx context.Context, read []*Backup) (*Backup, *archive.Window, error) {
	isBase := func(b *Backup) bool { return b.Good() && archive.EndsIn(l.Logs[b.ClusterID], b.Lineage) }
	all := slices.Clone(read)
	if !slices.ContainsFunc(all, isBase) {
		older, err := l.without(read).Newest(ctx, 1, func(all []*Backup) bool { return slices.ContainsFunc(all, isBase) })
		if err != nil {
			return nil, nil, err
		}
		all = append(older, all...)
	}
	slices.Reverse(all)
	i := slices.IndexFunc(all, isBase)
	if i < 0 {
		return nil, nil, nil
	}
	w, err := l.windowOf(ctx, all[i], all[i:i+1])
	if w == nil || slices.ContainsFunc(all[:i], func(b *Backup) bool { return b.Good() && !b.isStray(newestLog{w.Lineage, w.To}) }) {
		return nil, nil, err
	}
	return all[i], w, nil
}

// without returns a copy of the listing that lacks some backups.
func (l *Listing) without(some []*Backup) *Listing {
	names := make(map[string]bool, len(some))
	for _, b := range some {
		names[b.Name] = true
	}
	rest := *l
	rest.Manifests = slices.DeleteFunc(slices.Clone(l.Manifests), func(o Object) bool { return names[o.Base] })
	return &rest
}

// findWithoutStrays is find without the backups for which isStray is true. It returns nil if that does not help.
func (f *routeFinder) findWithoutStrays(ctx context.Context, listed *Listing, logOptional bool) *route {
	all, _ := f.Backups(ctx) // the first attempt has an error for the user
	latest, _ := NewestGood(all, f.choice.AnyQuorum)
	if latest == nil {
		return nil
	}
	log := f.newestLog(ctx, latest.ClusterID)
	strays := slices.DeleteFunc(all, func(b *Backup) bool { return !b.isStray(log) })
	if len(strays) == 0 {
		return nil
	}
	f.Listing = f.without(strays)
	r, _ := f.find(ctx, listed, logOptional)
	if r == nil || r.base.Lineage != log.lineage {
		return nil
	}
	r.noteDoubt("ignoring the backups of other lineages, because the log is newer")
	return r
}
