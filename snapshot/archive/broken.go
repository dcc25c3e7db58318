package archive

import (
	"context"
	"slices"
)

// brokenUpTo returns BrokenUpTo for the last window of a lineage. An earlier lineage is checked like the newest one, because it
// has the data that an emptied cluster has lost. Its end may only be missing if it was superseded or pruned.
func (f *windowFinder) brokenUpTo(ctx context.Context, w *Window, log []*stretch) int64 {
	end := f.endAfter(w.Lineage, log, w.Last)
	if w.Lineage == f.bases[len(f.bases)-1].Lineage {
		return end
	}
	superseded := slices.ContainsFunc(f.bases, func(b Base) bool { return slices.Contains(b.Supersedes, w.Lineage) })
	end = max(end, f.idle.earlierEnd(w.Lineage))
	if end <= w.Last || superseded || f.prunedUpTo(ctx, w) > w.Last {
		return 0
	}
	return end
}

// endAfter returns the last revision of a log if it is after the last one that can be restored, else 0.
func (f *windowFinder) endAfter(lineage string, log []*stretch, restorable int64) (end int64) {
	if len(log) > 0 && log[len(log)-1].last > restorable {
		end = log[len(log)-1].last
	}
	for _, b := range f.bad {
		if b.tag == tagOf(lineage) && b.first <= restorable+1 && restorable < b.last {
			end = max(end, b.last)
		}
	}
	return end
}

// addLostEnd sets BrokenUpTo if the log once ended later than its last window and its backups. idle can be nil.
func addLostEnd(all []Window, bases []Base, idle *Idle) {
	if idle == nil || slices.ContainsFunc(bases, func(b Base) bool { return b.Lineage == idle.Lineage && b.Revision >= idle.Until.Revision }) {
		return
	}
	for i := range slices.Backward(all) {
		if w := &all[i]; w.Lineage == idle.Lineage {
			if idle.Until.Revision > w.Last && w.MissingAfter == 0 {
				w.BrokenUpTo = max(w.BrokenUpTo, idle.Until.Revision)
			}
			return
		}
	}
}

func isBroken(all []Window) bool {
	return slices.ContainsFunc(all, func(w Window) bool { return w.BrokenUpTo > 0 })
}
