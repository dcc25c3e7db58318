package slowlog

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

// An Analysis adds up the events of the members of one cluster, in limited memory.
type Analysis struct {
	first, last     time.Time
	members         []*member
	slots           slots
	ranges, clients ranking
	terms           map[term]etcdlog.Event // all members report the same new leader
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
		terms:   map[term]etcdlog.Event{},
	}
}

// Member returns the function that accepts the events of one member, in the order of its log.
func (a *Analysis) Member(name string) func(etcdlog.Event) {
	m := &member{Analysis: a, name: name, silences: map[string]silence{}}
	a.members = append(a.members, m)
	return func(e etcdlog.Event) { m.add(&e) }
}

// member has what is needed to connect the events of one log.
type member struct {
	*Analysis
	requestState
	name       string
	silences   map[string]silence
	awake      [2]time.Time // of the last two messages that are more than awakeMargin apart
	hasRun     bool         // the log has shown a running etcd
	hasStopped bool         // the last run has stopped in order
	lastBlock  time.Time    // the end of the last slow sync or stall
}

// silence is a time in which a peer has not answered.
type silence struct{ from, to time.Time }

// settling is how long before and after its message a restart or a timeout can disturb the cluster.
const settling = 10 * time.Second

func (m *member) add(e *etcdlog.Event) {
	if m.first.IsZero() || e.Time.Before(m.first) {
		m.first = e.Time
	}
	if e.Time.After(m.last) {
		m.last = e.Time
	}
	switch e.Kind {
	case etcdlog.SlowApply:
		m.addApply(e)
	case etcdlog.SlowCall:
		m.addCall(e)
	case etcdlog.Trace:
		m.addTrace(e)
	case etcdlog.LateHeartbeat:
		m.addHeartbeat(e)
	case etcdlog.Election, etcdlog.Transfer:
		m.addLeader(e)
	case etcdlog.SlowSync:
		m.addSync(e)
	case etcdlog.Backlog:
		m.slots.at(e.Time).accountOf(m.name).book(backlog, e.Took)
	case etcdlog.Compacting:
		m.compactsUntil = e.Time.Add(10 * time.Minute) // in case its end is missing
	case etcdlog.Compaction:
		m.spread(compactions, e, time.Second)
		m.compactsUntil = e.Time.Add(500 * time.Millisecond) // its last batch is committed later
	case etcdlog.Defrag:
		m.spread(defrags, e, time.Second)
	case etcdlog.Snapshot:
		m.spread(snapshots, e, 0)
	case etcdlog.Start:
		m.addStart(e)
	case etcdlog.Stop:
		m.spreadAfter(stops, e)
		m.hasStopped = true
	case etcdlog.PeerClosed:
		m.spreadAfter(closedPeers, e)
	case etcdlog.Isolated:
		m.spread(isolations, e, settling)
	case etcdlog.PeerDown:
		m.spread(downPeers, e, settling)
	case etcdlog.PeerSilent:
		if m.silenceMatters(e) {
			m.spread(silentPeers, e, settling)
		}
	case etcdlog.Other, etcdlog.Join, etcdlog.Ready, etcdlog.ClockDrift:
	}
	if e.Time.Sub(m.awake[1]) > awakeMargin {
		m.awake = [2]time.Time{m.awake[1], e.Time}
	}
	m.hasRun = m.hasRun || e.Kind != etcdlog.Other
}

// addStart lets a restart explain the time before it only if that time is unknown: etcd has then been down since a crash.
func (m *member) addStart(e *etcdlog.Event) {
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
	m.compactsUntil = time.Time{}
}

// spreadAfter counts an event that cannot have disturbed the time before it, and marks the time after it.
func (m *member) spreadAfter(s sign, e *etcdlog.Event) {
	m.count(s, e)
	m.slots.at(e.Time.Add(settling)).signs[s].add(measure{member: m.name, isNear: true})
}

func (m *member) measureOf(e *etcdlog.Event) measure {
	return measure{count: 1, bytes: e.Request.Bytes, keys: e.Request.Keys, total: e.Took, longest: e.Took, member: m.name, isNear: true}
}

func (m *member) count(s sign, e *etcdlog.Event) { m.slots.at(e.Time).signs[s].add(m.measureOf(e)) }

// spread counts an event, and marks the slots from its beginning to its end, with a margin on both sides.
func (m *member) spread(s sign, e *etcdlog.Event, margin time.Duration) {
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

func (m *member) addSync(e *etcdlog.Event) {
	m.spread(syncs, e, time.Second)
	m.slots.at(e.Time).accountOf(m.name).book(slowSyncs, e.Took)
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
func (m *member) addHeartbeat(e *etcdlog.Event) {
	m.countDelay(heartbeats, e)
	if e.Took >= time.Second && e.Time.Sub(m.lastBlock) > e.Took {
		m.spread(stalls, &etcdlog.Event{Time: e.Time, Took: e.Took}, settling)
		m.lastBlock = e.Time
	}
}

// addLeader remembers each term once. If any member knows that the change was planned, it was.
func (m *member) addLeader(e *etcdlog.Event) {
	const maxTerms = 10_000
	if len(m.terms) >= maxTerms {
		m.countElections()
	}
	t := term{e.Term, strings.Clone(e.Peer)}
	if _, isKnown := m.terms[t]; !isKnown || e.Kind == etcdlog.Transfer {
		m.terms[t] = etcdlog.Event{Kind: e.Kind, Time: e.Time}
	}
}

// countElections moves the remembered terms into the slots.
func (a *Analysis) countElections() {
	for _, e := range a.terms {
		if e.Kind == etcdlog.Election {
			a.slots.at(e.Time).signs[elections].add(measure{count: 1, isNear: true})
		}
	}
	clear(a.terms)
}

// silenceMatters reports whether a timeout can explain a delay. A single peer that has been gone for a minute
// cannot: etcd goes on reporting it, but works without it.
func (m *member) silenceMatters(e *etcdlog.Event) bool {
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
