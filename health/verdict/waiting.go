package verdict

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// peersNext is the next step if members run, but do not reach each other.
const peersNext = "check the peer URLs, the peer certificates and the network between the members, and their etcd logs"

// connectionsNext is the next step for an etcd that may have joined its cluster long ago. It accepts only 150 clients
// fewer than its limit of open files. Further ones hang without a message in its log, while its peers are still served.
const connectionsNext = "if it has served clients since its start, they may have used up its open files; count their connections on its host:\n" +
	hint.Indent + "ss -Htn state established | wc -l"

const (
	servesNoClients = "runs, but serves no clients"
	waitsForPeers   = "waits for its peers since its start"
)

// waiting reports a member that serves its peers, but no clients. It blames the peers only if one of them is silent.
func (j *judge) waiting(m cluster.Member) {
	if peer, hasMoved := m.MovedPeer(); hasMoved {
		j.advise(problem.Warning, m.Label(), problem.ServesNoClients, j.toRepairPeerURL(m, peer), "%s: %s", servesNoClients, peerFailure(peer))
		return
	}
	a := m.Awaited
	if a == nil {
		j.waitingUnasked(m)
		return
	}
	evidence := servesNoClients
	if len(a.Silent) > 0 {
		evidence += ": it " + waitsForPeers + "; this host gets no answer at " + cluster.OneLine(strings.Join(a.Silent, ", "))
	}
	report := func(more, next string) {
		j.find(problem.Warning, m.Label(), problem.ServesNoClients, next, "%s", evidence+more)
	}
	switch {
	case len(a.Foreign) > 0 && !m.Listed: // with a member list, that is a problem of the other member
		next := "at a first start, all members need the same --initial-cluster and --initial-cluster-token, and empty data directories\n" +
			"otherwise, find out which cluster has the data, and replace the members of the other one; see:" + hint.Topic("recovery")
		j.find(problem.Critical, m.Label(), problem.WaitsBesideOtherCluster, next,
			"%s; ANOTHER CLUSTER answers at %s: %s", evidence, cluster.OneLine(a.Foreign[0].URL), describe(a.Foreign[0], a.Own.Cluster))
	case len(a.Own.Members) == 1:
		evidence = servesNoClients
		report(", although it is the only member; the cause is unknown", connectionsNext+"\notherwise, read its etcd log")
	case len(a.OtherScheme) > 0:
		report("; its member list has "+cluster.OneLine(strings.Join(a.OtherScheme, ", "))+", but the other scheme is served there", listedURLsNext)
	case a.HasMoved():
		report("; it listens at "+a.Own.URL+", which is not in its member list",
			"if the members have moved, give a majority their old addresses back: etcd changes a peer URL only with quorum\n"+
				"if that is impossible, restore the cluster from a data directory with the new URLs; see \"Quorum is lost\" in:"+hint.Topic("recovery"))
	case len(a.Silent) > 0:
		report("", j.silentPeersNext())
	default:
		j.waitingAmongPeers(m)
	}
}

// waitingAmongPeers reports a waiting member whose peers all answer. If the others have quorum, the cause is on its node,
// where health can read its log and its data.
func (j *judge) waitingAmongPeers(m cluster.Member) {
	const evidence = servesNoClients + ", although its peers answer this host"
	local := j.facts.Local
	isHere := local.Serves(m) || cluster.SharesURL(m.PeerURLs, local.PeerURLs)
	if isOnOtherNode := m.Listed && local.Node.Operable() && !isHere; !isOnOtherNode || j.mayLackQuorum() {
		next := peersNext
		if !isHere {
			next += "; on its node, health reads that log"
		}
		j.find(problem.Warning, m.Label(), problem.ServesNoClients, next+"\n"+connectionsNext, evidence)
		return
	}
	node := cluster.OneLine(m.InRoster().Node(j.facts.Roster().Members))
	visit := hint.Step{Where: hint.OnNodes(node), Why: "find out why etcd serves no clients", Command: "etcdkit health"}
	j.advise(problem.Warning, m.Label(), problem.ServesNoClients, hint.Steps{visit}, evidence)
}

// waitingUnasked reports a waiting member that has not told this host who its peers are.
func (j *judge) waitingUnasked(m cluster.Member) {
	isSilentPeer := func(other cluster.Member) bool { return other.Asked() && !other.Runs() }
	switch listed := j.facts.Listed(); {
	case len(listed) == 0:
		j.find(problem.Warning, m.Label(), problem.ServesNoClients, "if a majority of the members is stopped, "+startingNext+"\nif they run, "+peersNext+"\n"+connectionsNext,
			"%s: perhaps it %s, but this host cannot ask for its member list", servesNoClients, waitsForPeers)
	case slices.ContainsFunc(listed, isSilentPeer):
		j.find(problem.Warning, m.Label(), problem.ServesNoClients, j.silentPeersNext(), "%s: it %s", servesNoClients, waitsForPeers)
	default:
		j.waitingAmongPeers(m)
	}
}

// silentPeersNext returns the next step for a waiting member, of whose peers at least one is silent.
func (j *judge) silentPeersNext() string {
	if cluster.ReadsServed(j.facts) {
		return peersNext + "; a restart does not help"
	}
	return startingNext + "\nif they run, " + peersNext
}
