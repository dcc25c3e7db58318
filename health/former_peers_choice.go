package health

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// clientURLs returns those of the member that has answered.
func (s sighting) clientURLs() (urls []string) {
	for _, m := range s.Members {
		if HasURL(m.PeerURLs, s.url) {
			urls = append(urls, m.ClientURLs...)
		}
	}
	return urls
}

// readStatus asks a former peer for its revision and its leader, which its peer port does not tell.
func (s *formerPeer) readStatus(ctx context.Context, doors Doors) {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	urls := s.clientURLs()
	at := slices.IndexFunc(urls, func(u string) bool { return isLocalURL(u) == isLocalURL(s.url) })
	if at < 0 || doors.Knock(ctx, urls[at]) != nil { // a client would keep trying
		return
	}
	client, err := doors.Dial(ctx, urls[at])
	if err != nil {
		return
	}
	defer client.Close()
	if resp, err := client.Status(ctx, urls[at]); err == nil && resp.Header.GetClusterId() == s.Cluster {
		s.status = statusOf(resp)
	}
}

// formerPeersHaveQuorum reports whether another cluster on the former peers has a leader. If none of them has returned
// its status, it is enough that a majority of that cluster's voters runs.
func (f Facts) formerPeersHaveQuorum() bool {
	others := slices.DeleteFunc(slices.Clone(f.former), func(s formerPeer) bool { return s.relation == reusedAddress })
	if slices.ContainsFunc(others, func(s formerPeer) bool { return s.status != nil }) {
		return slices.ContainsFunc(others, func(s formerPeer) bool { return s.status != nil && s.status.LeaderID != 0 })
	}
	return slices.ContainsFunc(others, func(s formerPeer) bool {
		var voting Voting
		for _, m := range s.Members {
			if m.Learner {
				continue
			}
			voting.Voters++
			if answersFor(others, s.Cluster, m) {
				voting.Alive++
			}
		}
		return voting.Serves()
	})
}

func answersFor(peers []formerPeer, cluster uint64, m etcd.RosterMember) bool {
	return slices.ContainsFunc(peers, func(s formerPeer) bool { return s.Cluster == cluster && HasURL(m.PeerURLs, s.url) })
}

// chooseNext returns the two ways to end up with one cluster, the more likely one first.
//
// A member that is alone beside a quorum has usually lost its data, or was restored by hand and by mistake. Stopping the
// others would then stop the cluster that works. Only a restore in the records of this node shows that it is meant to replace them.
func (j *judge) chooseNext() string {
	var through []string
	wasRestoredHere := false
	for _, s := range j.facts.former {
		if s.relation != reusedAddress {
			through = append(through, s.clientURLs()...)
			wasRestoredHere = wasRestoredHere || s.precedesRestore
		}
	}
	rejoin := "stop it, and replace its member in the other cluster; see:" + hint.Topic("recovery")
	if j.facts.local.Node.ReplacesMembers() {
		rejoin = j.rejoinNext("this node", through)
	}
	const (
		keepThis  = "stop etcd on the other nodes, and let them join this one; that loses what only they have"
		keepOther = "the other cluster has the right data, give up what only this etcd has: "
	)
	isAloneBesideQuorum := len(j.facts.Listed()) == 1 && j.facts.formerPeersHaveQuorum()
	switch {
	case wasRestoredHere:
		return "this node has restored the cluster; to finish that, " + keepThis + "\nonly if " + keepOther + rejoin
	case isAloneBesideQuorum:
		return "the others have a quorum; if " + keepOther + rejoin + "\nonly if this node has the right data, " + keepThis
	}
	return "if the cluster of this node has the right data, " + keepThis + "\nonly if " + keepOther + rejoin
}

// revisionsBeside returns the revisions of both clusters as the end of a sentence, or "" if they are unknown.
func (j *judge) revisionsBeside(s formerPeer) string {
	var own int64
	for _, m := range j.facts.Listed() {
		if m.Status != nil {
			own = max(own, m.Status.Revision)
		}
	}
	if own == 0 || s.status == nil {
		return ""
	}
	return fmt.Sprintf("; its revision is %d, and this node's is %d", s.status.Revision, own)
}
