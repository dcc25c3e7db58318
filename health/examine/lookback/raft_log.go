package lookback

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// RaftLog is the part of the raft log that a member keeps in memory. A compaction of the history does not free it.
type RaftLog struct {
	bytes  int64  // an estimate from the writes since the start of the member; 0 if unknown
	remedy string // the flags that bound it
}

// RaftLogOf estimates the raft log of a member with these settings.
//
// etcd keeps the entries since its last raft snapshot, and 5,000 before it for followers that lag. Since 3.6, it takes a
// snapshot in memory every 100 entries, whatever --snapshot-count is. Source: etcdserver/server.go.
func RaftLogOf(m cluster.Member, flags distro.Settings) RaftLog {
	if m.Metrics == nil || m.Status == nil {
		return RaftLog{}
	}
	setting := func(name string, usual float64) float64 {
		if value, err := strconv.ParseFloat(cmp.Or(flags[name], flags["experimental-"+name]), 64); err == nil {
			return value
		}
		return usual
	}
	sinceSnapshot, remedy := 100.0, "a smaller --snapshot-catchup-entries, such as 100"
	if strings.HasPrefix(m.Status.Version, "3.5.") {
		sinceSnapshot, remedy = setting("snapshot-count", 100_000), "a smaller --snapshot-count and --experimental-snapshot-catchup-entries, such as 100"
	}
	kept := sinceSnapshot + setting("snapshot-catchup-entries", 5000)
	written, puts := m.Metrics.Last.Value("etcd_debugging_mvcc_total_put_size_in_bytes"), m.Metrics.Last.Value("etcd_mvcc_put_total")
	return RaftLog{int64(written * min(1, kept/max(1, puts))), remedy}
}
