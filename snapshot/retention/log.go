package retention

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// keepLogBases keeps the backups with which the log of the last opts.Log begins: the newest suitable one from before that
// time, and the first one after each gap. It returns the revision up to which the log is not needed, 0 if unknown.
func (d *decider) keepLogBases(ctx context.Context) (upTo int64, err error) {
	if d.Log <= 0 {
		return 0, nil
	}
	since := d.now.Add(-d.Log)
	if len(d.Logs) == 0 {
		d.keepNewBases(nil, since)
		return 0, nil
	}
	isOld := d.olderThan(ctx, since)
	all, err := d.Newest(ctx, repository.Readers, func([]*repository.Backup) bool { return false }) // the log can begin with any of them
	if err != nil {
		return 0, err
	}
	d.keepUnread(all)
	windows, err := d.Windows(ctx, all)
	if err != nil {
		return 0, err
	}
	for _, w := range windows {
		if w.To.Before(since) || w.Lineage != d.lineage && !slices.Contains(d.joined, w.Lineage) {
			continue
		}
		bases := basesOf(d.Repo, w, all)
		first := bases.beginning(ctx, isOld)
		if upTo == 0 || first.EarliestRevision() < upTo {
			upTo = first.EarliestRevision()
		}
		d.keepForLog(append(bases.laterBeginnings(ctx, since, min(d.Log, 24*time.Hour)), first.Name)...)
		d.keepForLog(bases.irreplaceable(ctx, first, d.isDoomed)...)
	}
	if d.keepNewBases(windows, since); upTo == 0 {
		return d.afterExpiredLog(all, since), context.Cause(ctx)
	}
	return d.keepBeforeGap(all, isOld, upTo), context.Cause(ctx)
}

// afterExpiredLog returns the first revision after the log if nothing was archived since a time, and a kept backup has a later
// revision. Otherwise it returns 0.
func (d *decider) afterExpiredLog(all []*repository.Backup, since time.Time) int64 {
	latest, _ := repository.NewestGood(all, false)
	if latest == nil || latest.Lineage != d.lineage || d.isDoomed(latest.Name) || archive.StoredSince(d.Logs[latest.ClusterID], since) {
		return 0
	}
	last := archive.NewListedEnds(latest.ClusterID, d.Logs[latest.ClusterID]).Of(d.lineage)
	if last == 0 || latest.EarliestRevision() <= last {
		return 0
	}
	return last + 1
}

// keepBaseOfJoinedLog keeps the last base of the newest log if that has a joined lineage. Later backups cannot replace this base,
// because a log is only applied to backups of its own lineage.
func (d *decider) keepBaseOfJoinedLog(ctx context.Context, cluster string) error {
	i := slices.IndexFunc(d.joined, func(lineage string) bool { return archive.EndsIn(d.Logs[cluster], lineage) })
	if i < 0 {
		return nil
	}
	all, err := d.Backups(ctx)
	d.keepUnread(all)
	for _, b := range slices.Backward(all) {
		if b.Lineage == d.joined[i] && b.Good() {
			d.keepFor("the last base of the log", b.Name)
			break
		}
	}
	return err
}

// abandonedAfter is the time without a new object after which a log is no longer expected to continue.
const abandonedAfter = 48 * time.Hour

// keepBaseWithKeysOfLog keeps the last base of a running archiver, unless a later backup with the same keys stays. Whoever can
// decrypt the log, or trusts its signature, could not restore it from any other backup. With a rule for the log, keepLogBases does this.
func (d *decider) keepBaseWithKeysOfLog(ctx context.Context, cluster string) error {
	isDoomedBase := func(decision *Decision) bool { return !decision.Keep && decision.Backup.IsFromArchiver() }
	if d.Log > 0 || !slices.ContainsFunc(d.decisions, isDoomedBase) || !archive.StoredSince(d.Logs[cluster], d.now.Add(-abandonedAfter)) {
		return nil
	}
	all, err := d.Backups(ctx)
	d.keepUnread(all)
	keys, kept := newKeyComparer(d.Repo), []*repository.Backup(nil)
	for _, b := range slices.Backward(all) {
		if !d.covers(b) || !b.Good() {
			continue
		}
		if !d.isDoomed(b.Name) {
			kept = append(kept, b)
		}
		if b.IsFromArchiver() {
			if !slices.ContainsFunc(kept, func(k *repository.Backup) bool { return keys.haveSameKeys(ctx, k, b) }) {
				d.keepFor("the last base with the keys of the log", b.Name)
			}
			break
		}
	}
	return err
}

// keepNewBases keeps the bases that an archiver has saved after a time, and that are in no window. Their log may be on its way.
func (d *decider) keepNewBases(windows []archive.Window, since time.Time) {
	for _, decision := range d.decisions {
		b := decision.Backup
		hasWindow := slices.ContainsFunc(windows, func(w archive.Window) bool { return slices.Contains(w.Bases, b.Name) })
		if !decision.Keep && !hasWindow && b.IsFromArchiver() && b.Good() && b.CompletedAt().After(since) {
			d.keepForLog(b.Name)
		}
	}
}

// isDoomed reports whether no rule keeps the backup with this name.
func (d *decider) isDoomed(name string) bool {
	return slices.ContainsFunc(d.decisions, func(decision *Decision) bool { return decision.Backup.Name == name && !decision.Keep })
}

// olderThan returns a function that reports whether a backup was complete at a time. The log must agree: a backup from a clock
// that is behind would make the newest part of the log look old.
func (d *decider) olderThan(ctx context.Context, t time.Time) func(*repository.Backup) bool {
	known := make(map[string]bool)
	return func(b *repository.Backup) bool {
		if _, found := known[b.Name]; !found {
			log := &archive.Log{Repository: d.Repo, ClusterID: b.ClusterID, Lineage: b.Lineage}
			known[b.Name] = !b.CompletedAt().After(t) && !log.MayBeWrittenAfter(ctx, d.Logs[b.ClusterID], b.EarliestRevision(), t)
		}
		return known[b.Name]
	}
}

// keepUnread keeps the backups that the search for bases could not read. If the search ended early, it also keeps those that
// it did not reach.
func (d *decider) keepUnread(read []*repository.Backup) {
	for _, decision := range d.decisions {
		i := slices.IndexFunc(read, func(b *repository.Backup) bool { return b.Name == decision.Backup.Name })
		if !decision.Keep && (i < 0 || read[i].Unread() != "") {
			decision.Reasons = nil
			decision.keep("cannot check whether the log needs it")
		}
	}
}

// keepBeforeGap keeps the log before upTo, and its base, if the kept windows begin with a backup that is not old. The gap before them
// may not exist: a base may be unreadable at the moment, or the listing may lack an object. It returns the new upTo.
func (d *decider) keepBeforeGap(all []*repository.Backup, isOld func(*repository.Backup) bool, upTo int64) int64 {
	var base *repository.Backup
	for _, b := range all { // oldest first
		if d.covers(b) && b.Good() && (base == nil || isOld(b)) {
			base = b
		}
	}
	if base == nil || !archive.HasPartUpTo(base.ClusterID, d.Logs[base.ClusterID], upTo) {
		return upTo
	}
	d.keepForLog(base.Name)
	if !isOld(base) {
		return 1 // no segment ends with the first revision
	}
	return min(upTo, base.EarliestRevision())
}

// keepForLog keeps the backups with these names.
func (d *decider) keepForLog(names ...string) {
	d.keepFor("needed by the log of the last "+output.Duration(d.Log), names...)
}

func (d *decider) keepFor(reason string, names ...string) {
	for _, decision := range d.decisions {
		if slices.Contains(names, decision.Backup.Name) && !slices.Contains(decision.Reasons, reason) {
			if !decision.Keep {
				decision.Reasons = nil
			}
			decision.keep(reason)
		}
	}
}

// logPlan says which part of a cluster's log is no longer needed.
type logPlan struct {
	*decider
	cluster string
	upTo    int64 // 0 means that it depends on the oldest kept backup
}

// trimLogs deletes the parts of logs that no kept backup needs. Without a rule for the log, these are the parts before
// the oldest kept backup.
func (p *Pruned) trimLogs(ctx context.Context, plans []logPlan, opts PruneOptions) error {
	for _, plan := range plans {
		if len(plan.Logs[plan.cluster]) == 0 || slices.Contains(p.spared, plan.cluster) {
			continue
		}
		upTo := plan.upTo
		if upTo == 0 {
			var err error
			if upTo, err = plan.oldestKept(ctx); err != nil {
				return err
			}
		}
		recorded := plan.recordDeletedBases(ctx, upTo)
		stale := opts.StaleAfter
		if stale <= 0 {
			stale = DefaultStaleAfter
		}
		t, err := archive.Trim(ctx, plan.Repo, plan.cluster, plan.Logs[plan.cluster], archive.TrimOptions{
			UpTo: upTo, Lineages: append([]string{plan.lineage}, plan.joined...), StaleAfter: stale, Now: plan.now, DryRun: opts.DryRun,
		})
		if t != nil && t.Objects+t.Locked > 0 {
			p.Logs = append(p.Logs, *t)
		}
		if (recorded || t != nil && t.Objects > 0) && !repository.IsSigning(plan.Repo) && slices.ContainsFunc(plan.Logs[plan.cluster], isSignature) {
			p.Notes = append(p.Notes, "the log of cluster "+plan.cluster+" is signed: always prune it with --sign-with; until such a run deletes a segment, --trust reports the pruned part as a gap")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordDeletedBases records the deletion of the bases that showed where the log began. It reports whether there was one.
func (p logPlan) recordDeletedBases(ctx context.Context, upTo int64) (recorded bool) {
	for _, d := range p.decisions {
		b := d.Backup
		if oldest := b.IsFromArchiver() && b.LatestRevision() < upTo && p.covers(b); d.Deleted && (oldest || b.Writer.Base == archive.FirstBase) {
			revision := b.LatestRevision()
			if oldest {
				revision = upTo
			}
			archive.RecordPruned(ctx, p.Repo, p.cluster, revision, b.Lineage)
			recorded = true
		}
	}
	return recorded
}

func isSignature(o store.Object) bool { return strings.HasSuffix(o.Key, repository.SignatureSuffix) }

// oldestKept returns the revision of the oldest kept backup in the lineage, or 0 if it is not certain.
func (d *decider) oldestKept(ctx context.Context) (int64, error) {
	var kept []repository.Object
	for _, o := range d.Manifests {
		if slices.ContainsFunc(d.decisions, func(decision *Decision) bool { return decision.Keep && decision.Backup.Name == o.Base }) {
			kept = append(kept, o)
		}
	}
	oldest := int64(0)
	for len(kept) > 0 {
		n := min(len(kept), repository.LeastBatch)
		all, err := d.ReadEach(ctx, kept[:n])
		if err != nil {
			return 0, err
		}
		for _, b := range all {
			if b.Schema == 0 || b.Unread() != "" {
				return 0, nil
			}
			if !d.covers(b) {
				continue
			}
			if oldest == 0 || b.EarliestRevision() < oldest {
				oldest = b.EarliestRevision()
			}
			if b.Ordered.IsZero() { // else a wrong clock may have moved its name before those of older backups
				return oldest, nil
			}
		}
		kept = kept[n:]
	}
	return oldest, nil
}
