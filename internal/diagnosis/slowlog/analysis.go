package slowlog

import (
	"slices"
	"strings"
	"time"
)

// An Analysis adds up the events of the members of one cluster, in limited memory.
type Analysis struct {
	first, last     time.Time
	slots           slots
	ranges, clients ranking
	terms           map[term]Event // all members report the same new leader
}

type term struct {
	number uint64
	leader string
}

// NewAnalysis returns an analysis without events.
func NewAnalysis() *Analysis {
	return &Analysis{
		slots:   slots{length: shortestSlot, byNumber: map[int64]*slot{}},
		ranges:  ranking{entries: map[subject]*ranked{}},
		clients: ranking{entries: map[subject]*ranked{}},
		terms:   map[term]Event{},
	}
}

// Member returns the function that accepts the events of one member, in the order of its log.
func (a *Analysis) Member(name string) func(Event) {
	m := &member{Analysis: a, name: name, silences: map[string]silence{}}
	return m.add
}

// member has what is needed to connect the events of one log.
type member struct {
	*Analysis
	name       string
	largeReads [32]largeRead // the latest ones, to recognize their traces
	nextRead   int           // the index in largeReads that is overwritten next
	silences   map[string]silence
	awake      [2]time.Time // of the last two messages that are more than awakeMargin apart
	hasRun     bool         // the log has shown a running etcd
	hasStopped bool         // a signal has stopped the last run
	lastBlock  time.Time    // the end of the last slow sync or stall
}

type largeRead struct {
	key  string
	time time.Time
}

// silence is a time in which a peer has not answered.
type silence struct{ from, to time.Time }

const (
	// An answer is large from either of these sizes.
	largeBytes = 1 << 20
	largeKeys  = 5000

	// settling is how long before and after its message a restart or a timeout can disturb the cluster.
	settling = 10 * time.Second
)

func isLarge(r Request) bool { return r.Bytes >= largeBytes || r.Keys >= largeKeys }

func (m *member) add(e Event) {
	if m.first.IsZero() || e.Time.Before(m.first) {
		m.first = e.Time
	}
	if e.Time.After(m.last) {
		m.last = e.Time
	}
	switch e.Kind {
	case SlowApply:
		m.addApply(e)
	case SlowCall:
		m.addCall(e)
	case Trace:
		m.addTrace(e)
	case LateHeartbeat:
		m.addHeartbeat(e)
	case Election, Transfer:
		m.addLeader(e)
	case SlowSync:
		m.addSync(e)
	case Defrag:
		m.spread(defrags, e, time.Second)
	case Snapshot:
		m.spread(snapshots, e, 0)
	case Start:
		m.addStart(e)
	case Stop:
		m.spreadAfter(stops, e)
		m.hasStopped = true
	case PeerClosed:
		m.spreadAfter(closedPeers, e)
	case Isolated:
		m.spread(isolations, e, settling)
	case PeerDown:
		m.spread(downPeers, e, settling)
	case PeerSilent:
		if m.silenceMatters(e) {
			m.spread(silentPeers, e, settling)
		}
	case Other, Join, Ready:
	}
	if e.Time.Sub(m.awake[1]) > awakeMargin {
		m.awake = [2]time.Time{m.awake[1], e.Time}
	}
	m.hasRun = m.hasRun || e.Kind != Other
}

// addStart lets a restart explain the time before it only if that time is unknown: etcd has then been down since a crash.
func (m *member) addStart(e Event) {
	switch {
	case e.IsFirstStart:
	case m.hasStopped:
		m.spreadAfter(restarts, e)
	default:
		m.spread(restarts, e, settling)
		if m.hasRun {
			m.spread(crashes, e, settling)
		}
	}
	m.hasStopped = false
}

// spreadAfter counts an event that cannot have disturbed the time before it, and marks the time after it.
func (m *member) spreadAfter(s sign, e Event) {
	m.count(s, e)
	m.slots.at(e.Time.Add(settling)).signs[s].add(measure{member: m.name, isNear: true})
}

func (m *member) measureOf(e Event) measure {
	return measure{count: 1, bytes: e.Request.Bytes, keys: e.Request.Keys, total: e.Took, longest: e.Took, member: m.name, isNear: true}
}

func (m *member) count(s sign, e Event) { m.slots.at(e.Time).signs[s].add(m.measureOf(e)) }

// spread counts an event, and marks the slots from its beginning to its end, with a margin on both sides.
func (m *member) spread(s sign, e Event, margin time.Duration) {
	m.count(s, e)
	mark := measure{longest: e.Took, member: m.name, isNear: true}
	end := e.Time.Add(margin)
	for t := e.Time.Add(-min(e.Took, time.Hour) - margin); t.Before(end); t = t.Add(m.slots.length) {
		m.slots.at(t).signs[s].add(mark)
	}
	m.slots.at(end).signs[s].add(mark)
}

// awakeMargin is how close to the ends of a sync a paused process can log. The sync itself takes some time, too.
const awakeMargin = 300 * time.Millisecond

func (m *member) addSync(e Event) {
	m.spread(syncs, e, time.Second)
	m.lastBlock = e.Time
	isDuringSync := func(t time.Time) bool {
		beforeEnd := e.Time.Sub(t)
		return awakeMargin < beforeEnd && beforeEnd < e.Took-awakeMargin
	}
	if slices.ContainsFunc(m.awake[:], isDuringSync) {
		m.spread(awakeSyncs, e, settling)
	}
}

// addHeartbeat also counts a stall, unless a slow sync explains the delay, or the heartbeat to another peer has shown it.
// The delay of a heartbeat is measured from twice its interval, so the leader was away for longer still.
func (m *member) addHeartbeat(e Event) {
	m.count(heartbeats, e)
	if e.Took >= time.Second && e.Time.Sub(m.lastBlock) > e.Took {
		m.spread(stalls, Event{Time: e.Time, Took: e.Took}, settling)
		m.lastBlock = e.Time
	}
}

func (m *member) addApply(e Event) {
	m.count(applies, e)
	prefix := prefixOf(e.Request)
	m.ranges.entry(subject{prefix, e.Request.IsWrite}).applies.add(m.measureOf(e))
	if e.Request.IsWrite || !isLarge(e.Request) {
		return
	}
	m.count(largeReads, e)
	m.slots.at(e.Time).readRanges.add(prefix, int64(e.Took))
	m.largeReads[m.nextRead] = largeRead{e.Request.Key, e.Time}
	m.nextRead = (m.nextRead + 1) % len(m.largeReads)
}

func (m *member) addCall(e Event) {
	r := e.Request
	m.count(calls, e)
	prefix := prefixOf(r)
	m.ranges.entry(subject{prefix, r.IsWrite}).calls.add(m.measureOf(e))
	if r.Client != "" {
		client := m.clients.entry(subject{name: r.Client})
		client.calls.add(m.measureOf(e))
		client.isKubernetes = client.isKubernetes || isKubernetes(r.Key)
	}
	switch s := m.slots.at(e.Time); {
	case r.IsWrite:
		s.signs[writes].add(m.measureOf(e))
		s.writeRanges.add(prefix, writeLoad(1, r.Bytes))
		s.writeClients.add(r.Client, writeLoad(1, r.Bytes))
	case isLarge(r):
		s.readClients.add(r.Client, int64(e.Took))
	}
}

func (m *member) addTrace(e Event) {
	const (
		smallKeys = 100
		slowStep  = 20 * time.Millisecond // it usually takes microseconds
	)
	isItsRead := func(read largeRead) bool {
		return read.key == e.Request.Key && e.Time.Sub(read.time) < time.Second
	}
	if i := slices.IndexFunc(m.largeReads[:], isItsRead); i >= 0 {
		m.count(waitingReads, Event{Time: m.largeReads[i].time, Took: e.Steps.Waiting})
	} else if e.Request.Keys < smallKeys && e.Steps.Computing >= slowStep {
		m.count(slowSteps, Event{Time: e.Time, Took: e.Steps.Computing})
	}
}

// addLeader remembers each term once. If any member knows that the change was planned, it was.
func (m *member) addLeader(e Event) {
	const maxTerms = 10_000
	if len(m.terms) >= maxTerms {
		m.countElections()
	}
	t := term{e.Term, strings.Clone(e.Peer)}
	if _, isKnown := m.terms[t]; !isKnown || e.Kind == Transfer {
		m.terms[t] = Event{Kind: e.Kind, Time: e.Time}
	}
}

// countElections moves the remembered terms into the slots.
func (a *Analysis) countElections() {
	for _, e := range a.terms {
		if e.Kind == Election {
			a.slots.at(e.Time).signs[elections].add(measure{count: 1, isNear: true})
		}
	}
	clear(a.terms)
}

// silenceMatters reports whether a timeout can explain a delay. A single peer that has been gone for a minute
// cannot: etcd goes on reporting it, but works without it.
func (m *member) silenceMatters(e Event) bool {
	const (
		maxPeers = 64
		maxPause = 30 * time.Second // etcd probes a failing peer every 5 s
	)
	for peer, s := range m.silences {
		if e.Time.Sub(s.to) > maxPause {
			delete(m.silences, peer)
		}
	}
	s, isKnown := m.silences[e.Peer]
	if !isKnown {
		s.from = e.Time
	}
	s.to = e.Time
	if len(m.silences) < maxPeers {
		m.silences[strings.Clone(e.Peer)] = s
	}
	return s.to.Sub(s.from) < time.Minute || len(m.silences) > 1
}
