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
	traces
	heartbeats
	syncs
	awakeSyncs // slow syncs during which the process has logged something, so that it was not paused
	stalls     // a leader has stood still for a second, and not in a sync
	elections
	restarts
	stops
	crashes // restarts without a stop before them
	defrags
	snapshots
	compactions
	lists     // from the messages of SlowApply, with the keys that were returned
	listCalls // with the keys that were counted
	writes    // from the messages of SlowCall, because every member applies each write
	logins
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
	signs    [signCount]measure
	accounts []*account

	duringCompaction time.Duration // a part of the applies
	isDelayed        bool          // ten seconds of it have a noticeable delay
	isSampled        bool

	// The ranges and clients of the large reads, and of the slow writes.
	readRanges, readClients, writeRanges, writeClients suspects
}

func (s *slot) add(other *slot) {
	for i, m := range other.signs {
		s.signs[i].add(m)
	}
	for _, a := range other.accounts {
		s.accountOf(a.member).add(a)
	}
	s.duringCompaction += other.duringCompaction
	s.isDelayed = s.isDelayed || other.isDelayed
	s.isSampled = s.isSampled || other.isSampled
	s.readRanges.addAll(other.readRanges)
	s.readClients.addAll(other.readClients)
	s.writeRanges.addAll(other.writeRanges)
	s.writeClients.addAll(other.writeClients)
}

func (s *slot) accountOf(member string) *account {
	for _, a := range s.accounts {
		if a.member == member {
			return a
		}
	}
	added := &account{member: member}
	s.accounts = append(s.accounts, added)
	return added
}

// find returns the first account that shows something, or nil.
func (s *slot) find(shows func(*account) bool) *account {
	if i := slices.IndexFunc(s.accounts, shows); i >= 0 {
		return s.accounts[i]
	}
	return nil
}

func (s *slot) has(shows func(*account) bool) bool { return s.find(shows) != nil }

// sum returns an item of all members.
func (s *slot) sum(i item) (all tally) {
	for _, a := range s.accounts {
		all.add(a.items[i])
	}
	return all
}

// requests returns the slow requests. A request can have any of three kinds of message, so the largest
// number is the best lower bound.
func (s *slot) requests() measure {
	m := s.signs[applies]
	for _, other := range []sign{calls, traces} {
		m.count = max(m.count, s.signs[other].count)
		m.total = max(m.total, s.signs[other].total)
		m.longest = max(m.longest, s.signs[other].longest)
	}
	return m
}

const (
	shortestSlot = 10 * time.Second
	maxSlots     = 4400 // 12 hours of the shortest ones
)

// slots has the slots in which something has happened, by their number since 1970.
type slots struct {
	length   time.Duration
	byNumber map[int64]*slot

	latest       *slot // the last result of at
	latestSecond int64
}

func (s *slots) number(t time.Time) int64 { return t.Unix() / int64(s.length/time.Second) }

func (s *slots) start(number int64) time.Time {
	return time.Unix(number*int64(s.length/time.Second), 0).UTC()
}

func (s *slots) numbers() []int64 { return slices.Sorted(maps.Keys(s.byNumber)) }

// at returns the slot of a time. The result is valid until the next call.
func (s *slots) at(t time.Time) *slot {
	if s.latest != nil && t.Unix() == s.latestSecond {
		return s.latest
	}
	for {
		if found := s.byNumber[s.number(t)]; found != nil {
			s.latest, s.latestSecond = found, t.Unix()
			return found
		}
		if len(s.byNumber) < maxSlots {
			s.byNumber[s.number(t)] = &slot{}
		} else {
			s.double()
		}
	}
}

// around returns the sum of a slot and its two neighbors.
func (s *slots) around(number int64) (sum slot) {
	for n := number - 1; n <= number+1; n++ {
		if found := s.byNumber[n]; found != nil {
			sum.add(found)
		}
	}
	return sum
}

// double merges each pair of slots.
func (s *slots) double() {
	merged := map[int64]*slot{}
	for _, number := range s.numbers() {
		s.byNumber[number].isDelayed = s.byNumber[number].isBad(s.length)
		if first := merged[number/2]; first != nil {
			first.add(s.byNumber[number])
		} else {
			merged[number/2] = s.byNumber[number]
		}
	}
	s.byNumber = merged
	s.length *= 2
}
