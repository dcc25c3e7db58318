package etcdlog

import (
	"strings"
	"time"
)

// Steps is the time of a request, by the kind of step. A step lasts from the end of the previous one, so it includes
// the wait for its locks. etcd omits short steps.
type Steps struct {
	// Raft is the wait for the other members, for the syncs of the WAL, and for earlier writes to be applied.
	Raft time.Duration
	// Store is the steps of a write or a transaction. Each takes microseconds, unless a commit or a compaction holds
	// the lock of the database.
	Store time.Duration
	// Index is the search for the keys of a read. It begins with the wait for the same lock.
	Index time.Duration
	// IndexLock is the step in which a write changes the index. It waits for all reads that scan the index.
	IndexLock time.Duration
	// Values is reading the values from the database.
	Values time.Duration
	// Computing is the steps that need no disk, no network and no lock of the database.
	Computing time.Duration
	// Applying is the wait for earlier writes. Only the loop that serves all reads tells it apart from Raft.
	Applying time.Duration
}

// traceEvent reads a trace. Its operation is a part of the text in older versions of etcd, and a field in newer ones.
func traceEvent(m *Message) Event {
	f := m.fields
	e := Event{Kind: Trace, Took: f.duration("duration"), Steps: stepsOf(f.value("steps"))}
	detail := f.raw("detail")
	if rest, isRange := strings.CutPrefix(detail, "{range_begin:"); isRange {
		key, rest, _ := strings.Cut(rest, "; range_end:")
		e.Request = Request{Key: unescape(key), IsRange: !strings.HasPrefix(rest, ";"), Keys: numberAfter(rest, "response_count:")}
	} else if strings.HasSuffix(m.Text, readLoop) || f.raw("operation") == readLoop {
		if e.Steps.Applying > e.Took/2 {
			return Event{Kind: Backlog, Took: e.Steps.Applying}
		}
		return Event{}
	}
	return e
}

// readLoop is not a request. The reads that wait for it have traces of their own.
const readLoop = "linearizableReadLoop"

// stepsOf reads steps of the form 'NAME' FIELDS (duration: 1.5s).
func stepsOf(text string) (s Steps) {
	for {
		step, rest, found := strings.Cut(text, "(duration: ")
		if !found {
			return s
		}
		var took string
		took, text, _ = strings.Cut(rest, ")")
		_, name, _ := strings.Cut(step, "'")
		name, _, _ = strings.Cut(name, "' ")
		s.add(name, parseDuration(took))
	}
}

func (s *Steps) add(name string, took time.Duration) {
	switch name {
	case "agreement among raft nodes before linearized reading", "process raft request":
		s.Raft += took
	case "compare", "check requests", "get previous kv pair", "get key's previous created_revision and leaseID",
		"marshal mvccpb.KeyValue", "check and update compact revision":
		s.Store += took
	case "range keys from in-memory index tree", "count revisions from in-memory index tree", "keys only range from in-memory index tree":
		s.Index += took
	case "store kv pair into bolt db":
		s.IndexLock += took
	case "applied index is now lower than readState.Index":
		s.Applying += took
	case "range keys from bolt db":
		s.Values += took
	case "filter and sort the key-value pairs", "assemble the response":
		s.Computing += took
	}
}
