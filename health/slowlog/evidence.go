package slowlog

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// evidenceOf describes what the slots of a period have in favor of their cause.
func evidenceOf(cause Cause, s *slot) string {
	switch cause {
	case CauseDefrag:
		return fmt.Sprintf("a defragmentation blocked %s for %s", s.signs[defrags].member, output.Duration(s.signs[defrags].longest))
	case CauseDisk:
		return diskEvidence(s)
	case CauseRestart:
		return restartEvidence(s)
	case CauseLargeReads:
		return readEvidence(s)
	case CauseCompaction:
		return compactionEvidence(s)
	case CauseManyWrites:
		m := s.signs[writes]
		return fmt.Sprintf("%s with %s", output.Count(int(m.count), "slow write"), output.Bytes(m.bytes))
	case CauseProcessor:
		return cpuEvidence(s)
	case CauseSnapshot:
		m := s.signs[snapshots]
		return fmt.Sprintf("%s transferred a snapshot for %s", m.member, output.Duration(m.longest))
	case CauseNetwork:
		if m := s.signs[isolations]; m.isNear {
			return m.member + " was running, but asked for votes again and again without finding a leader"
		}
		if !s.signs[silentPeers].isNear {
			return "requests kept waiting for raft, but hardly for commits; a slow disk of the WAL, or of a member whose log is missing, looks the same"
		}
		return "connections from " + s.signs[silentPeers].member + " to a peer timed out or were overloaded"
	case CauseUnknown:
	}
	return "no trace shows where the time went, and no warning explains it"
}

func restartEvidence(s *slot) string {
	switch {
	case s.signs[crashes].isNear:
		return "etcd restarted after it had ended without a signal to stop (" + s.signs[crashes].member + ")"
	case s.signs[stops].isNear:
		return "etcd was stopped (" + s.signs[stops].member + ")"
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

func diskEvidence(s *slot) string {
	if s.signs[syncs].isNear {
		return syncEvidence(s)
	}
	var waits []string
	for _, a := range s.accounts {
		if c := a.commits(); a.waitsForCommits() {
			waits = append(waits, fmt.Sprintf("%s, for about %s (%s)", output.Times(int(c.count)), output.Duration(c.mean().Round(time.Millisecond)), a.member))
		}
	}
	switch {
	case len(waits) > 0:
		return "small requests waited for a commit of the database " + strings.Join(waits, "; ")
	case s.hasLateHeartbeats():
		return describe(s.signs[heartbeats], "late heartbeat") + ", so the leader itself was held up"
	case s.hasUnexplainedScans():
		return "reads of ranges were slow in the database, but nothing shows that they were large enough to explain it"
	}
	return "requests waited for raft, which includes the syncs of the WAL"
}

func syncEvidence(s *slot) string {
	evidence := describe(s.signs[syncs], "slow sync")
	if s.signs[snapshots].longest >= time.Second {
		evidence += ", during the transfer of a snapshot"
	}
	if !s.signs[awakeSyncs].isNear {
		evidence += "; etcd logged nothing meanwhile, so a paused process or virtual machine would look the same"
	}
	return evidence
}

func readEvidence(s *slot) string {
	returned, counted := s.signs[lists], s.signs[listCalls]
	if counted.keys > 2*returned.keys {
		return fmt.Sprintf("%s counted %s on average: etcd scans the whole range for each page or count",
			output.Count(int(counted.count), "slow read"), output.Count(int(counted.keys/counted.count), "key"))
	}
	return fmt.Sprintf("%s returned %s and %s", output.Count(int(returned.count), "slow read"), output.Count(int(returned.keys), "key"), output.Bytes(returned.bytes))
}

func compactionEvidence(s *slot) string {
	const evidence = "requests waited for the database mainly during a compaction"
	if m := s.signs[compactions]; m.isNear {
		return fmt.Sprintf("%s, which took %s (%s)", evidence, output.Duration(m.longest), m.member)
	}
	return evidence
}

func cpuEvidence(s *slot) string {
	if a := s.find((*account).isThrottled); a != nil {
		return "slow requests ended in a rhythm of 100 ms, as under a CPU limit (" + a.member + ")"
	}
	if s.hasStall() {
		return describe(s.signs[stalls], "stall") + ", in which the leader sent no heartbeats and logged no slow sync; etcd logs none below a second"
	}
	if s.hasManyLogins() {
		return describe(s.signs[logins], "slow login") + "; etcd computes a costly hash of the password for each"
	}
	const evidence = "small requests were held up outside the steps that wait for the disk or the network"
	if a := s.find((*account).lacksCPU); a != nil {
		return evidence + " (" + a.member + ")"
	}
	return evidence
}

// isEveryDiskSlow reports whether each of several members has waited for its own disk.
func (s *slot) isEveryDiskSlow() bool {
	isFast := func(a *account) bool { return !a.waitsForCommits() && a.items[slowSyncs].count == 0 }
	return len(s.accounts) > 1 && !s.has(isFast)
}
