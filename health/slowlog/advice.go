package slowlog

import (
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// behindAPIServer says how to find the program for which an API server has read. The API server reports each
// request that takes more than half a second, with these fields.
const behindAPIServer = `; the client is probably an API server, so find the real client in the API server's audit log, ` +
	`or search its log for "Trace" and read "user-agent" and "client"`

// nextStep returns the advice for a period, in the form of package hint.
func nextStep(p Period) string {
	showLatency := hint.Command("etcdkit", "health", "-o", "wide", "--sample", "30s")
	if p.Alternative != "" {
		return signOf(p.Cause) + "; " + signOf(p.Alternative) + "; to distinguish them, run this on a slow member's node while etcd is slow:" + showLatency
	}
	switch p.Cause {
	case CauseDefrag:
		return "defragment at a quiet time, one member after the other and the leader last:" + hint.Command("etcdkit", "defrag-all", "--dry-run")
	case CauseDisk:
		return "find out what else uses that member's disk, and test the disk on that node:" + hint.Command("etcdkit", "disk", "check", "--gentle")
	case CauseRestart:
		return "if the restart was not planned, run this on that member's node:" + hint.Command("etcdkit", "health")
	case CauseLargeReads:
		advice := "make the client list less often, read a smaller range, or use a watch instead"
		if kube.IsBelowUsualPrefix(p.Range) {
			advice += behindAPIServer
		}
		return advice
	case CauseManyWrites:
		if kube.IsBelowUsualPrefix(p.Range) {
			return "the client is probably an API server; find the program behind it:" + hint.Command("etcdkit", "kube", "writers")
		}
		return "make the client write less, or use a faster disk; watch the writes with:" + hint.Command("etcdkit", "top")
	case CauseProcessor:
		return "look for a CPU limit, a busy or swapping host, or a paused virtual machine; on that member's node, begin with:" +
			hint.Command("etcdkit", "health")
	case CauseSnapshot:
		return "take backups at a quiet time, and from a follower; if a member has received the snapshot, find out why it fell behind"
	case CauseNetwork:
		return "check the network between the members, and pass the messages of all members, because a frozen peer looks the same; see the round trips with:" + showLatency
	case CauseCompaction, CauseUnknown: // a compaction always has an alternative
	}
	return "pass the messages of all members, with those of the level info; or measure the disk and the network while etcd is slow:" + showLatency
}

// signOf says how one of two possible causes shows in the result of health.
func signOf(cause Cause) string {
	switch cause {
	case CauseDisk:
		return "slow syncs mean the disk"
	case CauseNetwork:
		return "long round trips mean the network"
	case CauseProcessor:
		return "throttling or a busy host means the CPU"
	case CauseCompaction:
		return "if syncs are fast, compact more often or in smaller batches"
	case CauseManyWrites:
		return "if syncs are fast, make the client write less"
	default:
		return "if the node is well, make the client list less often"
	}
}
