package objects

import "slices"

// Run is one event of a history, or several updates of the same fields by the same manager.
type Run struct {
	Begin, End int           // places of its first event, and of the next run
	Updates    int           // number of its events that changed something
	Changes    []FieldChange // from the old values of the first event to the new ones of the last
}

// minFolded is how many updates are one run.
const minFolded = 3

// Fold divides a history into runs.
func Fold(events []Event) (all []Run) {
	for begin := 0; begin < len(events); {
		first := &events[begin]
		run, newest := Run{Begin: begin, End: begin + 1, Updates: 1}, first.Changes
		for ; run.End < len(events) && first.isRepeatedBy(&events[run.End]); run.End++ {
			if e := &events[run.End]; !e.Rewritten {
				run.Updates++
				newest = e.Changes
			}
		}
		if run.End-begin < minFolded {
			run.End, run.Updates, newest = begin+1, 1, first.Changes
		}
		run.Changes = spanChanges(first.Changes, newest)
		all, begin = append(all, run), run.End
	}
	return all
}

// spanChanges combines the old values of the first update with the new values of the last update of the same fields.
func spanChanges(first, last []FieldChange) (all []FieldChange) {
	for i, c := range first {
		c.New, c.Hidden = last[i].New, c.Hidden || last[i].Hidden
		all = append(all, c)
	}
	return all
}

// isRepeatedBy reports whether a later event changes the same as this one. An object that was written again with the same
// content does not interrupt a run.
func (e *Event) isRepeatedBy(later *Event) bool {
	afterGap := later.Missing > 0 || later.MayMiss
	switch {
	case !e.isStoredUpdate(), !later.isStoredUpdate(), e.Rewritten, afterGap:
		return false
	case later.Rewritten:
		return true
	}
	return e.writerName() == later.writerName() && slices.Equal(e.Fields, later.Fields)
}

// isStoredUpdate reports whether the event is a readable update with a known revision.
func (e *Event) isStoredUpdate() bool {
	stored := e.Revision != 0 && e.LogIndex == 0
	return stored && e.Action == Updated && e.Err == nil
}

// writerName returns the field manager and its subresource.
func (e *Event) writerName() [2]string {
	if e.Writer == nil {
		return [2]string{}
	}
	return [2]string{e.Writer.Name, e.Writer.Subresource}
}
