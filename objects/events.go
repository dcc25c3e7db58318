package objects

import (
	"bytes"
	"math"
	"time"
)

// Action says what happened to an object.
type Action string

// What can happen to an object.
const (
	Created Action = "created"
	Updated Action = "updated"
	Deleted Action = "deleted"
)

// LogPrecision is how exact the times in a log of changes are while its archiver runs.
const LogPrecision = 2 * time.Second

// Event is a change of an object.
type Event struct {
	Action Action
	// Revision is 0 if it is unknown. It is then between After and Before; Before is 0 if
	// it has no bound.
	Revision, After, Before int64
	// LogIndex is the index of a request in a write-ahead log, which etcd may have refused.
	// It is 0 for a revision.
	LogIndex uint64
	Source   string // where the revision was found, "" if it was concluded
	Size     int    // size of the value as stored, in bytes

	// Writer is the field manager whose entry has changed, nil if it is unknown. etcd
	// stores no writer and no time of a deletion.
	Writer *Manager
	// Time is when the object was written, zero if it is unknown: not every write changes
	// the time of its manager.
	Time time.Time
	// Earliest and Latest bound the time of a deletion, and that of a revision of an opaque key or from a log of
	// changes, if they are known.
	Earliest, Latest time.Time
	// Logged is the first time for which a log of changes contains the revision. It is zero unless it is
	// within LogPrecision of the write.
	Logged time.Time

	Fields  []string      // paths of the changed fields
	Changes []FieldChange // the same fields with their values
	// Rewritten is true if the content is the same as before, as after a change of the
	// encryption.
	Rewritten bool
	Patch     string // a unified diff, see Patch
	Err       error  // why the object cannot be read

	// Missing is the number of revisions directly before this one that no source has.
	Missing int64
	// MayMiss is true if there may be such revisions, but their number is unknown.
	MayMiss bool
}

// Events returns the changes of the object, oldest first. name is the name of the object in patches. If the newest one is
// a deletion, it returns at least those since the last state before the deletion began, even beyond Limit.
func (h *History) Events(name string) []Event {
	all := h.steps()
	first, base := h.selected(all)
	base = max(base, 0)
	t := &teller{History: h, name: name, decoder: NewDecoder()}
	events := make([]Event, 0, len(all)-base)
	for _, s := range all[base:] {
		t.compare(&s)
		events = append(events, s.Event)
	}
	boundByNeighbours(events)
	return events[first-base:]
}

// steps returns the events without decoding a value.
func (h *History) steps() []step {
	var o outline
	requests := h.requests
	for _, v := range h.withChanges() {
		for len(requests) > 0 && requests[0].after < v.ModRevision {
			o.request(requests[0])
			requests = requests[1:]
		}
		if v.CreateRevision != 0 { // a deletion does not have it
			o.unseenDeletion(h.absentAfter(o.last), v.CreateRevision)
		}
		o.version(v)
	}
	for _, r := range requests {
		o.request(r)
	}
	o.unseenDeletion(h.absentAfter(o.last), math.MaxInt64)
	return o.steps
}

// boundByNeighbours bounds the time of deletions by the writes before and after.
func boundByNeighbours(events []Event) {
	for i := range events {
		e := &events[i]
		if e.Action != Deleted {
			continue
		}
		if i > 0 && events[i-1].Time.After(e.Earliest) {
			e.Earliest = events[i-1].Time
		}
		if i+1 < len(events) && !events[i+1].Time.IsZero() && (e.Latest.IsZero() || events[i+1].Time.Before(e.Latest)) {
			e.Latest = events[i+1].Time
		}
	}
}

// absentAfter returns where the object is first known to be absent after v.
func (h *History) absentAfter(v *version) absence {
	first := absence{revision: math.MaxInt64}
	for _, a := range h.absent {
		if v != nil && a.revision > v.ModRevision && a.revision < first.revision {
			first = a
		}
	}
	return first
}

// step is an event without what only its value shows.
type step struct {
	Event
	version  *version // nil for a deletion that no source has
	previous *version // the revision before, nil if there is none
}

// outline turns revisions into steps.
type outline struct {
	steps    []step
	last     *version // the last revision, nil before the first one
	requests int64    // number of requests since then
}

// version adds a revision.
func (o *outline) version(v *version) {
	e := Event{Action: Updated, Revision: v.ModRevision, Source: v.source, Size: v.Stored, Earliest: v.earliest, Latest: v.latest, Logged: v.logged}
	continues := o.last != nil && !o.last.Deleted && o.last.CreateRevision == v.CreateRevision
	switch {
	case v.Deleted:
		e.Action = Deleted
		e.MayMiss = v.ModRevision <= v.compacted
	case continues:
		e.Missing = v.Version - o.last.Version - 1
	default:
		e.Missing = v.Version - 1
	}
	if v.Version == 1 {
		e.Action = Created
	}
	e.Missing = max(e.Missing-o.requests, 0)
	o.steps = append(o.steps, step{e, v, o.last})
	o.last, o.requests = v, 0
}

// request adds a request from a write-ahead log.
func (o *outline) request(v *version) {
	e := Event{Action: Updated, After: v.after, LogIndex: v.index, Source: v.source, Size: v.Stored}
	if v.Deleted {
		e.Action = Deleted
	}
	o.requests++
	o.steps = append(o.steps, step{e, v, o.last})
}

// unseenDeletion adds a deletion that no source has: the object was absent later, or it was
// created again at a revision.
func (o *outline) unseenDeletion(absent absence, created int64) {
	if o.last == nil || o.last.Deleted || created == o.last.CreateRevision {
		return
	}
	before := min(absent.revision, created)
	if before == math.MaxInt64 || o.steps[len(o.steps)-1].Action == Deleted {
		return
	}
	e := Event{Action: Deleted, After: o.last.ModRevision, Before: before, MayMiss: true}
	if absent.revision <= created {
		e.Latest = absent.taken
	}
	o.steps = append(o.steps, step{Event: e})
}

// teller compares the values of steps, in their order.
type teller struct {
	*History
	name    string
	decoder *Decoder
	object  *Object // the last object that could be read, nil if there is none or it was deleted
	content *Object // object without its managers
}

// compare completes a step with what differs from the object before.
func (t *teller) compare(s *step) {
	v := s.version
	if v == nil {
		t.object, t.content = nil, nil
		return
	}
	if isRequest := s.Revision == 0; isRequest && !v.Deleted && t.object == nil && v.after == 0 {
		s.Action = Created
	}
	if t.Opaque {
		s.Rewritten = s.previous != nil && !s.previous.Deleted && !v.Deleted && bytes.Equal(s.previous.stored, v.stored)
		t.object = nil
		if !v.Deleted {
			t.object = &Object{} // the key exists
		}
		return
	}
	var object *Object
	if !v.Deleted {
		object, s.Err = v.Decode(t.decoder)
		if s.Err != nil {
			return
		}
		s.Writer = writer(t.object, object)
		if s.Writer != nil {
			s.Time = t.object.newTime(s.Writer)
		} else if s.Action == Created {
			s.Time = object.Meta().Created
		}
	}
	content := object.withoutManagers()
	if t.content != nil && content != nil {
		c := compareObjects(t.content, content, true)
		s.Fields, s.Changes = c.paths, c.changes
		s.Rewritten = len(s.Fields) == 0
	}
	switch {
	case t.NoPatches && content != nil: // a value that cannot be shown is still reported
		_, s.Err = appendJSON(nil, content.Fields)
	case !t.NoPatches && (t.content != nil || content != nil):
		s.Patch, s.Err = Patch(t.name, t.content, content)
	}
	t.object, t.content = object, content
}

// withoutManagers returns the object without managedFields and generation, which change
// with every write.
func (o *Object) withoutManagers() *Object {
	if o == nil {
		return nil
	}
	c := *o
	c.Fields, _ = deepClone(o.Fields).(Fields)
	for _, name := range []string{"managedFields", "generation"} {
		c.Fields = c.Fields.without([]string{"metadata", name})
	}
	return &c
}

// writer returns the field manager whose entry differs from those of the object before. Of
// several, the one that wrote last counts.
func writer(before, after *Object) (last *Manager) {
	var known []Manager
	if before != nil {
		known = before.Meta().Managers
	}
	for _, m := range after.Meta().Managers {
		if !isKnown(known, m) && (last == nil || !m.Time.Before(last.Time)) {
			last = &m
		}
	}
	return last
}

// newTime returns the time of a manager's entry, or the zero time if the object already
// had an entry of the manager with this time.
func (o *Object) newTime(m *Manager) time.Time {
	if o == nil {
		return m.Time
	}
	for _, k := range o.Meta().Managers {
		if k.Name == m.Name && k.Operation == m.Operation && k.Subresource == m.Subresource && k.Time.Equal(m.Time) {
			return time.Time{}
		}
	}
	return m.Time
}

func isKnown(all []Manager, m Manager) bool {
	for _, k := range all {
		if k.Name == m.Name && k.Operation == m.Operation && k.Subresource == m.Subresource && k.Time.Equal(m.Time) && bytes.Equal(k.Fields, m.Fields) {
			return true
		}
	}
	return false
}
