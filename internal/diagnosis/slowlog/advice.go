package slowlog

import "github.com/etcdkit/etcdkit/internal/hint"

// behindAPIServer says how to find the program for which an API server has read. The API server reports each
// request that takes more than half a second, with these fields.
const behindAPIServer = `; the client is probably an API server, so find the real client in the API server's audit log, ` +
	`or search its log for "Trace" and read "user-agent" and "client"`

// nextStep returns the advice for a period, in the form of package hint.
func nextStep(p Period) string {
	showLatency := hint.Command("etcdkit", "health", "-o", "wide")
	switch p.Cause {
	case CauseDefrag:
		return "defragment at a quiet time, one member after the other and the leader last:" + hint.Command("etcdkit", "defrag-all", "--dry-run")
	case CauseDisk:
		return "find out what else uses that member's disk, and test the disk on that node; DIR is etcd's data directory:" +
			hint.Command("etcdkit", "disk", "check", "DIR", "--gentle")
	case CauseRestart:
		return "if the restart was not planned, run this on that member's node:" + hint.Command("etcdkit", "health")
	case CauseLargeReads:
		advice := "make the client read less often, paginate its reads, or use a watch instead"
		if isKubernetes(p.Range) {
			advice += behindAPIServer
		}
		return advice
	case CauseManyWrites:
		if isKubernetes(p.Range) {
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
	case CauseUnknown:
	}
	return "pass the messages of all members, if some are missing; syncs below 1 s and a slow network show only in the metrics:" + showLatency
}
