package repository

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// RivalsError means that two histories of one cluster ID both go on saving, so that latest is whichever has saved last.
// All single members with the default settings have the same cluster ID.
type RivalsError struct {
	Latest, Other *Backup // the last backup of each
}

func (e *RivalsError) Error() string {
	return fmt.Sprintf("%v: two clusters with the ID %s both save into this repository", ErrAmbiguous, e.Latest.ClusterID)
}

func (e *RivalsError) Unwrap() error { return ErrAmbiguous }

// Remedy says how to end the ambiguity.
func (e *RivalsError) Remedy() string {
	return "give each cluster its own directory or prefix; if the one of backup " + ShortID(e.Other.Name) +
		" no longer saves here, add --supersede " + e.Other.Lineage + " to one snapshot save of the other"
}

// advise adds the next step to an error that contains e.
func (e *RivalsError) advise(err error) error {
	return hint.With(err, "name a backup by its ID: %s, or %s\n%s", e.Latest.Whence(), e.Other.Whence(), e.Remedy())
}

// Whence names a backup for people, with its time and its source.
func (b *Backup) Whence() string {
	return fmt.Sprintf("%s (%s, from %s)", ShortID(b.Name), output.Time(b.CreatedAt), output.Printable(b.address()))
}

// address returns where the member of a backup was reached, in a form that means the same on all machines.
func (m *Manifest) address() string {
	address := path.Base(m.Endpoint)
	if isLocal(address) && m.Writer.Host != "" {
		return address + " on " + m.Writer.Host
	}
	return address
}

// checkRivals returns a *RivalsError if another history saves beside the current one.
func (v *View) checkRivals(ctx context.Context) error {
	rivals, err := v.findRivals(ctx)
	if rivals == nil {
		return err
	}
	return rivals.advise(rivals)
}

// findRivals returns nil unless another history saves beside the current one. It reads all backups if those that were read
// have taken turns.
func (v *View) findRivals(ctx context.Context) (*RivalsError, error) {
	if v.lastTurns() == nil {
		return nil, nil
	}
	if err := v.LoadAll(ctx); err != nil {
		return nil, err
	}
	if found := v.lastTurns(); found != nil && !v.hasStopped(found) {
		return found, nil
	}
	return nil, nil
}

func (v *View) goodBackups() []*Backup {
	return slices.DeleteFunc(slices.Clone(v.all), func(b *Backup) bool { return !b.Good() })
}

// lastTurns returns the last backups of the current history and of the one before it, if the two have taken turns. Else it returns nil.
//
// A cluster also returns to its history after it has run without its disk. So one return counts only if the member has
// answered at two addresses. At one address, the last four backups must alternate.
func (v *View) lastTurns() *RivalsError {
	own, good := v.Timeline.Current(), v.goodBackups()
	isOwn := func(b *Backup) bool { return v.historyOf(b) == own }
	n := len(good)
	for n > 0 && isOwn(good[n-1]) {
		n--
	}
	if n == 0 || n == len(good) {
		return nil
	}
	latest, other, earlier := good[len(good)-1], good[n-1], good[:n-1]
	alternates := n == len(good)-1 && n >= 3 && isOwn(good[n-2]) && v.historyOf(good[n-3]) == v.historyOf(other)
	isElsewhere := other.MemberID == latest.MemberID && !slices.ContainsFunc(good, func(b *Backup) bool { return isOwn(b) && b.address() == other.address() })
	// A writer that cannot read begins a new history at each turn, and pruning can leave only the word of the other writer.
	hasReturned := slices.ContainsFunc(other.Apart, own.Has) || slices.ContainsFunc(earlier, func(b *Backup) bool {
		return isOwn(b) || (b.address() == latest.address() && v.historyOf(b) != v.historyOf(other))
	})
	supersedes := func(b *Backup) bool { return slices.ContainsFunc(b.Supersedes, v.historyOf(other).Has) }
	isGivenUp := supersedes(latest) && !slices.ContainsFunc(earlier, supersedes)
	if isRival := alternates || (isElsewhere && hasReturned); isGivenUp || !isRival {
		return nil
	}
	return &RivalsError{Latest: latest, Other: other}
}

// recentPauses is the number of pauses between backups that show the schedule of a job.
const recentPauses = 3

// hasStopped reports whether the other history has missed two saves. Without a schedule, it has stopped as soon as the current
// one has saved twice.
func (v *View) hasStopped(e *RivalsError) bool {
	good := v.goodBackups()
	var longest time.Duration
	next, pauses := e.Other, 0
	for _, b := range slices.Backward(good[:slices.Index(good, e.Other)]) {
		isOther := v.historyOf(b) == v.historyOf(e.Other) || b.address() == e.Other.address()
		if isOther && pauses < recentPauses {
			longest = max(longest, next.Order().Sub(b.Order()))
			next, pauses = b, pauses+1
		}
	}
	return good[len(good)-2] != e.Other && e.Latest.Order().Sub(e.Other.Order()) > 2*longest
}
