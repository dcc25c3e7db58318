package timeline

import "time"

// Stay says why pruning keeps a backup that no rule keeps.
type Stay struct {
	Reason Reason
	Until  time.Time // zero if an event ends it
}

// sameKeys answers for a plan that must not download anything. It assumes equal encryption and signing keys.
type sameKeys struct{ Prober }

func (sameKeys) HaveSameKeys(_, _ *Backup) bool { return true }

// Stays returns what a prune would keep if its rules kept only the latest backup. A Plan names the first reason of a backup,
// but another one may last longer, so each step gets a plan of its own. h can be nil.
func (h *History) Stays(now time.Time) map[*Backup][]Stay {
	latest := h.Latest(false)
	if latest == nil {
		return nil
	}
	stays := make(map[*Backup][]Stay)
	steps := append([]func(*planner){(*planner).keepDoubtful, (*planner).keepBaseOfRunningLog}, stepsWithoutLog()...)
	for _, step := range append(steps, func(n *planner) { n.keepEvidence() }) {
		toDelete := make(map[*Backup]bool)
		for _, b := range h.Backups {
			toDelete[b] = true
		}
		delete(toDelete, latest)
		n := Pruning{History: h, ToDelete: toDelete, Now: now, Prober: sameKeys{}}.newPlanner()
		step(n)
		for b, reasons := range n.plan.Kept {
			stays[b] = append(stays[b], Stay{reasons[0], n.until[b]})
		}
	}
	return stays
}
