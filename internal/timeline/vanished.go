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

// graceAfter returns when the Grace of a backup ends that a later one has begun. witness is the later one if it must stay, else nil.
func graceAfter(b, later *Backup) (until time.Time, witness *Backup) {
	if later.savedAt().Sub(b.savedAt()) > graceSlack {
		return later.savedAt().Add(Grace), later
	}
	return b.savedAt().Add(graceSlack + Grace), nil
}

// Vanishing says that the next backup has none of the oldest keys of one. They were deleted, or the cluster was reinstalled
// without a contradiction.
type Vanishing struct {
	Last  *Backup
	Until time.Time // when its Grace ends

	next    *Backup // which lacks the keys
	witness *Backup // see graceAfter
}

func (b *Backup) showsKeys() bool { return b.isGood() && b.Keys != nil }

// losesKeysIn reports whether the next backup has none of the lasting oldest keys of b. One that has no later revision proves
// nothing, because it may come from a member that had not yet received these keys.
func (b *Backup) losesKeysIn(next *Backup) bool {
	return next.Latest > b.Earliest && b.Keys.hasLasting() && !b.Keys.lastsIn(next.Keys)
}

// withKeys returns the good backups that have a fingerprint, oldest first. h can be nil.
func (h *History) withKeys() []*Backup {
	if h == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(h.Backups), func(b *Backup) bool { return !b.showsKeys() })
}

// KeysBefore returns the predecessor of a new backup if that has lost all its oldest keys, else nil. isUsual means that these
// keys had only just appeared, as in a queue.
func (b *Backup) KeysBefore() (last *Backup, isUsual bool) {
	all := b.History().withKeys()
	i := slices.Index(all, b)
	if i < 1 || !all[i-1].losesKeysIn(b) {
		return nil, false
	}
	return all[i-1], i > 1 && all[i-2].Latest > 1 && !all[i-2].Keys.lastsIn(all[i-1].Keys)
}

// Vanishings returns the first and the newest Vanishing whose Grace has not ended. There can be one for each deployment, and
// to keep them all would stop retention. h can be nil.
func (h *History) Vanishings(now time.Time) (found []Vanishing) {
	all := h.withKeys()
	for i := 1; i < len(all); i++ {
		last, next := all[i-1], all[i]
		if !last.losesKeysIn(next) || len(h.t.unreadBetween(last.Name, next.Name)) > 0 {
			continue
		}
		if until, witness := graceAfter(last, h.t.dateOfLoss(last, next)); now.Before(until) {
			found = append(found[:min(1, len(found))], Vanishing{last, until, next, witness})
		}
	}
	return found
}

// dateOfLoss returns the backup whose time counts for a Vanishing. Only the writer of the next backup knows that none between
// them was pruned. Without its word, the Grace would begin anew with each prune.
func (t *Timeline) dateOfLoss(last, next *Backup) *Backup {
	for _, b := range t.Backups[slices.Index(t.Backups, last)+1 : slices.Index(t.Backups, next)+1] {
		if b.Unread || (b.Keys != nil && b.Keys.VanishedAfter == last.Name) {
			return b
		}
	}
	return last
}

// unreadBetween returns the names between two others whose backups have not been read.
func (t *Timeline) unreadBetween(first, last string) []string {
	if len(t.Backups) == len(t.facts.Listed) {
		return nil
	}
	return slices.DeleteFunc(t.Unread(t.facts.Listed...), func(name string) bool { return name <= first || name >= last })
}

// mostSearched ends the search for a Vanishing, which would read all backups if keys come and go.
const mostSearched = 40

// NeedForVanishings asks for the backup in the middle between two that share no key. As long as the oldest keys
// last, that is none. h can be nil.
func (h *History) NeedForVanishings(now time.Time) Need {
	var middles []string
	last := &Backup{Keys: &Keys{}} // stands for the time before the first one that was read
	for _, next := range h.withKeys() {
		mayHaveLost := next.Latest > last.Earliest && !last.Keys.lastsIn(next.Keys)
		if mayHaveLost && now.Sub(next.savedAt()) < Grace+graceSlack && len(h.t.Backups) < mostSearched {
			if between := h.t.unreadBetween(last.Name, next.Name); len(between) > 0 {
				middles = append(middles[:min(1, len(middles))], between[len(between)/2])
			}
		}
		last = next
	}
	return Need{Backups: middles, Optional: true}
}

// NeedToKeep asks for what decides whether some doomed backups stay for their keys or their files. They must have been read.
func (h *History) NeedToKeep(doomed map[*Backup]bool, now time.Time) (n Need) {
	all := h.withKeys()
	for i := 1; i < len(all); i++ {
		if last, next := all[i-1], all[i]; doomed[last] && last.losesKeysIn(next) {
			between := h.t.unreadBetween(last.Name, next.Name)
			n.Backups = append(n.Backups, between[:min(1, len(between))]...)
		}
	}
	if len(doomed) > 0 {
		n = n.or(h.NeedForEmptying)
	}
	return n.or(func() Need { return h.needToKeepFiles(doomed, now) })
}

// keepBeforeVanishedKeys keeps the last backups with keys that have vanished. A rollback can bring the keys back, but not what was
// written in the meantime. The next backup then stays, too, because the later ones do not show the loss.
func (n *planner) keepBeforeVanishedKeys() {
	all := n.History.withKeys()
	for _, v := range n.History.Vanishings(n.Now) {
		n.spareUntil(v.Until, KeysVanished, v.Last)
		n.spareUntil(v.Until, DatesVanishing, v.witness)
		hasKeysAgain := func(later *Backup) bool { return v.Last.Keys.lastsIn(later.Keys) }
		if slices.ContainsFunc(all[slices.Index(all, v.next):], hasKeysAgain) {
			n.spareUntil(v.Until, DatesVanishing, v.next)
		}
	}
}
