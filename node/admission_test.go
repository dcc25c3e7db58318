package node

import (
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
)

// The advice asks the peer ports, and the guard of a rejoin reads through each voter. Both must draw the same conclusion.
func TestTheAdviceOffersARejoinExactlyIfItsGuardAcceptsIt(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.5.21", "3.6.11", "3.7.0"} {
		for size := 2; size <= 7; size++ {
			for running := 1; running < size; running++ {
				scan, facts := beforeRejoin(size, running, version)
				j := &joining{Machine: firstNode(false), job: &Job{OldMemberID: cp(1).ID}}
				refusal := j.guardReplacement(facts)
				if admits := scan.Sides()[0].Admits(scan[:1]); admits != (refusal == nil) {
					t.Errorf("%d of %d members run etcd %s: the advice offers a rejoin: %t; the guard returns %v", running, size, version, admits, refusal)
				}
			}
		}
	}
}

// beforeRejoin returns both views of a cluster whose last members run. cp1 wants to join.
func beforeRejoin(size, running int, version string) (scan peerports.Scan, facts cluster.Facts) {
	var all []Peer
	for n := 1; n <= size; n++ {
		all = append(all, cp(n))
	}
	hasLeader := running > size/2
	for i, peer := range all {
		seen := peerports.Observation{Peer: peer, State: peerports.Stopped, Err: syscall.ECONNREFUSED}
		member := cluster.Member{ID: peer.ID, Name: peer.Name, Listed: true, PeerURLs: peer.PeerURLs, Error: "connection refused"}
		if i >= size-running {
			seen.State, seen.Err, seen.Cluster, seen.Members = peerports.Runs, nil, oldCluster, all
			seen.Status = &peerports.Status{Member: peer.ID, Version: version, HasLeader: hasLeader}
			member.Reachable, member.Error, member.Status = true, "", &cluster.Status{Version: version}
			if hasLeader {
				member.Status.LeaderID, member.Reads = uint64(size), &cluster.Reads{Count: 1}
			}
		}
		scan, facts.Members = append(scan, seen), append(facts.Members, member)
	}
	facts.Cluster.ID, facts.Cluster.Voters = oldCluster, size
	return scan, facts
}
