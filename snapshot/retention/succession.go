package retention

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// legacy is what a prune knows about a cluster that another one continues. It is zero for all others.
type legacy struct {
	hold *timeline.Hold
	heir *decider // the decider of its successor, if that is pruned, too
	// after is the next newer cluster if the rules count the backups of both together, and later are the backups from there on.
	after *decider
	later []*repository.Backup
	ended time.Time // when it has last stored something

	joint []*Decision // what the rules alone decide about its own backups, and then about the later ones
}

// deciders returns a decider for each cluster to prune. A cluster comes before those that it continues.
func (o PruneOptions) deciders(ctx context.Context, l *repository.Listing, now time.Time) (all []*decider, err error) {
	var s timeline.Succession
	if len(l.Clusters()) > 1 && (o.Saved == nil || len(o.Saved.Continues) > 0) { // nothing continues a cluster that was just saved
		s, err = l.Succession(ctx)
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(s, func(a, b timeline.Cluster) int { return b.Last.Compare(a.Last) })
	add := func(id string) *decider {
		d := &decider{PruneOptions: o, Listing: l.Of(id), cluster: id, now: now, hold: s.Hold(id, now)}
		if d.hold != nil && d.Log > 0 {
			d.Log = max(d.Log, now.Sub(changelog.Later(d.hold.From, d.Manifests[0].At)))
		}
		all = append(all, d)
		return d
	}
	includesOldClusters := o.Cluster == "" || o.Continued
	countsTogether := includesOldClusters && o.Lineage == ""
	for _, id := range l.Of(o.Cluster).Clusters() {
		if o.Cluster == "" && s.Successor(id) != "" {
			continue
		}
		heir := add(id)
		continued := s.Continued(id)
		inherited := s.Inherited(id, now)
		after := heir
		for _, old := range s {
			switch {
			case slices.Contains(inherited, old.ID) && countsTogether:
				d := add(old.ID)
				d.Saved = nil
				d.heir = heir
				d.after = after
				d.ended = old.Last
				after = d
			case slices.Contains(continued, old.ID) && o.Cluster == "":
				add(old.ID).heir = heir
			}
		}
	}
	return all, nil
}

// decideWithLater is decide, and reads the backups of later clusters that displace one of this cluster.
func (d *decider) decideWithLater(ctx context.Context, l *repository.Listing) error {
	if d.after != nil {
		d.later = slices.Concat(d.after.inside, d.after.later)
	}
	for {
		if err := d.decide(ctx); err != nil || len(d.joint) == 0 || !dooms(d.joint[:len(d.inside)]) {
			return err
		}
		unread := make(map[string]bool)
		for _, later := range d.joint[len(d.inside):] {
			mayBeVerified := len(l.Records[later.Backup.Name]) > 0
			mayDisplace := later.counted || d.MaxSize > 0 || mayBeVerified
			if later.Backup.Assumed && mayDisplace {
				unread[later.Backup.Name] = true
			}
		}
		if len(unread) == 0 {
			return nil
		}
		read, err := l.ReadEach(ctx, slices.DeleteFunc(slices.Clone(l.Manifests), func(o repository.Object) bool { return !unread[o.Base] }))
		if err != nil {
			return err
		}
		read = slices.DeleteFunc(read, func(b *repository.Backup) bool { return b.Keep })
		d.later = append(slices.DeleteFunc(d.later, func(b *repository.Backup) bool { return unread[b.Name] }), read...)
		repository.SortByAge(d.later)
	}
}

// loadSuccession reads the clusters that decide whether the keys of this one are back, or whether a later one lacks them.
func (d *decider) loadSuccession(ctx context.Context) error {
	if d.heir == nil && !d.view.NeedsSuccession() {
		return nil
	}
	return d.view.LoadSuccession(ctx)
}

// applyRules decides about the backups of the history to prune, which are sorted oldest first.
func (d *decider) applyRules(inside []*repository.Backup) []*Decision {
	d.inside = inside
	d.joint = nil
	decisions := d.Split(inside, d.now)
	if slices.ContainsFunc(d.later, (*repository.Backup).Good) {
		decisions = d.splitWithLater()
	}
	for _, decision := range decisions {
		if d.hold.Keeps(decision.Backup.Order()) {
			decision.keepFor("kept until " + output.Time(d.hold.Until) + " for a second try of the restore")
		}
		if d.isIntactForHeir(decision.Backup) {
			decision.keepFor("last before a value was destroyed")
		}
	}
	return decisions
}

// isIntactForHeir reports whether the successor has inherited a destroyed value that a backup has intact. The manifests of the
// successor name that backup until the grace after the repair has ended.
func (d *decider) isIntactForHeir(b *repository.Backup) bool {
	if d.heir == nil {
		return false
	}
	latest := d.heir.view.Timeline.Current().Latest(false)
	return latest != nil && slices.ContainsFunc(latest.Destroyed, func(v timeline.DestroyedValue) bool { return v.IntactIn == b.Name })
}

// splitWithLater is Split for the backups of several clusters in a row. It ignores ByMember, because no old member saves again.
func (d *decider) splitWithLater() (own []*Decision) {
	d.joint = newDecisions(slices.Concat(d.inside, d.later), d.now)
	slices.Reverse(d.joint)
	d.apply(d.joint, d.now)
	slices.Reverse(d.joint)
	for _, later := range d.joint[len(d.inside):] {
		later.tooBig = d.MaxSize > 0 && later.Backup.StoredBytes > d.MaxSize
	}
	d.limitSize(d.joint)
	for _, joint := range d.joint[:len(d.inside)] {
		decision := &Decision{Backup: joint.Backup, clock: joint.clock, counted: joint.counted}
		if joint.Keep {
			decision.Keep = true
			decision.Reasons = joint.Reasons
		}
		own = append(own, decision)
	}
	d.protectNewest(own)
	for _, decision := range own {
		if !decision.Keep {
			decision.drop(d.displaced())
		}
	}
	return own
}

func (d *decider) displaced() string {
	return "not kept by any rule, together with the backups of cluster " + d.heir.cluster
}

// isOutlived reports whether nothing of the cluster is needed, not even its newest backup.
//
// No rule ever deletes the newest backup of a history, so each restore would leave one behind for ever. It may go when the rules,
// applied to this cluster and its successors together, keep none of its backups, when the period of the change log has passed,
// and when the successors have all that it had: the keys, a verified backup, an examined one, and the files.
func (d *decider) isOutlived() bool {
	if len(d.joint) == 0 || len(d.inside) != len(d.Manifests) || d.now.Sub(d.ended) < d.Log {
		return false
	}
	drainedAfter := d.view.Timeline.Current().DrainedAfter()
	precedesDrain := func(b *repository.Backup) bool { return b.Name == drainedAfter }
	if d.view.Timeline.Current().Wipe() != nil || slices.ContainsFunc(d.inside, precedesDrain) || slices.ContainsFunc(d.inside, d.isIntactForHeir) {
		return false
	}
	isVerified := func(b *repository.Backup) bool { return b.Good() && b.VerifiedDeep() }
	for _, isBest := range []func(*repository.Backup) bool{isVerified, (*repository.Backup).Proven} {
		if slices.ContainsFunc(d.inside, isBest) && !slices.ContainsFunc(d.later, isBest) {
			return false
		}
	}
	for _, b := range d.inside {
		replaces := func(later *repository.Backup) bool { return later.Facts().ReplacesFilesOf(b.Facts()) }
		if b.Good() && b.Files != nil && !slices.ContainsFunc(d.later, replaces) {
			return false
		}
	}
	return !slices.ContainsFunc(d.joint[:len(d.inside)], func(own *Decision) bool { return own.Keep || own.Backup.Assumed })
}

// retire dooms all backups of an outlived cluster, unless something of it is locked. It deletes the change log first,
// because no later prune looks at a cluster without backups.
func (p *Pruned) retire(ctx context.Context, d *decider) error {
	all := &Pruned{Decisions: d.joint[:len(d.inside)]}
	if err := all.respectLocks(ctx, d.Repo, d.now); err != nil || !d.isOutlived() {
		return err
	}
	if len(d.Logs) > 0 {
		isGone, err := p.deleteLog(ctx, d)
		d.Logs = nil
		if !isGone {
			return err
		}
	}
	for _, decision := range d.decisions {
		decision.drop(d.displaced())
	}
	if d.DryRun {
		return nil
	}
	rest, err := repository.ReadListing(ctx, d.Repo, d.cluster)
	if err != nil {
		return err
	}
	var records [][]string
	for _, o := range rest.Logs[d.cluster] {
		records = append(records, []string{o.Key})
	}
	for _, o := range d.Seen {
		records = append(records, append([]string{d.cluster + "/" + o.Base + repository.SeenSuffix}, d.SignaturesOf(o)...))
	}
	d.Seen = nil
	_, err = store.DeleteAll(ctx, d.Repo, records)
	return err
}

// deleteLog deletes all segments of a cluster, and reports whether none is left.
func (p *Pruned) deleteLog(ctx context.Context, d *decider) (isGone bool, _ error) {
	objects := d.Logs[d.cluster]
	opts := changelog.TrimOptions{StaleAfter: DefaultStaleAfter, Now: d.now, DryRun: d.DryRun}
	for _, b := range d.inside {
		if log := d.view.Timeline.LogOf(b.Lineage); log != nil {
			opts.Lineages = append(opts.Lineages, b.Lineage)
			opts.UpTo = max(opts.UpTo, log.Last+1)
		}
	}
	t, err := changelog.Trim(ctx, d.Repo, d.cluster, objects, opts)
	if t.Objects+t.Locked > 0 {
		p.Logs = append(p.Logs, *t)
	}
	if err != nil || d.DryRun {
		return err == nil && t.Locked == 0, err
	}
	objects, err = d.Repo.List(ctx, changelog.Folder(d.cluster))
	return err == nil && !changelog.HasPartUpTo(d.cluster, objects, math.MaxInt64), err
}
