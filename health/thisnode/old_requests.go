package thisnode

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// MayHaveOldRequests reports whether JudgeWAL applies to a member before an upgrade. A member that runs 3.5 is not ready
// for 3.7 anyway, and one that runs 3.7 has already read its WAL.
func MayHaveOldRequests(m cluster.Member, to string) bool {
	return to == "3.7" && m.Status != nil && strings.HasPrefix(m.Status.Version, "3.6.")
}

// JudgeWAL returns a problem if a release of etcd 3.7 would crash on the WAL of the member of this node. An error means
// that this is unknown.
func JudgeWAL(ctx context.Context, n distro.Node, memberID uint64) ([]problem.Problem, error) {
	if n.DataDir == "" {
		return nil, errors.New("its data directory is unknown")
	}
	wal, err := wal.Read(ctx, datadir.At(n.DataDir).WAL(n.WALDir))
	if err != nil {
		return nil, err
	}
	defer wal.Close()
	if wal.MemberID != memberID {
		return nil, errors.New(wal.Dir + " belongs to another member")
	}
	count, err := countOldRequests(ctx, wal)
	raftSnapshot := "make a raft snapshot, on one member at a time: set " + n.EtcdFlags.Spelling("data-dir", "snapshot-count=1") + inSettings(n) +
		", and restart the member with etcd 3.6\nwhen this check no longer reports the requests, restart it with its former settings"
	const crash = "%s would crash at each start: the WAL has %s of %s after its newest raft snapshot"
	switch {
	case count.others > 0:
		evidence := fmt.Sprintf(crash, "etcd 3.7", output.Count(count.others, "request"), "the v2 API")
		return []problem.Problem{problem.New(problem.Critical, problem.UpgradeOldRequests, evidence, raftSnapshot)}, nil
	case count.metadata > 0:
		evidence := fmt.Sprintf(crash, "etcd 3.7.0 to 3.7.3", output.Count(count.metadata, "request"), "etcd 3.5")
		steps := hint.Steps{{Why: "upgrade to 3.7.4 or newer, which skips them"}, {If: "you must install an older 3.7", Why: "first " + raftSnapshot}}
		return []problem.Problem{problem.New(problem.Info, problem.UpgradeOldRequests, evidence, "").WithSteps(steps...)}, err
	}
	return nil, err
}

// oldRequests are the numbers of requests of the v2 API.
type oldRequests struct{ metadata, others int }

// countOldRequests counts the requests of the v2 API that etcd applies again at its next start.
//
// etcd begins after the newest raft snapshot that the WAL records as committed. 3.7 decodes each later entry as a request of the
// v3 API, which fails for every v2 request with a path.
func countOldRequests(ctx context.Context, wal *wal.Log) (count oldRequests, _ error) {
	var start uint64
	for _, s := range wal.Snapshots {
		if s.Index <= wal.Commit() {
			start = s.Index
		}
	}
	for i := range wal.Entries {
		entry := &wal.Entries[i]
		if entry.Replaced || entry.Index <= start {
			continue
		}
		request, err := entry.Request()
		if err = errors.Join(err, context.Cause(ctx)); err != nil {
			return count, err
		}
		switch {
		case request.V2 == nil || request.V2.Path == "":
		case request.V2.IsMetadata():
			count.metadata++
		default:
			count.others++
		}
	}
	if len(wal.Faults) > 0 { // it may hide requests; a record that etcd is just writing can look like this, too
		return count, wal.Faults[0]
	}
	return count, nil
}
