package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrLoss means that nothing was deleted, because the plan would have lost something that the rules keep.
var ErrLoss = errors.New("refusing to prune")

// decider plans the prune of one cluster. It reads only the backups on which a deletion depends: those that a rule counts,
// and those to be deleted. As long as these have one lineage or are undisputed, it knows the others by name, and assumes that
// they have the same history.
type decider struct {
	PruneOptions
	*repository.Listing
	cluster string
	now     time.Time
	legacy

	view      *repository.View
	blocked   string               // why no backup of this cluster may be deleted
	inside    []*repository.Backup // to which the rules apply, oldest first
	decisions []*Decision
	windows   timeline.Windows
	cuts      []timeline.Cut
}

// decide applies the rules, and then keeps what the log and the histories need.
func (d *decider) decide(ctx context.Context) error {
	all, err := d.Newest(ctx, repository.FirstBatch, hasGoodBackup)
	if err != nil {
		return err
	}
	d.view = d.View(d.cluster, all)
	newer := repository.NewerUnread(all, d.view.Backup(d.view.Timeline.Latest(false)))
	if len(newer) > 0 && d.Saved == nil && d.Lineage == "" {
		d.blocked = "the newer backup " + newer[0].Name + " cannot be read and may belong to a newer history"
	}
	if err := d.loadSuccession(ctx); err != nil {
		return err
	}
	if err := d.view.Load(ctx, d.need); err != nil {
		return err
	}
	if d.history() == nil {
		return nil
	}
	if err := d.readWindows(ctx); err != nil {
		return err
	}
	return d.plan(ctx)
}

func hasGoodBackup(all []*repository.Backup) bool {
	_, err := repository.NewestGood(all, false)
	return err == nil
}

// history returns the history to prune, or nil if it has no usable manifest.
func (d *decider) history() *timeline.History {
	switch t := d.view.Timeline; {
	case d.Saved != nil:
		return t.HistoryOf(d.Saved.Lineage)
	case d.Lineage != "":
		return t.HistoryOf(d.Lineage)
	default:
		return t.Current()
	}
}

// only returns the lineage to which the prune is limited, or "". Without that limit, --lineage with --keep-last 1
// would also delete the backups of the other lineages in the current history.
func (d *decider) only() string {
	if d.Saved == nil && d.history() == d.view.Timeline.Current() {
		return d.Lineage
	}
	return ""
}

// split applies the rules to the known backups and to the assumed ones.
func (d *decider) split() {
	known := make(map[string]*repository.Backup)
	for _, b := range d.view.Backups() {
		known[b.Name] = b
	}
	assumed := make(map[string]bool)
	for _, name := range d.view.Timeline.NeedAll().Backups {
		assumed[name] = true
	}
	h := d.history()
	only := d.only()
	lineage := "" // which the assumed backups have
	if h != nil && d.view.Timeline.IsProven() {
		lineage = h.Last().Lineage
	}
	var inside []*repository.Backup
	d.decisions = []*Decision{}
	keep := func(b *repository.Backup, reason string) {
		d.decisions = append(d.decisions, &Decision{Backup: b, Keep: true, Reasons: []string{reason}})
	}
	for _, o := range d.Manifests {
		b := known[o.Base]
		if assumed[o.Base] {
			b = d.Assume(o, lineage)
		}
		switch {
		case b == nil: // it was deleted after the listing
		case b.Archived():
			keep(b, "archived, so its protection cannot be read; if you do not need it, use snapshot delete --force")
		case isUnreadable(b):
			keep(b, "unreadable: "+cmp.Or(b.Unread(), b.Problem))
		case !b.Assumed && d.view.Facts(b).History() != h:
			keep(b, d.otherHistory(d.view.Facts(b).History()))
		case !b.Assumed && only != "" && b.Lineage != only:
			keep(b, "--lineage selects other backups")
		case b.Keep:
			keep(b, "marked with --keep when it was saved")
		case d.blocked != "":
			keep(b, d.blocked)
		default:
			inside = append(inside, b)
		}
	}
	repository.SortByAge(inside)
	d.decisions = append(d.decisions, d.applyRules(inside)...)
}

// otherHistory returns the reason for keeping the backups of a history that is not being pruned.
func (d *decider) otherHistory(h *timeline.History) string {
	if h == d.view.Timeline.Current() {
		return "it belongs to the current history"
	}
	if lineage := h.Last().Lineage; lineage != "" {
		return "it belongs to another history; to prune that, use --lineage " + lineage
	}
	return "it was taken without quorum, and has another history; if you do not need it, use snapshot delete"
}

// need applies the rules, and returns what must be read before anything is deleted.
func (d *decider) need() timeline.Need {
	d.split()
	t := d.view.Timeline
	hasLog := len(d.Logs) > 0
	deletes := dooms(d.decisions)
	switch {
	case d.history() == nil:
		return t.NeedAll()
	case !hasLog && !deletes:
		return timeline.Need{}
	case d.needsAllBackups():
		return t.NeedAll()
	}
	var need timeline.Need
	if !t.IsProven() {
		need = t.NeedToDelete(namesToDelete(d.decisions))
	}
	for _, decision := range d.decisions {
		takesRoom := decision.counted || d.MaxSize > 0 // it may displace another backup
		affectsDeletion := !decision.Keep || takesRoom
		if deletes && affectsDeletion && decision.Backup.Assumed {
			need.Backups = append(need.Backups, decision.Backup.Name)
		}
	}
	if need.IsEmpty() && hasLog {
		need.Backups = d.oldestKept()
	}
	if need.IsEmpty() {
		return d.history().NeedToKeep(d.toDelete(), d.now)
	}
	return need
}

// needsAllBackups reports whether the prune depends on something that the names of the unread backups do not show.
func (d *decider) needsAllBackups() bool {
	t := d.view.Timeline
	isBaseToDelete := func(decision *Decision) bool { return !decision.Keep && decision.Backup.IsFromArchiver() }
	switch {
	case d.Lineage != "" && !t.IsProven(): // which of them have this lineage
		return true
	case d.history() != t.Current(): // which of them have this history
		return true
	case len(d.Logs) > 0 && d.Log > 0: // which of them begin a window
		return true
	case slices.ContainsFunc(d.decisions, isBaseToDelete): // which of them can replace this base
		return true
	}
	return dooms(d.decisions) && slices.ContainsFunc(d.decisions, (*Decision).showsWrongClock) // their order
}

// oldestKept returns the name of the kept backup with which the log begins, unless it has been read.
func (d *decider) oldestKept() []string {
	kept := slices.DeleteFunc(slices.Clone(d.decisions), func(decision *Decision) bool { return !decision.Keep })
	slices.SortFunc(kept, func(a, b *Decision) int { return cmp.Compare(a.Backup.Name, b.Backup.Name) })
	for _, decision := range kept {
		switch b := decision.Backup; {
		case b.Assumed:
			return []string{b.Name}
		case d.view.Facts(b).History() == d.history() && b.Ordered.IsZero(): // else a wrong clock may have moved its name before older ones
			return nil
		}
	}
	return nil
}

// toDelete returns the backups that nothing keeps so far. They must have been read.
func (d *decider) toDelete() map[*timeline.Backup]bool {
	toDelete := make(map[*timeline.Backup]bool)
	for _, decision := range d.decisions {
		if !decision.Keep {
			toDelete[d.view.Facts(decision.Backup)] = true
		}
	}
	return toDelete
}

func namesToDelete(decisions []*Decision) (names []string) {
	for _, d := range decisions {
		if !d.Keep {
			names = append(names, d.Backup.Name)
		}
	}
	return names
}

func dooms(decisions []*Decision) bool {
	return slices.ContainsFunc(decisions, func(d *Decision) bool { return !d.Keep })
}

// readWindows reads the windows that a rule for the log needs.
func (d *decider) readWindows(ctx context.Context) error {
	if d.Log <= 0 {
		return nil
	}
	err := d.view.Load(ctx, func() timeline.Need { return d.view.Timeline.NeedForWindows(timeline.Stored) })
	d.windows = d.view.Timeline.Windows()
	return err
}

// plan keeps each backup that something needs, finds the cuts of the log, and checks the result.
func (d *decider) plan(ctx context.Context) error {
	p := timeline.Pruning{
		History: d.history(), Only: d.only(), ToDelete: d.toDelete(), Now: d.now, KeepLog: d.Log, Windows: d.windows,
		Prober: newProber(ctx, d), Witnesses: d.neededWitnesses,
	}
	plan := p.Plan()
	if loss := p.Check(plan); loss != nil {
		return refuseLoss(loss)
	}
	for _, decision := range d.decisions {
		for _, why := range plan.Kept[d.view.Facts(decision.Backup)] {
			decision.keepFor(d.describe(why, decision.Backup))
		}
	}
	d.cuts = plan.Cuts
	return context.Cause(ctx) // a cancelled probe looks like damage
}

// describe words the reason for keeping a backup.
func (d *decider) describe(why timeline.Reason, b *repository.Backup) string {
	if why == timeline.NeededByLog {
		return "needed by the change log of the last " + output.Duration(d.Log)
	}
	return describeStay(timeline.Stay{Reason: why}, b).Reason
}

func refuseLoss(loss *timeline.Loss) error {
	return hint.With(fmt.Errorf("%w: %s", ErrLoss, describeLoss(loss)), "nothing was deleted; this is a fault of etcdkit, so please report it with the output of snapshot list -o json")
}

func describeLoss(loss *timeline.Loss) string {
	name := repository.ShortID(loss.Backup.Name)
	switch loss.Kind {
	case timeline.LostEvidence:
		return "backup " + name + " would seem to belong to another history"
	case timeline.LostRevision:
		return fmt.Sprintf("revision %d could no longer be restored from backup %s", loss.Revision, name)
	default:
		return "backup " + name + " would be deleted, although it must stay"
	}
}
