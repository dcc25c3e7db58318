package slowlog

import (
	"maps"
	"slices"
	"time"
)

// A sign is one thing that a slot measures.
type sign int

const (
	applies sign = iota
	calls
	syncs
	awakeSyncs // slow syncs during which the process has logged something, so that it was not paused
	heartbeats
	stalls // a leader has stood still for a second, and not in a sync
	elections
	restarts
	stops
	crashes // restarts without a stop before them
	defrags
	snapshots
	largeReads   // from the messages of SlowApply
	waitingReads // the part of largeReads that was spent waiting for raft
	writes       // from the messages of SlowCall, because every member applies each write
	slowSteps    // steps of small requests that need only the processor
	silentPeers
	downPeers
	closedPeers
	isolations
	signCount
)

// measure adds up events of one kind.
type measure struct {
	count, bytes, keys int64
	total, longest     time.Duration
	member             string // of the longest event
	// isNear reports that such an event affects the slot. A long one is counted only in the slot in which it ends.
	isNear bool
}

func (m *measure) add(other measure) {
	if other.longest > m.longest || m.member == "" {
		m.longest = other.longest
		m.member = other.member
	}
	m.count += other.count
	m.bytes += other.bytes
	m.keys += other.keys
	m.total += other.total
	m.isNear = m.isNear || other.isNear
}

// slot is what has happened on all members in a short time.
type slot struct {
	signs [signCount]measure

	// The ranges and clients of the large reads, and of the slow writes.
	readRanges, readClients, writeRanges, writeClients suspects
}

func (s *slot) add(other *slot) {
	for i, m := range other.signs {
		s.signs[i].add(m)
	}
	s.readRanges.addAll(other.readRanges)
	s.readClients.addAll(other.readClients)
	s.writeRanges.addAll(other.writeRanges)
	s.writeClients.addAll(other.writeClients)
}

// requests returns the slow requests. A request can have both kinds of message or either one, so the larger
// number is the best lower bound.
func (s *slot) requests() measure {
	m := s.signs[applies]
	m.count = max(m.count, s.signs[calls].count)
	m.total = max(m.total, s.signs[calls].total)
	m.longest = max(m.longest, s.signs[calls].longest)
	return m
}

const (
	shortestSlot = 10 * time.Second
	maxSlots     = 5000 // 14 hours of the shortest ones
)

// slots has the slots in which something has happened, by their number since 1970.
type slots struct {
	length   time.Duration
	byNumber map[int64]*slot
}

func (s *slots) number(t time.Time) int64 { return t.Unix() / int64(s.length/time.Second) }

func (s *slots) start(number int64) time.Time {
	return time.Unix(number*int64(s.length/time.Second), 0).UTC()
}

func (s *slots) numbers() []int64 { return slices.Sorted(maps.Keys(s.byNumber)) }

// at returns the slot of a time. The result is valid until the next call.
func (s *slots) at(t time.Time) *slot {
	for {
		if found := s.byNumber[s.number(t)]; found != nil {
			return found
		}
		if len(s.byNumber) < maxSlots {
			s.byNumber[s.number(t)] = &slot{}
		} else {
			s.double()
		}
	}
}

// double merges each pair of slots.
func (s *slots) double() {
	merged := map[int64]*slot{}
	for _, number := range s.numbers() {
		if first := merged[number/2]; first != nil {
			first.add(s.byNumber[number])
		} else {
			merged[number/2] = s.byNumber[number]
		}
	}
	s.byNumber = merged
	s.length *= 2
}
