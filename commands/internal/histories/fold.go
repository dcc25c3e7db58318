package histories

import (
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// historyRun is an event, or several updates of the same fields by the same manager.
type historyRun struct {
	Event
	begin   int   // place of the first event
	updates int   // that changed something
	last    int64 // revision of the last one
}

// minFolded is how many updates are one line.
const minFolded = 3

// runs folds the events, unless the user wants to see all.
func (v *View) runs() (all []historyRun) {
	for begin := 0; begin < len(v.Events); {
		run := historyRun{Event: v.Events[begin], begin: begin, updates: 1}
		end, newest := begin+1, run.Changes
		for !v.All && end < len(v.Events) && run.repeats(&v.Events[end]) {
			if !v.Events[end].Rewritten {
				run.updates++
				newest = v.Events[end].Changes
			}
			end++
		}
		if end-begin < minFolded {
			run.updates, end = 1, begin+1
		} else {
			run.last, run.Changes = v.Events[end-1].Revision, spanChanges(run.Changes, newest)
		}
		all, begin = append(all, run), end
	}
	return all
}

// spanChanges combines the old values of the first update with the new values of the last update of the same fields.
func spanChanges(first, last []objects.FieldChange) (all []objects.FieldChange) {
	for i, c := range first {
		c.New, c.Hidden = last[i].New, c.Hidden || last[i].Hidden
		all = append(all, c)
	}
	return all
}

// repeats reports whether an event changes the same as the first one of the run. An object that was written again with
// the same content does not interrupt a run.
func (r *historyRun) repeats(e *Event) bool {
	const updated = string(objects.Updated)
	switch {
	case r.Action != updated || e.Action != updated, r.Rewritten, r.Problem+e.Problem != "", r.LogIndex+e.LogIndex > 0, e.Missing > 0, e.MayMiss,
		r.Revision == 0 || e.Revision == 0:
		return false
	case e.Rewritten:
		return true
	}
	return e.Manager == r.Manager && e.Subresource == r.Subresource && slices.Equal(e.Fields, r.Fields)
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

// Shorten leaves only the newest entries; 0 leaves all.
func (v *View) Shorten(limit int) {
	runs := v.runs()
	if limit == 0 || len(runs) <= limit {
		return
	}
	v.hidden = len(runs) - limit
	v.Events = v.Events[runs[v.hidden].begin:]
}

// older says how many entries --limit has omitted.
func (v *View) older(w io.Writer) {
	if v.hidden > 0 {
		output.Remark(w, fmt.Sprintf("%s not shown; --limit sets how many are shown", output.Count(v.hidden, "older entry")))
	}
}
