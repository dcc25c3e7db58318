package health

import (
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard})
	for name, r := range map[string]output.Result{
		"health":                  healthView(healthyCluster(), ""),
		"health-problem":          healthView(degradedCluster(), ""),
		"check-consistency-table": {Table: consistencyView(sampleHashes(), true).Table, Optional: consistencyView(sampleHashes(), true).Optional},
		"defrag-all":              newOutcomeReport(a).result(sampleOutcome(), nil),
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

// healthyCluster has three members, which are not in the order of their names.
func healthyCluster() verdict.Report {
	r := verdict.Report{Verdict: verdict.Healthy, Cluster: cluster.Cluster{
		ID: 0x205599e4597a96bb, IDHex: "205599e4597a96bb", Leader: "m1", Voters: 3, Answering: 3, Alive: 3, Quorum: 2, CanLose: 1,
	}}
	p99, total := 0.0155, 0.0098
	timing := &cluster.Timing{SampleP99Seconds: &p99, SampleCount: 60, TotalP99Seconds: &total, TotalCount: 4100}
	for i, name := range []string{"m3", "m1", "m2"} {
		r.Members = append(r.Members, cluster.Member{
			Name: name, Endpoint: "https://10.0.0." + name[1:] + ":2379", Listed: true, Reachable: true,
			Status:  &cluster.Status{Version: "3.7.3", LeaderID: 1, Index: 4200, Applied: 4200 - uint64(i), SizeBytes: 48 << 20, InUseBytes: 31 << 20, QuotaBytes: 2 << 30},
			Reads:   &cluster.Reads{Count: 5, MedianSeconds: 0.0012 * float64(i+1), MaxSeconds: 0.0093},
			Metrics: &cluster.Metrics{WALFsync: timing, BackendCommit: timing},
		})
	}
	return r
}

// degradedCluster has a member that does not answer.
func degradedCluster() verdict.Report {
	r := healthyCluster()
	r.Verdict, r.Cluster.Alive, r.Cluster.CanLose = verdict.Degraded, 2, 0
	r.Members[2] = cluster.Member{Name: "m2", Endpoint: "https://10.0.0.2:2379", Listed: true, Error: "connection refused"}
	r.Problems = []problem.Problem{{
		Severity: problem.Warning, Member: "m2", Group: problem.GroupReach, Evidence: "no answer at https://10.0.0.2:2379: connection refused",
		Next: "start etcd on the host of m2\nif the member cannot be recovered, replace it:\n  etcdkit member replace 5bc5fb3ac2a6a1d4 --name m2 --peer-urls https://10.0.0.2:2380",
	}}
	for _, name := range []string{"m3", "m1"} {
		r.Problems = append(r.Problems, problem.Problem{
			Severity: problem.Warning, Member: name, Group: problem.GroupReads, Evidence: "linearizable reads take 130 ms (median of 5), above the limit of 100 ms",
			Next: "find out whether a disk or the network is slow:\n  etcdkit top",
		})
	}
	r.Gaps = []problem.Gap{{Member: "m2", Group: problem.GroupMetrics, Reason: "the member does not answer"}}
	return r
}

func sampleHashes() content.Consistency {
	c := content.Consistency{Revision: 4200, Result: cluster.HashesDiffer}
	for i, name := range []string{"m1", "m2", "m3"} {
		c.Members = append(c.Members, cluster.MemberHash{
			Member: name, Endpoint: "https://etcd-" + name + ".example.com:2379", Hash: 0xcafe + uint32(i/2), Revision: 4200, CompactRevision: 4000,
		})
	}
	return c
}

func sampleOutcome() *maintain.Outcome {
	return &maintain.Outcome{
		Plan: []maintain.Action{
			{Action: "defrag", Member: "m1", MemberIDHex: "9068250378499157", Detail: "62% of 1.2 GiB is unused", ReclaimBytes: 700 << 20, PauseSeconds: 2.4, NeedBytes: 500 << 20, Disk: "enough"},
			{Action: "skip", Member: "m2", MemberIDHex: "387f154f141c891c", Detail: "4% of 480 MiB is unused"},
		},
		Steps: []maintain.Step{{Action: "defrag", Member: "m1", MemberIDHex: "9068250378499157", OK: true, Detail: "1.2 GiB to 490 MiB", TookSeconds: 2.1}},
	}
}
