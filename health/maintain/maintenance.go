package maintain

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/hint"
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
}

func newMaintenance(tools Tools, endpoints []string, opts DefragOptions) *maintenance {
	out := &Outcome{Plan: []Action{}, Steps: []Step{}, Leftover: []string{}, Lock: "none"}
	return &maintenance{tools: tools, endpoints: endpoints, opts: opts, out: out, ids: map[string]string{}}
}

// gather returns the current facts, without metrics and certificates.
func (r *maintenance) gather(ctx context.Context) (health.Facts, error) {
	doors := r.tools.Doors
	doors.Handshake = nil
	facts, err := health.Gather(ctx, doors, r.endpoints, health.Options{Reads: 1})
	if err == nil && !slices.ContainsFunc(facts.Members, func(m health.Member) bool { return m.Status != nil }) {
		err = fmt.Errorf("%w: no endpoint answered", health.ErrUnknown)
		if len(facts.Members) > 0 {
			err = hint.With(fmt.Errorf("%w: %s", err, facts.Members[0].Error), "%s", facts.Members[0].Next())
		}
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
