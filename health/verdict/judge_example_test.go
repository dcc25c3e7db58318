package verdict_test

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// Judge needs no cluster: it turns gathered facts into a verdict. Here, one of three members does
// not answer.
func ExampleJudge() {
	alive := func(id uint64, name string) cluster.Member {
		return cluster.Member{
			ID: id, Name: name, Listed: true, Reachable: true,
			Status: &cluster.Status{Version: "3.7.3", LeaderID: 1, SizeBytes: 1 << 30, InUseBytes: 1 << 30, QuotaBytes: 8 << 30},
			Reads:  &cluster.Reads{Count: 5, MedianSeconds: 0.002},
		}
	}
	url := "http://10.0.0.3:2379"
	silent := cluster.Member{ID: 3, Name: "m3", Listed: true, Endpoint: url, ClientURLs: []string{url}, Error: "connection refused"}

	report := verdict.Judge(cluster.Facts{Members: []cluster.Member{alive(1, "m1"), alive(2, "m2"), silent}}, cluster.Options{})
	fmt.Println(report.Verdict)
	for _, p := range report.Problems {
		fmt.Printf("%s, %s: %s\n", p.Severity, p.Group, p.Evidence)
	}
	// Output:
	// degraded
	// warning, reach: no answer at http://10.0.0.3:2379: connection refused
	// warning, quorum: the quorum needs every voter that is still alive: the next failure stops the cluster
}
