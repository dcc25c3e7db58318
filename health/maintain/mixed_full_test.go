//go:build full

package maintain_test

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// During a rolling upgrade, a cluster with two versions can be judged, defragmented and compared,
// and one of its members can be replaced.
func TestFiveMembersOfTwoVersions(t *testing.T) {
	versions := reference.Servers()
	for i, older := range versions[:len(versions)-1] {
		newer := versions[i+1]
		t.Run(string(older)+" and "+string(newer), func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: older, Members: 5})
			for _, m := range servers.Members[3:] {
				m.Use(newer)
			}
			servers.Start()
			endpoints := servers.Endpoints()
			tools := serverTools(t, endpoints)
			healthtest.Put(t, healthtest.Connect(t, endpoints...), "a", "1")
			healthtest.Poll(t, "a cluster that tolerates two failures", func() (bool, any) {
				report, err := health.Check(t.Context(), tools.Doors, endpoints[:1], cluster.Options{Hash: true, Limits: healthtest.Lenient()})
				return err == nil && report.Cluster.CanLose == 2 && report.Cluster.Hash.Result == cluster.HashesEqual, report.Problems
			})
			out, err := maintain.Defrag(t.Context(), tools, endpoints, maintain.DefragOptions{All: true, Compact: true})
			if err != nil || len(out.Leftover) > 0 {
				t.Errorf("defragment: %v, steps %s", err, done(out))
			}
			if got, err := content.CheckConsistency(t.Context(), tools.Doors, endpoints, content.ConsistencyOptions{}); err != nil || got.Result != cluster.HashesEqual {
				t.Errorf("consistency: %s, %v, %+v", got.Result, err, got.Gaps)
			}
			m6 := servers.Join(t)
			m6.Use(newer)
			out, err = maintain.Replace(t.Context(), tools, endpoints, maintain.ReplaceOptions{
				Old: "m1", Name: "m6", PeerURLs: []string{m6.PeerURL}, Deadline: 2 * time.Minute, Added: func(string) { m6.Launch() },
			})
			if err != nil {
				t.Fatalf("replace: %v, steps %s", err, done(out))
			}
			if got := voters(t, healthtest.Connect(t, endpoints[1:]...)); got != "m2,m3,m4,m5,m6" {
				t.Errorf("voters %s", got)
			}
		})
	}
}
