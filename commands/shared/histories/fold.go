package histories

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// historyRun is an event, or several updates of the same fields by the same manager.
type historyRun struct {
	Event
	updates int   // that changed something
	last    int64 // revision of the last one
}

// runs folds the events, unless the user wants to see all.
func (v *View) runs() (all []historyRun) {
	if v.All {
		for _, e := range v.Events {
			all = append(all, historyRun{Event: e, updates: 1})
		}
		return all
	}
	for _, r := range objects.Fold(v.source) {
		run := historyRun{Event: v.Events[r.Begin], updates: r.Updates}
		if r.End > r.Begin+1 {
			run.last, run.Changes = v.Events[r.End-1].Revision, r.Changes
		}
		all = append(all, run)
	}
	return all
}

// revision returns the first and the last revision of a run.
func (r *historyRun) revision() string {
	if r.last == 0 {
		return r.Event.RevisionCell()
	}
	return fmt.Sprintf("%d to %d", r.Revision, r.last)
}

// repeated adds the number of updates to the changed fields.
func (r *historyRun) repeated(changes string) string {
	if r.last == 0 {
		return changes
	}
	return humanize.Comma(int64(r.updates)) + " updates of " + changes
}

// Omit records what --limit leaves out: a number of older entries, and with mayBeMore those of sources that were not read.
func (v *View) Omit(older int, mayBeMore bool) { v.hidden, v.mayHideMore = older, mayBeMore }

// older says what --limit has omitted.
func (v *View) older(w io.Writer) {
	switch {
	case v.mayHideMore:
		output.Remark(w, "older entries were not searched for; --limit sets how many are shown")
	case v.hidden > 0:
		output.Remark(w, fmt.Sprintf("%s not shown; --limit sets how many are shown", output.Count(v.hidden, "older entry")))
	}
}
