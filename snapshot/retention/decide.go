package retention

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// decider decides which backups of one cluster to delete. It reads only the backups on
// which a deletion depends: those that a rule counts, and those to be deleted. It knows the
// others by name, and assumes that they are good and belong to the lineage.
type decider struct {
	PruneOptions
	*repository.Listing
	now time.Time

	known     map[string]*repository.Backup // by name; nil if the backup no longer exists
	lineage   string
	joined    []string // other lineages that are proven to have the same history
	blocked   string   // why no backup of this cluster may be deleted
	found     bool     // the lineage has at least one backup
	decisions []*Decision
}

func (d *decider) decide(ctx context.Context) error {
	d.known = map[string]*repository.Backup{}
	if err := d.findLineage(ctx); err != nil {
		return err
	}
	for {
		d.split()
		missing := d.needed()
		if len(missing) == 0 {
			return nil
		}
		all, err := d.ReadEach(ctx, missing)
		if err != nil {
			return err
		}
		for _, o := range missing {
			d.known[o.Base] = nil
		}
		d.learn(all)
	}
}

func (d *decider) learn(all []*repository.Backup) {
	for _, b := range all {
		d.known[b.Name] = b
		d.found = d.found || d.covers(b)
	}
}

// covers reports whether a backup belongs to the lineage to prune, or to one joined to it.
func (d *decider) covers(b *repository.Backup) bool {
	return b.Lineage == d.lineage || b.Lineage != "" && slices.Contains(d.joined, b.Lineage)
}

// findLineage selects the lineage to prune: the requested one, or the newest.
func (d *decider) findLineage(ctx context.Context) error {
	var latest *repository.Backup
	all, err := d.Newest(ctx, repository.FirstBatch, func(all []*repository.Backup) (enough bool) {
		latest, _ = repository.NewestGood(all, false) // nil if there is no good backup
		return latest != nil
	})
	if err != nil {
		return err
	}
	switch lineages := repository.Lineages(all); {
	case d.Saved != nil:
		d.lineage, d.joined = d.Saved.Lineage, d.Saved.Joined
	case d.Lineage != "":
		d.lineage = d.Lineage
	default:
		if len(lineages) > 0 {
			d.lineage = lineages[0]
		}
		if latest != nil {
			d.joined = latest.Joined
		}
		if newer := repository.NewerUnread(all, latest); len(newer) > 0 {
			d.blocked = "the newer backup " + newer[0].Name + " cannot be read and may belong to a newer lineage"
		}
	}
	d.learn(all)
	if d.Lineage == "" || d.found {
		return nil
	}
	if all, err = d.Read(ctx, d.Manifests); err == nil { // the lineage is not the newest one
		d.learn(all)
	}
	return err
}

// split applies the policy to the known backups and to the assumed ones.
func (d *decider) split() {
	var inside []*repository.Backup
	d.decisions = []*Decision{}
	keep := func(b *repository.Backup, reason string) {
		d.decisions = append(d.decisions, &Decision{Backup: b, Keep: true, Reasons: []string{reason}})
	}
	for _, o := range d.Manifests {
		b, known := d.known[o.Base]
		if !known {
			b = d.Assume(o, d.lineage)
		}
		switch {
		case b == nil:
		case b.Schema == 0 || b.Unread() != "":
			keep(b, "unreadable: "+cmp.Or(b.Unread(), b.Problem))
		case b.Lineage == "" && d.lineage != "":
			keep(b, "it belongs to no lineage; if you do not need it, use snapshot delete")
		case !d.covers(b):
			keep(b, fmt.Sprintf("it belongs to lineage %s, which is not being pruned", b.Lineage))
		case b.Keep:
			keep(b, "marked with --keep when it was saved")
		case d.blocked != "":
			keep(b, d.blocked)
		default:
			inside = append(inside, b)
		}
	}
	repository.SortByAge(inside)
	d.decisions = append(d.decisions, d.Split(inside, d.now)...)
}

// needed returns the manifests that must be read before anything is deleted. It returns nil
// if nothing would be deleted.
func (d *decider) needed() (some []repository.Object) {
	doomed := false
	bases := map[string]bool{}
	for _, decision := range d.decisions {
		doomed = doomed || !decision.Keep
		takesRoom := decision.counted || d.MaxSize > 0 // it may displace another backup
		if decision.Backup.Assumed && (!decision.Keep || takesRoom) {
			bases[decision.Backup.Name] = true
		}
	}
	if !doomed {
		return nil
	}
	for _, o := range d.Manifests {
		if bases[o.Base] {
			some = append(some, o)
		}
	}
	return some
}
