package cluster

import (
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Serves reports whether a client can read at the endpoint: it is that of a voter that is alive, or of a load balancer.
func (m Member) Serves() bool {
	return (m.Reachable && !m.Learner && m.Life().Alive) || (m.Balancer && m.Reads.Served())
}

// Life is whether a member currently takes part in its cluster, with the evidence.
type Life struct {
	Alive    bool
	Seen     bool // the member itself answered, or one that is connected to it
	Evidence string
}

// Life returns whether the member is alive. All guards, plans and verdicts use it.
//
// A voter is alive if it serves a linearizable read and has a leader. A member that is cut off
// from the others can still answer, but it cannot serve such a read. A learner never serves
// linearizable reads: it is alive if it follows a leader and has applied everything that the
// cluster had committed before the check. A member that advertises only loopback is alive if it
// answers at its peer URL and is connected to a voter that is alive; it has no Status.
func (m Member) Life() Life {
	switch {
	case m.Link != nil:
		return m.Link.life()
	case !m.Reachable && m.Error == "":
		return Life{Evidence: "it was not asked"}
	case !m.Reachable:
		return Life{Evidence: m.Error}
	case m.Balancer:
		return Life{Evidence: "it is a load balancer, not a member"}
	case m.Status == nil && !m.Identified:
		return Life{Evidence: "the answer does not identify the member, and the status was refused: " + m.Error}
	case m.Status == nil && m.Learner:
		return Life{Seen: true, Evidence: "it refused to return its status: " + m.Error}
	case m.Status == nil:
		return m.Reads.life("confirmed by its leader")
	case m.Status.LeaderID == 0:
		return Life{Seen: true, Evidence: "it answers but has no leader"}
	case m.Learner:
		return m.Replication.life()
	case m.Status.Learner:
		return Life{Seen: true, Evidence: "it answers but reports that it is a learner"}
	}
	return m.Reads.life("follows leader " + output.ID(m.Status.LeaderID))
}

func (r *Reads) life(leader string) Life {
	switch {
	case r == nil:
		return Life{Seen: true, Evidence: "no linearizable read was attempted"}
	case r.ByOther:
		return Life{Evidence: "another member answered at its endpoint: " + r.Error}
	case r.Error != "" || r.Count == 0:
		return Life{Seen: true, Evidence: "it answers but serves no linearizable read: " + r.Error}
	}
	return Life{Alive: true, Seen: true, Evidence: fmt.Sprintf("served %s, %s", output.Count(r.Count, "linearizable read"), leader)}
}

// ReadsServed reports whether any linearizable read succeeded. The cluster then has quorum, even
// if this host cannot see enough voters.
func ReadsServed(facts Facts) bool {
	return slices.ContainsFunc(facts.Members, func(m Member) bool { return m.Reads.Served() })
}

// MayLive reports whether the member may be alive. A member without an answer counts as dead
// only if another member answers at its own URL. Otherwise a load balancer or a tunnel may hide
// all members from this host.
func MayLive(facts Facts, m Member) bool {
	if life := m.Life(); life.Alive || life.Seen || (m.Link != nil && !m.Link.Connected) || len(m.ClientURLs) == 0 {
		return life.Alive
	}
	if (m.Reads != nil && m.Reads.ByOther) || m.LoopbackOnly || facts.HasBalancer() {
		return true
	}
	return !slices.ContainsFunc(facts.Members, func(o Member) bool {
		return o.Listed && o.Reachable && o.ID != m.ID && o.Advertises(o.Endpoint) && !m.Advertises(o.Endpoint)
	})
}

// Replication is the progress of a learner.
type Replication struct {
	Committed uint64 `json:"committedIndex"` // committed in the cluster before the check; 0 if unknown
	Applied   uint64 `json:"appliedIndex"`
	Error     string `json:"error,omitempty"`
}

func (r *Replication) life() Life {
	switch {
	case r == nil:
		return Life{Seen: true, Evidence: "its replication could not be checked"}
	case r.Error != "":
		return Life{Seen: true, Evidence: "its replication could not be checked: " + r.Error}
	case r.Applied < r.Committed:
		return Life{Seen: true, Evidence: fmt.Sprintf("%s behind: it has applied entry %d, but entry %d was committed before the check", output.Count(int(r.Committed-r.Applied), "entry"), r.Applied, r.Committed)}
	}
	return Life{Alive: true, Seen: true, Evidence: fmt.Sprintf("has applied entry %d, which was committed before the check", r.Committed)}
}
