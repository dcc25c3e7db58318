package slowlog

import (
	"strings"
	"time"
)

// Cause is the likely reason for a slow period.
type Cause string

// The causes.
const (
	CauseDefrag     Cause = "defragmentation"
	CauseDisk       Cause = "disk"
	CauseLargeReads Cause = "large-reads"
	CauseRestart    Cause = "restart"
	CauseManyWrites Cause = "many-writes"
	CauseProcessor  Cause = "processor"
	CauseSnapshot   Cause = "snapshot"
	CauseCompaction Cause = "compaction"
	CauseNetwork    Cause = "network"
	CauseUnknown    Cause = "unknown"
)

// Name returns the cause for a sentence.
func (c Cause) Name() string {
	if c == CauseProcessor {
		return "CPU"
	}
	return strings.ReplaceAll(string(c), "-", " ")
}

// Likely names the cause of a period, and its alternative.
func (p Period) Likely() string { return p.Cause.Name() + p.OrAlternative() }

// OrAlternative returns the words that add the alternative to the name of the cause, or "".
func (p Period) OrAlternative() string {
	if p.Alternative == "" {
		return ""
	}
	return " (or " + p.Alternative.Name() + ")"
}

// noticeable is the sum of the delays from which ten seconds are slow.
const noticeable = time.Second

// isBad reports whether the clients or the other members have noticed a delay in a slot of this length.
func (s *slot) isBad(length time.Duration) bool {
	isBlocked := s.signs[syncs].count > 0 || s.hasLostLeader()
	delay := max(s.requests().total, s.signs[heartbeats].total)
	isCompacting := s.duringCompaction >= noticeable/compactionPart && s.localCause() == CauseCompaction
	return isBlocked || isCompacting || s.isDelayed || delay >= noticeable*(length/shortestSlot)
}

// causeOf returns what etcd's warnings or the work of clients show about a bad slot of this length, or "". around
// includes its neighbors.
func causeOf(s, around *slot, length time.Duration) Cause {
	scale := int64(length / shortestSlot) // the limits for amounts are those for the shortest slot
	hasSlowDisk := s.signs[syncs].isNear && !s.hasPausedSync() && !around.has((*account).isThrottled)
	listsOutlastSyncs := s.sum(listValues).mean() > clearly*s.signs[syncs].longest
	switch {
	case s.wasBlockedByDefrag():
		return CauseDefrag
	case (!hasSlowDisk || listsOutlastSyncs) && s.hasLargeReads(scale):
		return CauseLargeReads
	case hasSlowDisk:
		return CauseDisk
	case s.hasRestart():
		return CauseRestart
	case s.hasManyWrites(scale):
		return CauseManyWrites
	case s.hasStall(), s.hasManyLogins():
		return CauseProcessor
	case s.signs[snapshots].longest >= time.Second:
		return CauseSnapshot
	case s.signs[silentPeers].isNear || s.signs[isolations].isNear:
		return CauseNetwork
	case s.signs[closedPeers].isNear && s.hasLostLeader():
		return CauseRestart
	}
	return ""
}

// localCause returns what has held up the requests within a member, or "".
func (s *slot) localCause() Cause {
	isLocked := s.has((*account).waitsForCommits) || s.sum(indexWaits).count > 0
	switch {
	case isLocked && mostlyDuring(s.duringCompaction, s.signs[applies].total):
		return CauseCompaction
	case s.has((*account).lacksCPU):
		return CauseProcessor
	case s.has((*account).waitsForCommits):
		return CauseDisk
	}
	return ""
}

// raftCause returns the more likely reason why requests have only waited for raft. A disk that is slow for long also
// delays commits, while one short stall can hit only the WAL. A slow network delays no heartbeats of the leader.
func (s *slot) raftCause() Cause {
	switch {
	case s.hasLateHeartbeats():
		return CauseDisk
	case s.sum(raftWaits).count == 0 && !s.hasUnexplainedScans():
		return CauseUnknown
	case !s.hasUnexplainedScans() && s.has(func(a *account) bool { return !a.isAlone && a.rhythm.beats >= lastingBeats }):
		return CauseNetwork
	}
	return CauseDisk
}

// hasLateHeartbeats ignores heartbeats that are too little late to explain the slow requests.
func (s *slot) hasLateHeartbeats() bool {
	return s.signs[heartbeats].total > s.requests().total/heartbeatPart
}

// hasUnexplainedScans reports whether the time went to ranges of which the log does not say if they worked or waited.
func (s *slot) hasUnexplainedScans() bool {
	return s.sum(otherScans).total+s.sum(listScans).total+s.sum(listValues).total > s.sum(raftWaits).total
}

// alternativeTo returns another cause that fits the evidence of a period, or "".
func (s *slot) alternativeTo(cause Cause) Cause {
	switch {
	case cause == CauseDisk && !s.signs[syncs].isNear:
		return s.alternativeToDisk()
	case cause == CauseLargeReads && s.has((*account).isThrottled):
		return CauseProcessor
	case cause == CauseCompaction,
		cause == CauseProcessor && s.hasOnlyLateHeartbeats(),
		cause == CauseNetwork && !s.signs[silentPeers].isNear && !s.signs[isolations].isNear,
		cause == CauseLargeReads && s.signs[syncs].isNear,
		cause == CauseManyWrites && s.has((*account).waitsForCommits):
		return CauseDisk
	}
	return ""
}

func (s *slot) alternativeToDisk() Cause {
	switch {
	case s.has((*account).waitsOnlyForCommits):
		return ""
	case s.has((*account).waitsForCommits), s.hasLateHeartbeats():
		return CauseProcessor
	case s.hasUnexplainedScans():
		return CauseLargeReads
	case s.has(func(a *account) bool { return a.isAlone }):
		return CauseProcessor
	}
	return CauseNetwork
}

// wasBlockedByDefrag ignores a defragmentation that is too short to explain the delays.
func (s *slot) wasBlockedByDefrag() bool {
	delay := max(s.requests().longest, s.signs[syncs].longest, s.signs[heartbeats].longest)
	if s.hasLostLeader() {
		delay = max(delay, time.Second) // the default election timeout
	}
	return s.signs[defrags].isNear && s.signs[defrags].longest >= min(delay/2, time.Second)
}

// hasPausedSync reports whether the slow syncs are probably pauses of the whole process: that member has logged nothing
// during them, and it has also stood still outside a sync.
func (s *slot) hasPausedSync() bool {
	hasBoth := s.signs[syncs].isNear && s.signs[stalls].isNear
	isSameMember := s.signs[syncs].member == s.signs[stalls].member
	return hasBoth && isSameMember && !s.signs[awakeSyncs].isNear
}

func (s *slot) hasLostLeader() bool {
	return s.signs[elections].count > 0 || s.signs[isolations].count > 0
}

// hasRestart also recognizes the end of other members, if it has cost the leader.
func (s *slot) hasRestart() bool {
	hasOthersEnd := s.signs[downPeers].isNear && s.hasLostLeader()
	hasOwnMessage := s.signs[restarts].isNear || s.signs[stops].isNear
	return hasOwnMessage || hasOthersEnd
}

// hasLargeReads reports whether lists have done enough work of their own to explain the delays. A few small lists are
// slow only on a server that has other trouble.
func (s *slot) hasLargeReads(scale int64) bool {
	returned, counted := s.signs[lists], s.signs[listCalls]
	isEachHuge := returned.bytes > hugeListBytes*returned.count
	isMuch := isEachHuge || returned.bytes >= muchListBytes*scale || max(returned.keys, counted.keys) >= manyListKeys*scale
	return s.has(func(a *account) bool {
		// etcd says how many keys a page has counted only if it took 300 ms.
		hasManyPages := a.items[listScans].count >= manyPages*scale && a.scanning(listScans) > a.items[listScans].total/2
		enough := max(a.commits().total, a.items[slowLists].total/ownTimePart, s.requests().longest/2, s.requests().total/allTimePart)
		return (isMuch || hasManyPages) && a.listWork() > enough
	})
}

// readLoad weighs the keys and the size of reads together.
func readLoad(keys, bytes int64) int64 { return keys*bytesPerKey + bytes }

// hasManyWrites reports whether writes were large, or have queued for much longer than commits explain. Their number
// alone proves nothing: a slow disk or network delays every write.
func (s *slot) hasManyWrites(scale int64) bool {
	w := s.signs[writes]
	limit := scale * writeLoad(manyWrites, 0)
	hasQueued := s.has(func(a *account) bool {
		return a.items[backlog].total >= noticeable && a.items[backlog].mean() > queueOverCommit*a.commits().mean()
	})
	return w.bytes >= limit || (hasQueued && writeLoad(w.count, w.bytes) >= limit)
}

// hasManyLogins reports whether most of the time went to logins, which were also much slower than other requests.
func (s *slot) hasManyLogins() bool {
	m := s.signs[logins]
	return m.count >= manyLogins && m.total > s.requests().total/2 && m.total/time.Duration(m.count) > loginOverRequest*s.sum(traced).mean()
}

// manyWrites is more slow writes in ten seconds than a short block leaves behind, because each client waits for its
// answer before it writes again.
const manyWrites = 1000

// writeLoad weighs the number and the size of writes together.
func writeLoad(count, bytes int64) int64 { return count*bytesPerWrite + bytes }

// hasOnlyLateHeartbeats reports whether nothing else speaks for the CPU. Two syncs of just under a second, which etcd
// does not log, delay a heartbeat as much as a pause does.
func (s *slot) hasOnlyLateHeartbeats() bool { return !s.has((*account).lacksCPU) && !s.hasManyLogins() }

// hasStall reports whether a leader has stood still for longer than a sync can take without being reported. It
// reports that only at the end, which can be in a later slot.
func (s *slot) hasStall() bool { return s.signs[stalls].isNear }
