package changelog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Period is a span of time.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// leastUntimed is the length from which a period without marks matters. Archivers write a mark about once a second.
const leastUntimed = 10 * time.Second

// FindUntimed sets the periods of a window in which only revisions are exact: an archiver that was stopped or cut off
// reads the changes later, without their times. objects is a listing of the log. FindUntimed sends no request if the
// Timing at the end of the window covers it. Otherwise, it reads the manifests at which the names of the runs change.
func (w *Window) FindUntimed(ctx context.Context, repo store.Store, objects []store.Object, bases []*timeline.Backup) error {
	if w.timing.covers(w) {
		w.Untimed = w.timing.untimedIn(w)
		return nil
	}
	log := &Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage}
	segments, _, err := log.manifests(ctx, jointsIn(spansIn(w.Lineage, spansOf(w.ClusterID, objects)), w.First, w.Last), w.First, w.Last)
	// A joint may have been merged after the listing, or may lack a time.
	if errors.Is(err, store.ErrNotExist) || slices.ContainsFunc(segments, func(m *Manifest) bool { return m.FirstMark == nil }) {
		var h *History
		h, err = log.History(ctx, w.First, w.Last)
		if err == nil {
			segments = h.Segments
		}
	}
	if err != nil {
		return err
	}
	timed := w.runTimes(segments)
	for _, b := range bases {
		if slices.Contains(w.Bases, b.Name) {
			at := Mark{Revision: b.Latest, To: b.Completed}
			timed = append(timed, [2]Mark{at, at})
		}
	}
	slices.SortStableFunc(timed, func(a, b [2]Mark) int { return a[0].To.Compare(b[0].To) })
	w.Untimed = nil
	for i := 1; i < len(timed); i++ {
		before, next := timed[i-1][1], timed[i][0]
		if isUntimed(before, next) && before.To.Before(w.To) {
			w.Untimed = append(w.Untimed, Period{before.To, next.To})
		}
		if timed[i][1].To.Before(before.To) { // a base inside a run
			timed[i][1] = before
		}
	}
	return nil
}

// jointsIn returns the first segment or pack after one revision up to another, and those whose neighbor belongs to another run.
func jointsIn(spans []*span, after, upTo int64) (some []*span) {
	all := slices.DeleteFunc(slices.Clone(spans), func(s *span) bool { return !s.listed || s.last <= after || s.first > upTo })
	for i, s := range all {
		if i == 0 || s.runID() != all[i-1].runID() || (i+1 < len(all) && s.runID() != all[i+1].runID()) {
			some = append(some, s)
		}
	}
	return some
}

// runTimes returns the first and the last mark of each run. The last run lasts until the end of the window.
func (w *Window) runTimes(segments []*Manifest) (timed [][2]Mark) {
	runs := make(map[string]int)
	for _, m := range segments {
		i, known := runs[m.Writer.Run]
		switch {
		case m.FirstMark == nil:
		case known:
			timed[i][1] = *m.LastMark
		default:
			runs[m.Writer.Run] = len(timed)
			timed = append(timed, [2]Mark{*m.FirstMark, *m.LastMark})
		}
	}
	if len(timed) > 0 {
		timed[len(timed)-1][1] = Mark{Revision: w.Last, To: w.To}
	}
	return timed
}
