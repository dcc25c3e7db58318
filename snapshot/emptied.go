package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// readKeyHistory returns the history of the new backup, with all that decides whether it is emptied. It returns nil if some of that
// cannot be read.
func (k *keeper) readKeyHistory(ctx context.Context, m *repository.Manifest) *timeline.History {
	if k.listing == nil || k.earlier.err != nil {
		return nil
	}
	own := &repository.Backup{Manifest: *m}
	v := k.listing.View(m.ClusterID, append(slices.Clone(k.earlier.backups), own))
	if err := v.LoadWipe(ctx, own, k.endpoints...); err != nil || v.Timeline.IsInDoubt() {
		return nil
	}
	return v.Facts(own).History()
}

// rollbacks returns the lineages of all histories that went further than that of the new backup, or nil if they cannot be read.
func (k *keeper) rollbacks(ctx context.Context, m *repository.Manifest) []string {
	if k.listing == nil {
		return nil
	}
	own := &repository.Backup{Manifest: *m}
	v := k.listing.View(m.ClusterID, []*repository.Backup{own})
	if v.LoadAll(ctx) != nil {
		return nil
	}
	found := v.Facts(own).History().Rollback(false)
	if found == nil {
		return nil
	}
	return found.Lineages
}

// takeAccepted removes the IDs of backups and "all" from the values of --supersede, and returns the IDs. The others are lineages.
func (s *Saved) takeAccepted() (ids []string) {
	var lineages []string
	for _, id := range s.supersede {
		switch {
		case id == timeline.AllLosses:
			s.acceptsAll = true
		case repository.IsShortID(id):
			ids = append(ids, id)
		default:
			lineages = append(lineages, id)
		}
	}
	s.supersede = lineages
	return ids
}

// judgeKeys records whether the cluster is emptied, and reports whether that has just happened. accepted are
// the backups whose keys the operator has given up. A writer that cannot read takes that on trust.
func (s *Saved) judgeKeys(e earlier, accepted []string) (isNew bool) {
	m := s.Manifest
	isCounted := m.Fingerprint != nil && m.Fingerprint.KeyStats != nil
	if !isCounted || !m.Quorum || e.keyHistory == nil {
		const why = "this backup has no quorum, or its keys were not counted"
		s.warnOfUnused(accepted, why)
		if s.queue != nil {
			s.Warnings = append(s.Warnings, "--queue has no effect: "+why)
		}
		return false
	}
	keyStats := m.Fingerprint.KeyStats
	h := e.keyHistory(m)
	wasQueue := h.WasQueue(m.Name)
	keyStats.Queue = wasQueue
	if s.queue != nil {
		keyStats.Queue = *s.queue
	}
	if h == nil {
		keyStats.Accepted = len(accepted) > 0 || s.acceptsAll
		keyStats.Judged = keyStats.Accepted
		return false
	}
	open, previous := h.Wipes(), h.LastJudgement()
	if keyStats.Queue || !wasQueue {
		keyStats.DrainedAfter = h.DrainedAfter()
	}
	if s.acceptsAll && open.Drained() != nil {
		keyStats.DrainedAfter = open.Drained().After
	}
	keyStats.Compared = h.Compared()
	keyStats.Judged = true
	open = s.withoutAccepted(open, accepted)
	keyStats.Record(open)
	for _, found := range open {
		if !isFirstToRecord(m, found, previous) {
			continue
		}
		isNew = true
		if found.Lineage == "" { // else the save has warned of another history
			s.Warnings = append(s.Warnings, repository.DescribeWipe(found)+"; to see which backup has the data, run:"+
				hint.Command("etcdkit", "snapshot", "age", s.target))
		}
	}
	return isNew
}

// isFirstToRecord reports whether no earlier backup of the cluster shows a loss. previous can be nil.
func isFirstToRecord(m *repository.Manifest, e *timeline.Wipe, previous *timeline.KeyStats) bool {
	isFirstAfter := e.First != nil && e.First.Name == m.Name
	return isFirstAfter || (e.IsInherited() && (previous == nil || previous.EmptiedAfter == ""))
}

// withoutAccepted returns the losses that the operator has not given up.
func (s *Saved) withoutAccepted(open timeline.Wipes, accepted []string) timeline.Wipes {
	unused := slices.DeleteFunc(slices.Clone(accepted), func(id string) bool {
		return slices.ContainsFunc(open, func(e *timeline.Wipe) bool { return repository.ShortID(e.After) == id })
	})
	isNew := func(e *timeline.Wipe) bool { return e.First != nil && e.First.Name == s.Manifest.Name }
	if len(open) < 2 || !isNew(open[len(open)-1]) { // else the new loss may have replaced an accepted one
		s.warnOfUnused(unused, "snapshot age reports no lost keys after this backup")
	}
	return slices.DeleteFunc(open, func(e *timeline.Wipe) bool {
		return s.acceptsAll || slices.Contains(accepted, repository.ShortID(e.After))
	})
}

// warnOfRollback says what to type if the operator has named backups, and the cluster is still set back.
func (s *Saved) warnOfRollback(e earlier, accepted []string) {
	if len(accepted) == 0 {
		return
	}
	lineages := e.rollbacks(s.Manifest)
	if len(lineages) > 0 {
		s.Warnings = append(s.Warnings, "the ID of a backup does not accept a rollback; use --supersede "+strings.Join(lineages, ","))
	}
}

func (s *Saved) warnOfUnused(accepted []string, why string) {
	for _, id := range accepted {
		s.Warnings = append(s.Warnings, fmt.Sprintf("--supersede %s has no effect: %s", id, why))
	}
}
