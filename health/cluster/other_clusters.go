package cluster

import (
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// SplitNext is the next step if there are two clusters.
const SplitNext = `see "There are two clusters" in:` + "\n" + hint.Indent + "etcdkit help recovery"

// IsRival reports whether a former peer runs another cluster that has to do with this node.
func IsRival(seen, own peerports.Observation) bool {
	return seen.Err == nil && len(seen.Members) > 0 && seen.IsOtherCluster(own) && (!seen.IsUnrelated || seen.IsTwinOf(own))
}

// OwnAnswer returns the member list as the answer of the first member.
func (f Facts) OwnAnswer() peerports.Observation {
	own := peerports.Observation{Roster: f.Roster()}
	if len(own.Members) > 0 {
		own.Peer = own.Members[0]
	}
	return own
}

// IsTwin reports whether a former peer has, like the only member of this cluster, first started with etcd's defaults. One
// that lists this node has been joined by it.
func (f Facts) IsTwin(seen peerports.Observation) bool {
	return seen.IsTwinOf(f.OwnAnswer()) && !f.HasLeftBehind(seen)
}

// HasLeftBehind reports whether this node is alone, but another cluster lists it.
func (f Facts) HasLeftBehind(seen peerports.Observation) bool {
	return len(f.Listed()) == 1 && len(seen.Members) > 1 && seen.Lists(f.Local.PeerURLs)
}

// Rivals returns the answers of other clusters that have to do with this one.
func (f Facts) Rivals() (all peerports.Scan) {
	for _, seen := range f.FormerPeers {
		if IsRival(seen, f.OwnAnswer()) {
			all = append(all, seen)
		}
	}
	for _, m := range f.Members {
		if m.SecondCluster != nil {
			all = append(all, *m.SecondCluster)
		}
	}
	return all
}
