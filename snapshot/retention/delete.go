package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrProtected means that a backup must not be deleted.
var ErrProtected = errors.New("refusing to delete")

// DeleteOptions says which backups to delete.
type DeleteOptions struct {
	Names   []string // names or short IDs
	Cluster string   // "" means all clusters of the repository
	// Whole also deletes the change log of Cluster. Names must have all of its backups, or be empty to select them.
	Whole  bool
	DryRun bool
	Force  bool // also delete protected backups, except locked and unreadable ones
	Runs   repository.Runs
	Now    func() time.Time
}

// Delete deletes backups by name. It deletes nothing if one of them is unknown or protected.
// The notes of the result are the protections that Force has overridden.
func Delete(ctx context.Context, repo store.Store, opts DeleteOptions) (*Pruned, error) {
	l, err := readListing(ctx, repo, opts.Cluster)
	if err != nil {
		return nil, err
	}
	all, named, err := readNamed(ctx, l, opts)
	if err != nil {
		return nil, err
	}
	p := &Pruned{DryRun: opts.DryRun, Leftovers: []Leftover{}}
	p.selectNamed(named)
	if opts.Whole {
		if err := p.checkWhole(l, all, opts.Cluster); err != nil {
			return nil, err
		}
	}
	now, unsure := repository.StorageNow(ctx, repo, opts.Now(), false)
	if unsure != nil {
		now = time.Time{} // every lock counts as active
	}
	if err := p.respectLocks(ctx, repo, now); err != nil {
		return nil, err
	}
	if err := p.refuseKept(); err != nil {
		return nil, err
	}
	p.Notes, err = losses(ctx, l, all, slices.DeleteFunc(p.Backups(), (*repository.Backup).Archived))
	if err != nil {
		return nil, err
	}
	for _, b := range p.Backups() {
		if b.Archived() {
			p.Notes = append(p.Notes, repository.ShortID(b.Name)+" is archived, so its protection cannot be read")
		}
	}
	if len(p.Notes) > 0 && !opts.Force {
		return nil, hint.With(fmt.Errorf("%w: %s", ErrProtected, p.Notes[0]), "nothing was deleted; to accept this loss, add --force")
	}
	if opts.Whole {
		if err := p.deleteRemains(ctx, l, opts.Cluster, now); err != nil {
			return nil, err
		}
	}
	if opts.DryRun {
		return p, nil
	}
	if err := p.delete(ctx, repo, opts.Runs); err != nil {
		return p, err
	}
	return p, p.refuseKept() // some stores show a protection only by refusing to delete
}

// refuseKept returns an error if one of the named backups has to stay.
func (p *Pruned) refuseKept() error {
	for _, d := range p.Decisions {
		if d.Keep {
			return fmt.Errorf("%w: %s is %s", ErrProtected, repository.ShortID(d.Backup.Name), d.Reasons[0])
		}
	}
	return nil
}

// readNamed returns the backups that opts selects, and all that it has read to find them. For a whole cluster, these are all.
func readNamed(ctx context.Context, l *repository.Listing, opts DeleteOptions) (read, named []*repository.Backup, err error) {
	if !opts.Whole {
		named, err = l.Named(ctx, opts.Names)
		return named, named, err
	}
	read, err = l.Backups(ctx)
	if err != nil || len(opts.Names) == 0 {
		return read, read, err
	}
	named, err = l.FindAll(read, opts.Names)
	return read, named, err
}

// selectNamed adds a decision for each named backup. It keeps unreadable backups, unless they are only archived.
func (p *Pruned) selectNamed(named []*repository.Backup) {
	for _, b := range named {
		d := &Decision{Backup: b}
		if !b.Archived() && (b.Schema == 0 || b.Unread() != "") {
			d.keep("unreadable: " + cmp.Or(b.Unread(), b.Problem))
		} else {
			d.drop("as requested")
		}
		p.Decisions = append(p.Decisions, d)
	}
}

// losses describes what only the backups to delete can restore, and which of them pruning would always keep. read has at least these.
func losses(ctx context.Context, l *repository.Listing, read, toDelete []*repository.Backup) (lost []string, err error) {
	for _, cluster := range repository.Clusters(toDelete) {
		own := slices.DeleteFunc(slices.Clone(toDelete), func(b *repository.Backup) bool { return b.ClusterID != cluster })
		v, err := viewForDeletion(ctx, l.Of(cluster), read, own)
		if err != nil {
			return nil, err
		}
		lines, err := lostHistory(ctx, v, own)
		if err == nil && len(lines) > 0 { // a backup that was not read may prevent the loss
			if err = v.LoadAll(ctx); err == nil {
				lines, err = lostHistory(ctx, v, own)
			}
		}
		if err != nil {
			return nil, err
		}
		lost = slices.Concat(lost, protections(v, own), lines)
	}
	return lost, nil
}

// viewForDeletion reads the backups of a cluster on which the deletion of some others depends. Like a prune, it assumes that the
// rest has the same history, unless it finds a sign of another one.
func viewForDeletion(ctx context.Context, l *repository.Listing, read, toDelete []*repository.Backup) (*repository.View, error) {
	newest, err := l.Newest(ctx, repository.LeastBatch, hasGoodBackup)
	if err != nil {
		return nil, err
	}
	wasRead := func(b *repository.Backup) bool {
		return slices.ContainsFunc(read, func(other *repository.Backup) bool { return other.Name == b.Name })
	}
	v := l.View(toDelete[0].ClusterID, append(slices.DeleteFunc(newest, wasRead), read...))
	facts := make([]*timeline.Backup, len(toDelete))
	for i, b := range toDelete {
		facts[i] = v.Facts(b)
	}
	need := func() timeline.Need {
		if n := v.Timeline.NeedForDeletion(facts); !n.IsEmpty() {
			return n
		}
		return needSuccessors(l, v, toDelete)
	}
	if err := v.Load(ctx, need); err != nil {
		return nil, err
	}
	if err := v.LoadSuccession(ctx); err != nil {
		return nil, err
	}
	return v, v.Load(ctx, need)
}

// needSuccessors asks for the backups that may replace a deleted one as the newest of its kind, the newest first.
func needSuccessors(l *repository.Listing, v *repository.View, toDelete []*repository.Backup) timeline.Need {
	reasons := newestReasons(v)
	for _, b := range toDelete {
		if reasons[b] == "" || b.Keep {
			continue
		}
		later := slices.DeleteFunc(v.Timeline.NeedAll().Backups, func(name string) bool {
			return name < b.Name || (isVerified(b) && len(l.Records[name]) == 0)
		})
		if len(later) > 0 {
			return timeline.Need{Backups: later[max(0, len(later)-len(v.Backups())/4-1):]} // a long search has few steps
		}
		if !isVerified(b) && v.Facts(b) != v.Timeline.Latest(false) { // a wrong clock may have given its successor an older name
			return v.Timeline.NeedAll()
		}
	}
	return timeline.Need{}
}

// lostHistory describes the revisions and the evidence that would be lost by deleting some backups of one cluster.
func lostHistory(ctx context.Context, v *repository.View, toDelete []*repository.Backup) (lines []string, _ error) {
	plan := &timeline.Plan{ToDelete: map[*timeline.Backup]bool{}}
	for _, b := range toDelete {
		plan.ToDelete[v.Facts(b)] = true
	}
	if err := v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForWindows(timeline.Restorable) }); err != nil {
		return nil, err
	}
	// The end of a history is its newest backup, which is protected, or lies in a window.
	for _, loss := range v.Timeline.Losses(plan, v.Timeline.Windows(), time.Time{}) {
		switch name := repository.ShortID(loss.Backup.Name); {
		case loss.Kind == timeline.LostEvidence:
			lines = append(lines, "backup "+name+" would then seem to belong to a later history, and be pruned with it")
		case loss.Window != nil:
			lines = append(lines, fmt.Sprintf("the change log needs %s to restore all revisions from %d to %d", name, loss.Window.First, loss.Window.Last))
		}
	}
	return lines, nil
}

// newestReasons says why the marked backups, and the newest ones of each history, are kept regardless of the rules.
func newestReasons(v *repository.View) map[*repository.Backup]string {
	reasons := make(map[*repository.Backup]string)
	for _, h := range v.Timeline.Histories {
		var decisions []*Decision
		for _, b := range h.Backups {
			decisions = append(decisions, &Decision{Backup: v.Backup(b)})
		}
		Policy{}.protectNewest(decisions)
		for _, d := range decisions {
			switch b := d.Backup; {
			case b.Keep:
				reasons[b] = "marked with --keep"
			case d.Keep && b.Good():
				reasons[b] = "the " + d.Reasons[0]
			case d.Keep:
				reasons[b] = "newer than any good backup"
			}
		}
	}
	return reasons
}

// protections describes those backups of one cluster that are to be deleted, but are kept regardless of the rules.
func protections(v *repository.View, toDelete []*repository.Backup) (lines []string) {
	reasons := newestReasons(v)
	wipes := v.Timeline.Current().Wipes()
	drainedAfter := v.Timeline.Current().DrainedAfter()
	witnesses := v.Timeline.Current().RollbackWitnesses()
	for _, b := range toDelete {
		if reasons[b] == "" && slices.Contains(witnesses, v.Facts(b)) {
			reasons[b] = "the backup that shows whether the cluster was rolled back"
		}
		if b.Name == drainedAfter {
			reasons[b] = "the last backup before an accepted loss"
			if v.Timeline.Current().WasQueue("") {
				reasons[b] = "the last backup before the queue was emptied"
			}
		}
		if wipes.Need(v.Facts(b)) {
			reasons[b] = "the last backup before the cluster was emptied"
		}
		if latest := v.Timeline.Current().Latest(false); latest.IsIntactIn(b.Name) {
			reasons[b] = "the last backup before a value was destroyed"
		}
		switch name := repository.ShortID(b.Name); {
		case reasons[b] == "":
		case b.Good():
			lines = append(lines, name+" is "+reasons[b])
		default:
			lines = append(lines, name+" is "+defectOf(b)+", but "+reasons[b])
		}
	}
	return lines
}
