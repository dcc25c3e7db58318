package slowlog

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// A read is a list from either of these sizes. The usual page of Kubernetes has 500 keys.
const (
	listBytes = 1 << 20
	listKeys  = 250
)

func isList(r etcdlog.Request) bool {
	return !r.IsWrite && (r.Bytes >= listBytes || r.Keys >= listKeys)
}

// requestState connects the messages about one request. etcd logs the warning first, then the trace, then the call.
type requestState struct {
	lists    [8]string     // the keys of the latest lists
	nextList int           // the index in lists that is overwritten next
	pending  etcdlog.Event // the trace of a range, whose call may still say how many keys it has counted
	lastBeat time.Time

	compactsUntil time.Time
	window        int64                         // the number of the current ten seconds
	delays        [heartbeats + 1]time.Duration // in that window
}

func (m *member) rememberList(key string) {
	if !slices.Contains(m.lists[:], key) {
		m.lists[m.nextList] = strings.Clone(key)
		m.nextList = (m.nextList + 1) % len(m.lists)
	}
}

// countDelay counts an event, and notes if ten seconds have a noticeable delay, however long the slots have become.
func (m *member) countDelay(kind sign, e *etcdlog.Event) *slot {
	if window := e.Time.Unix() / int64(shortestSlot/time.Second); window != m.window {
		m.window = window
		clear(m.delays[:])
	}
	m.delays[kind] += e.Took
	s := m.slots.at(e.Time)
	s.signs[kind].add(m.measureOf(e))
	s.isDelayed = s.isDelayed || m.delays[kind] >= noticeable
	s.isSampled = s.isSampled || e.IsSampled
	return s
}

func (m *member) addApply(e *etcdlog.Event) {
	s := m.countDelay(applies, e)
	prefix := prefixOf(e.Request)
	m.ranges.entry(subject{name: prefix, isWrite: e.Request.IsWrite}).applies.add(m.measureOf(e))
	if e.Time.Before(m.compactsUntil) {
		s.duringCompaction += e.Took
	}
	a := s.accountOf(m.name)
	m.addBeat(a, e.Time) // a write that came through another member has no trace
	switch {
	case e.Request.IsWrite:
		a.book(slowWrites, e.Took)
	case isList(e.Request):
		a.book(slowLists, e.Took)
		s.signs[lists].add(m.measureOf(e))
		s.readRanges.add(prefix, readLoad(e.Request.Keys, e.Request.Bytes))
		m.rememberList(e.Request.Key)
	default:
		a.book(slowReads, e.Took)
	}
}

func (m *member) addCall(e *etcdlog.Event) {
	r := e.Request
	s := m.countDelay(calls, e)
	prefix := prefixOf(r)
	one := m.measureOf(e)
	m.ranges.entry(subject{name: prefix, call: r.Call, isWrite: r.IsWrite}).calls.add(one)
	if r.Client != "" {
		client := m.clients.entry(subject{name: r.Client})
		client.calls.add(one)
		client.isKubernetes = client.isKubernetes || kube.IsBelowUsualPrefix(r.Key)
	}
	switch {
	case r.IsWrite:
		s.signs[writes].add(one)
		s.writeRanges.add(prefix, writeLoad(1, r.Bytes))
		s.writeClients.add(r.Client, writeLoad(1, r.Bytes))
	case isList(r):
		s.signs[listCalls].add(one)
		s.readRanges.add(prefix, readLoad(r.Keys, r.Bytes))
		s.readClients.add(r.Client, readLoad(r.Keys, r.Bytes))
		m.rememberList(r.Key)
	case r.Call == "Authenticate":
		s.signs[logins].add(one)
	}
}

func (m *member) addTrace(e *etcdlog.Event) {
	a := m.countDelay(traces, e).accountOf(m.name)
	a.isAlone = e.IsAlone
	m.addBeat(a, e.Time)
	if e.Request.IsRange {
		m.bookPending()
		m.pending = *e
		m.pending.Request.Key = strings.Clone(e.Request.Key)
	} else {
		m.bookTrace(a, e)
	}
}

// addBeat notes the end of a slow request. Requests that end together are one beat.
func (m *member) addBeat(a *account, end time.Time) {
	if end.Sub(m.lastBeat).Abs() > quotaPeriod/3 {
		a.rhythm.add(end)
		m.lastBeat = end
	}
}

func (m *member) bookPending() {
	if m.pending.Kind == etcdlog.Trace {
		m.bookTrace(m.slots.at(m.pending.Time).accountOf(m.name), &m.pending)
		m.pending = etcdlog.Event{}
	}
}

func (m *member) bookTrace(a *account, e *etcdlog.Event) {
	r, steps := e.Request, e.Steps
	a.book(traced, e.Took)
	a.book(raftWaits, steps.Raft)
	a.book(indexWaits, steps.IndexLock)
	switch {
	case isList(r), r.Key != "" && slices.Contains(m.lists[:], r.Key):
		a.book(listScans, steps.Index)
		a.book(listValues, steps.Values+steps.Computing)
		return
	case r.IsRange:
		a.book(otherScans, steps.Index)
	default:
		a.book(commitWaits, steps.Store+steps.Index)
	}
	a.book(slowSteps, steps.Computing)
	const omitted = 50 * time.Millisecond // etcd does not list steps up to this length
	rest := e.Took - steps.Raft - steps.Store - steps.IndexLock - steps.Index - steps.Computing
	if rest > omitted && steps != (etcdlog.Steps{}) {
		a.book(pauses, rest)
	}
}
