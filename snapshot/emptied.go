package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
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
	if err := v.LoadEmptying(ctx, own, k.endpoints...); err != nil || v.Timeline.IsInDoubt() {
		return nil
	}
	return v.Facts(own).History()
}

// takeAccepted removes the IDs of backups from the values of --supersede, and returns them. The others are lineages.
func (s *Saved) takeAccepted() (ids []string) {
	var lineages []string
	for _, id := range s.supersede {
		if repository.IsShortID(id) {
			ids = append(ids, id)
		} else {
			lineages = append(lineages, id)
		}
	}
	s.supersede = lineages
	return ids
}

// judgeKeys records whether the cluster is emptied, and reports whether it has warned that this has just happened. accepted are
// the backups whose keys the operator has given up. A writer that cannot read takes that on trust.
func (s *Saved) judgeKeys(e earlier, accepted []string) (warned bool) {
	m := s.Manifest
	isCounted := m.Fingerprint != nil && m.Fingerprint.Census != nil
	if !isCounted || !m.Quorum || e.keyHistory == nil {
		const why = "this backup has no quorum, or its keys were not counted"
		s.warnOfUnused(accepted, why)
		if s.queue != nil {
			s.Warnings = append(s.Warnings, "--queue has no effect: "+why)
		}
		return false
	}
	census := m.Fingerprint.Census
	h := e.keyHistory(m)
	census.Queue = h.WasQueue(m.Name)
	if s.queue != nil {
		census.Queue = *s.queue
	}
	if h == nil {
		census.Accepted = len(accepted) > 0
		census.Judged = census.Accepted
		return false
	}
	found, previous := h.Emptying(), h.LastJudgement()
	if census.Queue {
		census.DrainedAfter = h.DrainedAfter()
	}
	census.Compared = h.Compared()
	census.Judged = true
	if found != nil && slices.Contains(accepted, repository.ShortID(found.After)) {
		return false
	}
	s.warnOfUnused(accepted, "snapshot age reports no lost keys after this backup")
	if found == nil {
		return false
	}
	census.EmptiedAfter = found.After
	census.KeysBefore = found.KeysBefore
	isNew := found.First != nil && found.First.Name == m.Name
	source := store.WithSlash(s.target)
	if found.IsInherited() {
		census.EmptiedIn = found.Cluster
		isNew = previous == nil || previous.EmptiedAfter != found.After
		source += found.Cluster + "/"
	}
	if !isNew {
		return false
	}
	s.Warnings = append(s.Warnings, fmt.Sprintf("most of the oldest keys have vanished after backup %s, and the cluster has %s instead of %d; "+
		"that backup stays, and snapshot age fails, until the keys are back. If that was a mistake, restore it:%s",
		repository.NameBeforeEmptying(found), output.Count(int(found.KeysNow), "key"), found.KeysBefore,
		hint.Command("etcdkit", "snapshot", "restore", source+repository.ShortID(found.After), "--dry-run")))
	return true
}

func (s *Saved) warnOfUnused(accepted []string, why string) {
	for _, id := range accepted {
		s.Warnings = append(s.Warnings, fmt.Sprintf("--supersede %s has no effect: %s", id, why))
	}
}
