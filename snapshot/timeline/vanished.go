package timeline

import (
	"slices"
	"time"
)

const (
	// Grace is how long a backup stays after its oldest keys have vanished, or after its host has stopped saving.
	Grace = 30 * 24 * time.Hour
	// graceSlack is added to the time of a backup, so that it can stand for an event soon after it. Only the time of a later
	// event needs a second backup to stay.
	graceSlack = 24 * time.Hour
)

// graceAfter returns when the Grace of b ends, which has begun with a later backup. If the answer uses the time of the later
// backup, that is returned as witness: it must stay, so that the next prune finds the same end. Otherwise witness is nil.
func graceAfter(b, later *Backup) (until time.Time, witness *Backup) {
	if later.savedAt().Sub(b.savedAt()) > graceSlack {
		return later.savedAt().Add(Grace), later
	}
	return b.savedAt().Add(graceSlack + Grace), nil
}

// Vanishing says that the next backup has none of the oldest keys of one, or lacks most of them and half of all keys without a
// Wipe. They were deleted, or the cluster was reinstalled without a contradiction.
type Vanishing struct {
	Last  *Backup
	Until time.Time // when its Grace ends

	next    *Backup // which lacks the keys
	witness *Backup // see graceAfter
}

func (b *Backup) showsKeys() bool { return b.isGood() && b.Keys != nil }

// losesKeysIn reports whether the next backup shows a Vanishing. One that has no later revision proves nothing, because it may
// come from a member that had not yet received these keys.
func (b *Backup) losesKeysIn(next *Backup) bool {
	losesAll := b.Keys.hasLasting() && !b.Keys.lastsIn(next.Keys)
	losesMost := b.shrinksIn(next) && next.wipeSince([]*Backup{b}) == nil
	return next.Latest > b.Earliest && (losesAll || losesMost)
}

// shrinksIn reports whether the next backup lacks half of the keys of b, and most of the oldest ones. That is usual
// for a queue.
func (b *Backup) shrinksIn(next *Backup) bool {
	return b.isCounted() && next.isCounted() && !next.Keys.KeyStats.Queue && b.losesMostIn(next) && b.losesOldestIn(next)
}

// mayLoseKeysUntil is losesKeysIn for a backup that may not be the next one, so that other keys may have been added.
func (b *Backup) mayLoseKeysUntil(later *Backup) bool {
	lacksMost := 2*b.Keys.countLastingIn(later.Keys) < b.Keys.countLastingIn(b.Keys)
	return later.Latest > b.Earliest && (lacksMost || b.shrinksIn(later))
}

// withKeys returns the good backups that have a fingerprint, oldest first. h can be nil.
func (h *History) withKeys() []*Backup {
	if h == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(h.Backups), func(b *Backup) bool { return !b.showsKeys() })
}

// KeysBefore returns the predecessor of a new backup if that shows a Vanishing, else nil. isUsual means that these
// keys had only just appeared, as in a queue.
func (b *Backup) KeysBefore() (last *Backup, isUsual bool) {
	all := b.History().withKeys()
	i := slices.Index(all, b)
	if i < 1 || !all[i-1].losesKeysIn(b) {
		return nil, false
	}
	// Revision 1 is an empty cluster. Its first keys are new, too, but they have not replaced any others.
	wasInUse := i > 1 && all[i-2].Latest > 1
	return all[i-1], wasInUse && !all[i-2].Keys.lastsIn(all[i-1].Keys)
}

// Vanishings returns the first and the newest Vanishing whose Grace has not ended. There can be one for each deployment, and
// to keep them all would stop retention. h can be nil.
func (h *History) Vanishings(now time.Time) (found []Vanishing) {
	all := h.withKeys()
	for i := 1; i < len(all); i++ {
		last, next := all[i-1], all[i]
		// Only true neighbors count. With more backups between them, the keys may have been replaced a few at a time.
		if !last.losesKeysIn(next) || len(h.t.unreadBetween(last.Name, next.Name)) > 0 {
			continue
		}
		if until, witness := graceAfter(last, h.t.dateOfLoss(last, next)); now.Before(until) {
			first := found[:min(1, len(found))] // empty if this is the first one
			found = append(first, Vanishing{last, until, next, witness})
		}
	}
	return found
}

// dateOfLoss returns the backup whose time counts for a Vanishing.
//
// That is the backup whose writer has recorded the loss, or an unreadable one, which may have that record. Otherwise it is last.
// The time of next does not count by itself: once it is pruned, a newer backup takes its place, and the Grace would begin anew.
func (t *Timeline) dateOfLoss(last, next *Backup) *Backup {
	for _, b := range t.Backups[slices.Index(t.Backups, last)+1 : slices.Index(t.Backups, next)+1] {
		if b.Unread || (b.Keys != nil && b.Keys.VanishedAfter == last.Name) {
			return b
		}
	}
	return last
}

// unreadBetween returns the names between two others whose backups have not been read yet. (Backup.Unread is something else: a
// read that has failed.)
func (t *Timeline) unreadBetween(first, last string) []string {
	if len(t.Backups) == len(t.facts.Listed) {
		return nil
	}
	return slices.DeleteFunc(t.Unread(t.facts.Listed...), func(name string) bool { return name <= first || name >= last })
}

// mostSearched ends the search for a Vanishing, which would read all backups if keys come and go.
const mostSearched = 40

// NeedForVanishings asks for the backups that Vanishings lacks. h can be nil.
//
// It is a binary search. If two backups that were read share no lasting key, a Vanishing may lie between them, and it asks for
// the backup in the middle. Like Vanishings, it follows only the first and the newest of these ranges. A range that ends too long
// ago is skipped, because the Grace of any Vanishing in it is over.
//
// The backups before the oldest one that was read are a range, too: keys that have vanished there leave no trace in the later
// fingerprints. So even in a healthy cluster, the search halves that range until it has read the oldest backup, or one from
// before the Grace.
func (h *History) NeedForVanishings(now time.Time) Need {
	var middles []string
	// The first range begins with a placeholder: its empty name sorts before all others, and it shares no key with any backup.
	last := &Backup{Keys: &Keys{}}
	for _, next := range h.withKeys() {
		// Unlike losesKeysIn, this does not require lasting keys in last: a backup between the two may have had some.
		mayHaveLost := (next.Latest > last.Earliest && !last.Keys.lastsIn(next.Keys)) || last.mayLoseKeysUntil(next)
		mayBeInGrace := now.Sub(next.savedAt()) < Grace+graceSlack
		if mayHaveLost && mayBeInGrace && len(h.t.Backups) < mostSearched {
			if between := h.t.unreadBetween(last.Name, next.Name); len(between) > 0 {
				ofFirstRange := middles[:min(1, len(middles))] // empty if this is the first one
				middles = append(ofFirstRange, between[len(between)/2])
			}
		}
		last = next
	}
	return Need{Backups: middles, Optional: true}
}

// NeedToKeep asks for what decides whether some backups to delete stay for their keys or their files. They must have been read.
func (h *History) NeedToKeep(toDelete map[*Backup]bool, now time.Time) (n Need) {
	all := h.withKeys()
	for i := 1; i < len(all); i++ {
		if last, next := all[i-1], all[i]; toDelete[last] && last.mayLoseKeysUntil(next) {
			between := h.t.unreadBetween(last.Name, next.Name)
			// Only the backup directly after last decides whether last is a Vanishing.
			n.Backups = append(n.Backups, between[:min(1, len(between))]...)
		}
	}
	if len(toDelete) > 0 {
		n = n.or(h.NeedForWipe).or(h.needWitnesses)
	}
	return n.or(func() Need { return h.needToKeepFiles(toDelete, now) })
}

// keepBeforeVanishedKeys keeps the last backups with keys that have vanished. A rollback can bring the keys back, but not what was
// written in the meantime. The next backup then stays, too, because the later ones do not show the loss.
func (n *planner) keepBeforeVanishedKeys() {
	all := n.History.withKeys()
	for _, v := range n.History.Vanishings(n.Now) {
		n.keepWithExpiry(v.Until, KeysVanished, v.Last)
		n.keepWithExpiry(v.Until, DatesVanishing, v.witness)
		hasKeysAgain := func(later *Backup) bool { return v.Last.Keys.lastsIn(later.Keys) }
		if slices.ContainsFunc(all[slices.Index(all, v.next):], hasKeysAgain) {
			n.keepWithExpiry(v.Until, DatesVanishing, v.next)
		}
	}
}
