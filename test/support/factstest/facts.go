// Package factstest has made-up facts about members and nodes, for the tests of the packages of health.
package factstest

import (
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Noon returns the time of the facts.
func Noon() time.Time { return time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC) }

// Sound returns the facts of a healthy cluster with three members.
func Sound() cluster.Facts {
	f := cluster.Facts{Time: Noon(), Cluster: cluster.Cluster{Voters: 3}}
	for i, name := range []string{"a", "b", "c"} {
		id := uint64(i + 1)
		f.Members = append(f.Members, cluster.Member{
			Name: name, ID: id, IDHex: output.ID(id), Endpoint: "http://" + name + ":2379", Listed: true, Reachable: true,
			ClientURLs: []string{"http://" + name + ":2379"},
			Status: &cluster.Status{
				Version: "3.7.3", LeaderID: 1, Term: 2, Index: 100, Applied: 100, Revision: 10,
				SizeBytes: 20 << 20, InUseBytes: 10 << 20, QuotaBytes: 2 << 30,
			},
			Reads: &cluster.Reads{Count: 5, MinSeconds: 0.001, MedianSeconds: 0.002},
		})
	}
	return f
}

// Down changes a member to one that does not answer.
func Down(m *cluster.Member) {
	*m = cluster.Member{Name: m.Name, ID: m.ID, IDHex: m.IDHex, Endpoint: m.Endpoint, Listed: true, ClientURLs: m.ClientURLs, Error: "connection refused"}
}
