package maintain

import (
	"context"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// maintenance is what all changes of a cluster share: the connections, the lock, the plan and the
// steps so far.
type maintenance struct {
	tools     Tools
	endpoints []string
	opts      DefragOptions
	out       *Outcome
	lock      Lock
	dry       bool              // check and refuse like a real run, without changes and without waiting
	ids       map[string]string // IDs of the members, by label

	hasRefreshed bool  // refreshSizes has run
	staleCause   error // why that may have had no effect
}

func newMaintenance(tools Tools, endpoints []string, opts DefragOptions) *maintenance {
	out := &Outcome{Plan: []Action{}, Steps: []Step{}, Leftover: []string{}, Lock: "none"}
	opts.guard = tools.GuardDefrag
	return &maintenance{tools: tools, endpoints: endpoints, opts: opts, out: out, ids: map[string]string{}}
}

// gather returns the current facts, without metrics and certificates. It fails if they lack the member list.
func (r *maintenance) gather(ctx context.Context) (cluster.Facts, error) {
	access := r.tools.Doors
	access.Handshake = nil
	facts, err := ask.Gather(ctx, access, r.endpoints, cluster.Options{Reads: 1, Timeout: etcd.GivenTimeout(ctx, 0)})
	if err == nil {
		err = MembersKnown(facts)
	}
	r.addEndpoints(facts)
	return facts, err
}

// showPlan reports the plan. After an error, an empty plan does not mean that there is nothing to do.
func (r *maintenance) showPlan(err error) {
	if r.tools.Planned != nil && (err == nil || len(r.out.Plan) > 0) {
		r.tools.Planned(r.out.Plan)
	}
}
