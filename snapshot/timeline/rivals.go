package timeline

import (
	"slices"
	"time"
)

// Turns are the last good backups of two histories that have saved in turns.
type Turns struct {
	Latest *Backup // of the current history
	Other  *Backup // of the one before it
}

// Rivals returns nil unless another history still saves beside the current one. It needs all backups.
func (t *Timeline) Rivals() *Turns {
	turns := t.LastTurns()
	if turns == nil || turns.hasStopped(t.goodBackups()) {
		return nil
	}
	return turns
}

func (t *Timeline) goodBackups() []*Backup {
	return slices.DeleteFunc(slices.Clone(t.Backups), func(b *Backup) bool { return !b.isGood() })
}

// LastTurns returns nil unless the current history and the one before it have taken turns.
//
// A cluster also returns to its history after it has run without its disk. So one return counts only if the member has
// answered at two addresses. At one address, the last four backups must alternate.
func (t *Timeline) LastTurns() *Turns {
	own, good := t.Current(), t.goodBackups()
	isOwn := func(b *Backup) bool { return b.History() == own }
	n := len(good)
	for n > 0 && isOwn(good[n-1]) {
		n--
	}
	if n == 0 || n == len(good) {
		return nil
	}
	latest, other, earlier := good[len(good)-1], good[n-1], good[:n-1]
	alternates := n == len(good)-1 && n >= 3 && isOwn(good[n-2]) && good[n-3].History() == other.History()
	isElsewhere := other.Member == latest.Member && !slices.ContainsFunc(good, func(b *Backup) bool { return isOwn(b) && b.Address == other.Address })
	// A writer that cannot read begins a new history at each turn, and pruning can leave only the word of the other writer.
	hasReturned := slices.ContainsFunc(other.Apart, own.Has) || slices.ContainsFunc(earlier, func(b *Backup) bool {
		return isOwn(b) || (b.Address == latest.Address && b.History() != other.History())
	})
	supersedes := func(b *Backup) bool { return slices.ContainsFunc(b.Supersedes, other.History().Has) }
	isGivenUp := supersedes(latest) && !slices.ContainsFunc(earlier, supersedes)
	isRival := alternates || (isElsewhere && hasReturned)
	if isGivenUp || !isRival {
		return nil
	}
	return &Turns{Latest: latest, Other: other}
}

// recentPauses is the number of pauses between backups that show the schedule of a job.
const recentPauses = 3

// hasStopped reports whether the other history has missed two saves. Without a schedule, it has stopped as soon as the current
// one has saved twice.
func (t *Turns) hasStopped(good []*Backup) bool {
	var longest time.Duration
	next, pauses := t.Other, 0
	for _, b := range slices.Backward(good[:slices.Index(good, t.Other)]) {
		isOther := b.History() == t.Other.History() || b.Address == t.Other.Address
		if isOther && pauses < recentPauses {
			longest = max(longest, next.Order.Sub(b.Order))
			next, pauses = b, pauses+1
		}
	}
	return good[len(good)-2] != t.Other && t.Latest.Order.Sub(t.Other.Order) > 2*longest
}
