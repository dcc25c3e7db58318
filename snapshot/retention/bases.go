package retention

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// windowBases decides which backups of a window can replace others, together with the log. The window itself only shows that
// the names of the segments continue each other.
type windowBases struct {
	log        *archive.Log
	byRevision []*repository.Backup
	byAge      []*repository.Backup // oldest first
	lastOwn    int                  // index in byAge of the newest backup that an archiver has saved, else 0

	keyComparer
	intact map[*repository.Backup]bool
}

// basesOf returns the backups of a window. all is sorted by age.
func basesOf(repo store.Store, w archive.Window, all []*repository.Backup) *windowBases {
	bases := &windowBases{
		log:         &archive.Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage},
		keyComparer: newKeyComparer(repo), intact: map[*repository.Backup]bool{},
		byRevision: repository.BasesIn(w, all),
	}
	for _, b := range all {
		if slices.Contains(bases.byRevision, b) {
			if b.IsFromArchiver() {
				bases.lastOwn = len(bases.byAge)
			}
			bases.byAge = append(bases.byAge, b)
		}
	}
	return bases
}

// canBeginLog reports whether the log before a backup in byAge may be deleted one day. An ordinary backup can have other keys than
// the log. It can also belong to a history that was rolled back, but then the archiver has saved a later base.
func (w *windowBases) canBeginLog(ctx context.Context, i int) bool {
	return w.byAge[i].IsFromArchiver() || i >= w.lastOwn && w.haveSameKeys(ctx, w.byAge[i], w.byAge[w.lastOwn])
}

// beginning returns the newest old backup with which the log can begin, or else the first one.
func (w *windowBases) beginning(ctx context.Context, isOld func(*repository.Backup) bool) *repository.Backup {
	for i, b := range slices.Backward(w.byAge) {
		if isOld(b) && w.canBeginLog(ctx, i) && (b == w.byRevision[0] || w.isIntact(ctx, b)) {
			return b
		}
	}
	return w.byRevision[0]
}

// laterBeginnings returns the first backup in each period after a time with which the log can begin. Without them, the log would
// keep its present beginning, and grow forever. The newest base of the archiver is among them, because canBeginLog depends on it.
func (w *windowBases) laterBeginnings(ctx context.Context, since time.Time, period time.Duration) (names []string) {
	var last time.Time
	for i, b := range w.byAge {
		at := b.CompletedAt()
		if i != w.lastOwn && (!at.Truncate(period).After(last) || !w.canBeginLog(ctx, i)) {
			continue
		}
		if last = at.Truncate(period); at.After(since) {
			names = append(names, b.Name)
		}
	}
	return names
}

// irreplaceable returns the doomed backups after the beginning that no earlier kept backup and the log can replace.
func (w *windowBases) irreplaceable(ctx context.Context, beginning *repository.Backup, isDoomed func(name string) bool) (names []string) {
	log, kept := w.logForRestores(ctx), []*repository.Backup{beginning}
	proven := beginning.EarliestRevision() // the log leads from kept to here, so each part is checked once
	for _, b := range w.byRevision[slices.Index(w.byRevision, beginning)+1:] {
		beginsAnew := b.IsFromArchiver() || b.Writer.Required
		if isDoomed(b.Name) {
			if b.Writer.Required || !log.Connects(ctx, proven, b.LatestRevision()) {
				beginsAnew = true
			} else if proven = max(proven, b.LatestRevision()-1); w.hasSubstitute(ctx, kept, b) { // the next check includes the link at b
				continue
			}
			names = append(names, b.Name)
		}
		if beginsAnew {
			kept, proven = nil, b.EarliestRevision()
		}
		kept = append(kept, b)
	}
	return names
}

// logForRestores returns the log as a restore sees it. If the archiver signs with the key of this run, a restore may require that signature.
func (w *windowBases) logForRestores(ctx context.Context) *archive.Log {
	if repo := w.log.Repository; repository.IsSigning(repo) && w.byAge[w.lastOwn].IsTrusted(ctx, repo) {
		return repository.TrustedLog(repo, w.log.ClusterID, w.log.Lineage)
	}
	return w.log
}

// hasSubstitute reports whether a restore still works without b, and gives the same users. It would take the newest kept backup with the same keys.
func (w *windowBases) hasSubstitute(ctx context.Context, kept []*repository.Backup, b *repository.Backup) bool {
	for _, k := range slices.Backward(kept) {
		if w.haveSameKeys(ctx, k, b) {
			return (k.IsFromArchiver() || !b.IsFromArchiver()) && !b.ChangedSince(k.Auth) && w.isIntact(ctx, k)
		}
	}
	return false
}

// isIntact reports whether the data of a backup matches its manifest. Like [archive.Log.Connects], it reads only in a folder.
func (w *windowBases) isIntact(ctx context.Context, b *repository.Backup) bool {
	if _, known := w.intact[b]; !known {
		w.intact[b] = store.TraitsOf(w.log.Repository).Checksums || b.IsIntact(ctx, w.log.Repository)
	}
	return w.intact[b]
}

// keyComparer compares the keys of backups, and reads each signature only once.
type keyComparer struct {
	repo  store.Store
	names map[*repository.Backup]string // results of KeyNames
}

func newKeyComparer(repo store.Store) keyComparer {
	return keyComparer{repo, map[*repository.Backup]string{}}
}

// haveSameKeys reports whether two backups are known to be encrypted and signed with the same keys.
func (c keyComparer) haveSameKeys(ctx context.Context, a, b *repository.Backup) bool {
	for _, backup := range []*repository.Backup{a, b} {
		if _, known := c.names[backup]; known {
			continue
		}
		names, err := backup.KeyNames(ctx, c.repo)
		if err != nil {
			return false
		}
		c.names[backup] = names
	}
	return c.names[a] == c.names[b]
}
