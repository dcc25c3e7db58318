package snapshot

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// maxHeads limits the number of lineages that a new backup is compared with.
const maxHeads = 8

// earlier is the content of a repository before the new backup gets its manifest, down to
// the newest good backup. It is read before the member is asked for its revision after the
// snapshot. So no backup in it, even of a concurrent run, can be newer than that revision.
type earlier struct {
	backups    []*repository.Backup
	err        error                                        // why the backups could not be read
	answers    map[string]answer                            // answers of the member, by name of the backup
	logged     string                                       // see loggedLineage
	forked     []string                                     // see forkedLineages
	more       func() []*repository.Backup                  // reads more backups, of other lineages
	history    func(*repository.Manifest, string) []string  // see otherHistory
	keyHistory func(*repository.Manifest) *timeline.History // see readKeyHistory
	rollbacks  func(*repository.Manifest) []string          // see keeper.rollbacks
}

// answer is the result of comparing a backup with a member, with the reason.
type answer struct {
	relation
	why string
}

// readEarlier reads the newest backups of a cluster and compares them with the member.
func (k *keeper) readEarlier(ctx context.Context, c *candidate, m *repository.Manifest) earlier {
	e := earlier{answers: map[string]answer{}}
	e.backups, e.err = k.newest(ctx, m.ClusterID)
	e.more = func() []*repository.Backup { return k.recentLineages(ctx, m.ClusterID) }
	e.history = func(m *repository.Manifest, lineage string) []string { return k.otherHistory(ctx, m, lineage) }
	e.keyHistory = func(m *repository.Manifest) *timeline.History { return k.readKeyHistory(ctx, m) }
	e.rollbacks = func(m *repository.Manifest) []string { return k.rollbacks(ctx, m) }
	first := heads(e.backups)
	if len(first) == 0 {
		return e
	}
	if !e.ask(ctx, c, k.repo, m, first) {
		e.backups = e.more()
		e.ask(ctx, c, k.repo, m, heads(e.backups))
	}
	if len(k.logs[m.ClusterID]) > 0 && (len(heads(e.backups)) > 1 || e.answers[first[0].Name].relation == unproven) {
		e.logged = k.loggedLineage(ctx, c, m)
	}
	e.forked = k.forkedLineages(ctx, c, m)
	return e
}

// ask compares backups with the member, and reports whether one of them may have the same
// history.
func (e *earlier) ask(ctx context.Context, c *candidate, repo store.Store, m *repository.Manifest, backups []*repository.Backup) (found bool) {
	for _, b := range backups {
		if b.SnapshotSHA256 == m.SnapshotSHA256 {
			return true
		}
		if _, asked := e.answers[b.Name]; !asked {
			relation, why := c.askMember(ctx, repo, b)
			e.answers[b.Name] = answer{relation, why}
		}
		found = found || e.answers[b.Name].relation != another
	}
	return found
}

// loggedLineage returns the lineage of a log whose archiver holds or held its lock in this cluster, or "". The key of a lock
// is unique, so this also proves the lineage of encrypted backups whose keys prove nothing.
func (k *keeper) loggedLineage(ctx context.Context, c *candidate, m *repository.Manifest) string {
	lineage, lock, end := changelog.LastLock(ctx, k.repo, m.ClusterID, k.logs[m.ClusterID])
	if lock == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, revision := range []int64{0, end} {
		if found, err := c.client.Get(ctx, lock, clientv3.WithRev(revision)); err == nil && found.Count > 0 {
			return lineage
		}
	}
	return ""
}

// forkedLineages returns the lineages of logs whose end the cluster contradicts. A restore would take these logs for the
// history of the new backup.
func (k *keeper) forkedLineages(ctx context.Context, c *candidate, m *repository.Manifest) (lineages []string) {
	client, ok := c.client.(watch.Client)
	if !ok || !m.Quorum {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, end := range k.logEnds(ctx, m.ClusterID, 0) {
		check := watch.Position.Check
		if m.EarliestRevision()-end.Last >= watch.SafeBacklog {
			check = watch.Position.CheckWithoutWatch
		}
		if errors.Is(check(watch.AfterSegment(end), ctx, client), watch.ErrHistory) {
			lineages = append(lineages, end.Lineage)
		}
	}
	return lineages
}

// contradictingLogs returns the lineages whose logs contain changes that the cluster lacks. A disk that was rolled
// back can still continue the last backup, but a restore must not apply the old log to the new backup.
func (k *keeper) contradictingLogs(ctx context.Context, m *repository.Manifest) (lineages []string) {
	if k.opts.Apart != nil && k.opts.Apart() != "" {
		lineages = append(lineages, k.opts.Apart())
	}
	lineages = append(lineages, k.earlier.forked...)
	if !m.Quorum {
		return lineages
	}
	// The listing is older than the snapshot, so in one history it contains no later revision.
	for _, later := range k.logEnds(ctx, m.ClusterID, max(m.LatestRevision(), m.RevisionBefore)) {
		lineages = append(lineages, later.Lineage)
	}
	return lineages
}

// logEnds returns the ends of the logs that go beyond a revision. An unreadable log must not prevent a backup, so it only causes a warning.
func (k *keeper) logEnds(ctx context.Context, cluster string, revision int64) []*changelog.Manifest {
	ends, unread := changelog.EndsBeyond(ctx, k.repo, cluster, k.logs[cluster], revision)
	if err := repository.FirstFailure(unread); err != nil && k.earlier.err == nil {
		if text := "cannot check whether the cluster was rolled back: " + err.Error(); !slices.Contains(k.warnings, text) {
			k.warnings = append(k.warnings, text)
		}
	}
	return ends
}

// recentLineages reads more of the newest backups than a save usually needs.
func (k *keeper) recentLineages(ctx context.Context, cluster string) []*repository.Backup {
	const enough = 4 * repository.Readers
	return k.readUntil(ctx, cluster, func(all []*repository.Backup) bool { return len(all) >= enough })
}

// readUntil reads the newest backups until there are enough. It returns nil after a failure.
func (k *keeper) readUntil(ctx context.Context, cluster string, enough func([]*repository.Backup) bool) []*repository.Backup {
	l, err := repository.ReadListing(ctx, k.repo, cluster)
	if err != nil {
		return nil
	}
	all, err := l.Newest(ctx, repository.Readers, enough)
	if err != nil {
		return nil
	}
	return all
}

// hiddenBase returns the last backup in the lineage of a log, if backups with lineages of their own hide it. It returns nil
// if one of them has found another history. lineage can be "".
func (k *keeper) hiddenBase(ctx context.Context, cluster, lineage string) *repository.Backup {
	decides := func(b *repository.Backup) bool {
		return namesItsCluster(b) && (b.Lineage == lineage || slices.Contains(b.Apart, lineage))
	}
	if lineage == "" || slices.ContainsFunc(heads(k.earlier.backups), decides) {
		return nil
	}
	enough := func(all []*repository.Backup) bool { return slices.ContainsFunc(all, decides) }
	all := k.readUntil(ctx, cluster, enough)
	if !enough(all) { // one wrong answer must not end the log
		all = k.readUntil(ctx, cluster, enough)
	}
	all = slices.DeleteFunc(all, func(b *repository.Backup) bool { return !decides(b) })
	if len(all) == 0 || all[len(all)-1].Lineage != lineage {
		return nil
	}
	return all[len(all)-1]
}

// otherHistory returns all lineages of the history that one of them belongs to. It returns nil if the new backup has this history,
// or if that is unknown.
func (k *keeper) otherHistory(ctx context.Context, m *repository.Manifest, lineage string) (lineages []string) {
	if k.listing == nil {
		return nil
	}
	own := &repository.Backup{Manifest: *m}
	v := k.listing.View(m.ClusterID, []*repository.Backup{own})
	if v.LoadAll(ctx) != nil {
		return nil
	}
	h := v.Timeline.HistoryOf(lineage)
	if h == nil || h == v.Facts(own).History() {
		return nil
	}
	for _, b := range h.Backups {
		lineages = append(lineages, b.Lineage)
	}
	return lineages
}

// namesItsCluster reports whether the manifest names the cluster of the backup. It
// does so even if the data is gone, as after a lifecycle rule of the bucket.
func namesItsCluster(b *repository.Backup) bool {
	data := *b
	data.Problem = ""
	return b.Schema != 0 && data.Good()
}

// heads returns the newest backup of each lineage that a new one can be compared with,
// a good one if there is any, the newest lineage first.
func heads(all []*repository.Backup) (newest []*repository.Backup) {
	facts := make([]*timeline.Backup, len(all))
	for i, b := range all {
		facts[i] = b.Facts()
		facts[i].ID = i
	}
	for _, lineage := range repository.Lineages(all) {
		canCompare := func(b *timeline.Backup) bool { return b.Lineage == lineage && namesItsCluster(all[b.ID]) }
		good := timeline.Newest(facts, func(b *timeline.Backup) bool { return canCompare(b) && b.Intact })
		if head := cmp.Or(good, timeline.Newest(facts, canCompare)); head != nil && len(newest) < maxHeads {
			newest = append(newest, all[head.ID])
		}
	}
	return newest
}
