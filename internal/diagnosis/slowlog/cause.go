package slowlog

import (
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Cause is the likely reason for a slow period.
type Cause string

// The causes, in the order in which they are tried.
const (
	CauseDefrag     Cause = "defragmentation"
	CauseDisk       Cause = "disk"
	CauseLargeReads Cause = "large-reads"
	CauseRestart    Cause = "restart"
	CauseManyWrites Cause = "many-writes"
	CauseProcessor  Cause = "processor"
	CauseSnapshot   Cause = "snapshot"
	CauseNetwork    Cause = "network"
	CauseUnknown    Cause = "unknown"
)

// isBad reports whether the clients or the other members have noticed a delay.
func (s *slot) isBad() bool {
	isBlocked := s.signs[syncs].count > 0 || s.hasLostLeader()
	isDelayed := s.requests().total >= time.Second || s.signs[heartbeats].total >= time.Second
	return isBlocked || isDelayed
}

// causeOf applies the rules of the package comment to a bad slot of this length.
func causeOf(s *slot, length time.Duration) Cause {
	scale := int64(length / shortestSlot) // the limits for amounts are those for the shortest slot
	switch {
	case s.wasBlockedByDefrag():
		return CauseDefrag
	case s.signs[syncs].isNear && !s.hasPausedSync():
		return CauseDisk
	case s.hasLargeReads(scale):
		return CauseLargeReads
	case s.hasRestart():
		return CauseRestart
	case writeLoad(s.signs[writes].count, s.signs[writes].bytes) >= scale*writeLoad(manyWrites, 0):
		return CauseManyWrites
	case s.hasStall() || s.signs[slowSteps].count >= 3*scale:
		return CauseProcessor
	case s.signs[snapshots].longest >= time.Second:
		return CauseSnapshot
	case s.signs[silentPeers].isNear || s.signs[isolations].isNear:
		return CauseNetwork
	case s.signs[closedPeers].isNear && s.hasLostLeader():
		return CauseRestart
	}
	return CauseUnknown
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

// hasLargeReads reports whether large reads have done enough work of their own to explain the delays.
func (s *slot) hasLargeReads(scale int64) bool {
	reads := s.signs[largeReads]
	isMuch := reads.bytes >= 10*largeBytes*scale || reads.keys >= 10*largeKeys*scale
	work := reads.total - s.signs[waitingReads].total
	return isMuch && work >= max(s.requests().longest, reads.total/2)/2
}

// manyWrites is more slow writes in ten seconds than a short block leaves behind, because each client waits for its
// answer before it writes again.
const manyWrites = 1000

// writeLoad weighs the number and the size of writes together: 20 KiB cost as much as one more write.
func writeLoad(count, bytes int64) int64 { return count*20<<10 + bytes }

// hasStall reports whether a leader has stood still for longer than a sync can take without being reported.
func (s *slot) hasStall() bool { return s.signs[stalls].count > 0 || s.hasPausedSync() }

// evidenceOf describes what the slots of a period have in favor of their cause.
func evidenceOf(cause Cause, s *slot) string {
	switch cause {
	case CauseDefrag:
		return fmt.Sprintf("a defragmentation blocked %s for %s", s.signs[defrags].member, output.Duration(s.signs[defrags].longest))
	case CauseDisk:
		evidence := describe(s.signs[syncs], "slow sync")
		if s.signs[snapshots].longest >= time.Second {
			evidence += ", during the transfer of a snapshot"
		}
		if !s.signs[awakeSyncs].isNear {
			evidence += "; etcd logged nothing meanwhile, so a paused process or virtual machine would look the same"
		}
		return evidence
	case CauseRestart:
		return restartEvidence(s)
	case CauseLargeReads:
		m := s.signs[largeReads]
		return fmt.Sprintf("%s returned %s and %s", output.Count(int(m.count), "slow read"), output.Count(int(m.keys), "key"), output.Bytes(m.bytes))
	case CauseManyWrites:
		m := s.signs[writes]
		return fmt.Sprintf("%s with %s, and no sign of a slow disk", output.Count(int(m.count), "slow write"), output.Bytes(m.bytes))
	case CauseProcessor:
		if s.hasStall() {
			return describe(s.signs[stalls], "stall") + ", in which the leader sent no heartbeats and waited for no slow sync"
		}
		return describe(s.signs[slowSteps], "slow step") + ", in work that needs only the processor"
	case CauseSnapshot:
		m := s.signs[snapshots]
		return fmt.Sprintf("%s transferred a snapshot for %s", m.member, output.Duration(m.longest))
	case CauseNetwork:
		if m := s.signs[isolations]; m.isNear {
			return m.member + " was running, but asked for votes again and again without finding a leader"
		}
		return "connections from " + s.signs[silentPeers].member + " to a peer timed out or were overloaded"
	case CauseUnknown:
	}
	return "no sync of more than 1 s, and no large reads, maintenance or timeouts that explain it"
}

func restartEvidence(s *slot) string {
	switch {
	case s.signs[crashes].isNear:
		return "etcd restarted after it had ended without a signal to stop (" + s.signs[crashes].member + ")"
	case s.signs[stops].isNear:
		return "etcd received a signal to stop (" + s.signs[stops].member + ")"
	case s.signs[restarts].isNear:
		return "etcd restarted (" + s.signs[restarts].member + ")"
	case s.signs[downPeers].isNear:
		return "a peer of " + s.signs[downPeers].member + " refused connections"
	}
	return "the connections to a peer broke off without a timeout, as when its process ends (" + s.signs[closedPeers].member + ")"
}

func describe(m measure, noun string) string {
	return fmt.Sprintf("%s, up to %s (%s)", output.Count(int(max(1, m.count)), noun), output.Duration(m.longest), m.member)
}
