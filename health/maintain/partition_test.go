//go:build full

package maintain_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// A member behind a partition still answers its clients. It must not count as healthy, and no other
// member may be defragmented meanwhile.
func TestAPartitionedMemberStopsTheDefragmentation(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	leads := healthtest.Leader(t, servers)
	alone := servers.Members[(leads+1)%3]
	tools := toolsFor(t, servers)
	cut := false
	tools.Done = func(s maintain.Step) {
		if !cut && s.Action == "defrag" {
			cut = true
			if s.Member == alone.Name() {
				alone = servers.Members[(leads+2)%3]
			}
			alone.SetCutOff(true)
		}
	}
	// The pause gives the member time to notice that it has no quorum.
	out, err := maintain.Defrag(t.Context(), tools, servers.Endpoints(), maintain.DefragOptions{All: true, Pause: 3 * time.Second, GateTimeout: 2 * time.Second})
	if err == nil || len(out.Steps) != 1 || len(out.Leftover) != 2 {
		t.Errorf("%v, steps %s, left %v; want that the run stops after the first member", err, done(out), out.Leftover)
	}
	healthtest.Poll(t, "unhealthy for the partitioned member", func() (bool, any) {
		got, err := health.Check(t.Context(), healthtest.Access(), servers.Endpoints(), cluster.Options{Timeout: 2 * time.Second, Reads: 1, Limits: healthtest.Lenient()})
		return errors.Is(err, verdict.ErrUnhealthy), got.Problems
	})
	writesThrough := healthtest.Connect(t, servers.Members[leads].Endpoint())
	healthtest.Put(t, writesThrough, "written", "meanwhile")
	alone.SetCutOff(false)
	healthtest.Poll(t, "a run that succeeds", func() (bool, any) {
		out, err := maintain.Defrag(t.Context(), toolsFor(t, servers), servers.Endpoints(), maintain.DefragOptions{All: true})
		return err == nil, out
	})
}
