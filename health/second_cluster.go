package health

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// A sighting is the cluster that answers at a URL, or the error.
type sighting struct {
	etcd.Roster
	url string
	err error
}

// lists reports whether the cluster has a member with one of the peer URLs.
func (s sighting) lists(peerURLs []string) bool {
	return slices.ContainsFunc(s.Members, func(m etcd.RosterMember) bool { return SharesURL(m.PeerURLs, peerURLs) })
}

// describe names the cluster for somebody who knows the one with the given ID.
func (s sighting) describe(known uint64) string {
	var names []string
	for _, m := range s.Members {
		names = append(names, oneLine(cmp.Or(m.Name, output.ID(m.ID))))
	}
	slices.Sort(names)
	id := "the ID " + output.ID(s.Cluster)
	if s.Cluster == known {
		id = "the same ID"
	}
	return "it has " + id + ", and consists of " + strings.Join(names, ", ")
}

// asksPeers reports whether a check uses the peer URLs.
func (d Doors) asksPeers() bool { return d.AskPeer != nil && d.Handshake != nil && d.Knock != nil }

// askPeers asks at all peer URLs at the same time.
func askPeers(ctx context.Context, doors Doors, urls []string) []sighting {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	all := make([]sighting, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			roster, err := doors.AskPeer(ctx, u)
			all[i] = sighting{roster, u, err}
		})
	}
	wg.Wait()
	return all
}

// findSecondClusters asks who runs at the addresses of the members that do not answer as themselves.
func findSecondClusters(ctx context.Context, doors Doors, probes []*probe, cluster uint64) {
	seen := slices.DeleteFunc(membersOf(probes), func(m Member) bool { return !m.Listed || !m.Reachable })
	if !doors.asksPeers() || len(seen) == 0 {
		return
	}
	// The first member of a cluster gets the same cluster ID again if it starts without its data.
	isSecond := func(s sighting) bool {
		knowsUs := slices.ContainsFunc(s.Members, func(r etcd.RosterMember) bool {
			return slices.ContainsFunc(seen, func(m Member) bool { return m.ID == r.ID })
		})
		return len(s.Members) > 0 && (s.Cluster != cluster || !knowsUs)
	}
	each(probes, func(p *probe) {
		mayRun := len(p.ClientURLs) == 0 || p.servesPeers()
		isKnown := slices.ContainsFunc(p.OtherAnswers, func(o OtherAnswer) bool { return o.ClusterIDHex != output.ID(cluster) })
		if !p.Listed || p.Reachable || !p.Asked() || !mayRun || isKnown {
			return
		}
		// A member that starts goes through the earlier member lists of its cluster, so one answer is not enough.
		if !isSecond(p.whoRuns(ctx, doors, seen[0])) || sleep.For(ctx, hashPause) != nil {
			return
		}
		if again := p.whoRuns(ctx, doors, seen[0]); isSecond(again) {
			p.second, p.Waiting = &again, false
		}
	})
}

// whoRuns asks at the peer URLs of the member. If they are closed to this host, it asks on the same hosts at the
// client port of another member.
func (p *probe) whoRuns(ctx context.Context, doors Doors, other Member) sighting {
	isHere := isLocalURL("//" + WithoutScheme(other.Endpoint)) // otherwise, loopback is not the host of the member
	urls := slices.DeleteFunc(slices.Clone(p.PeerURLs), func(u string) bool { return isLocalURL(u) && !isHere })
	for _, s := range askPeers(ctx, doors, urls) {
		if s.err == nil {
			return s
		}
		nothingRuns := isLocalURL(s.url) && errors.Is(s.err, syscall.ECONNREFUSED)
		if nothingRuns || len(p.ClientURLs) > 0 || len(other.ClientURLs) == 0 {
			continue
		}
		peer, peerErr := url.Parse(s.url)
		client, clientErr := url.Parse(other.ClientURLs[0])
		if peerErr != nil || clientErr != nil {
			continue
		}
		client.Host = net.JoinHostPort(peer.Hostname(), client.Port())
		if found := askAsClient(ctx, doors, client.String()); found.lists(p.PeerURLs) {
			return found
		}
	}
	return sighting{}
}

// askAsClient returns the cluster at a client URL.
func askAsClient(ctx context.Context, doors Doors, endpoint string) sighting {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	if err := doors.Knock(ctx, endpoint); err != nil { // a client would keep trying
		return sighting{err: err}
	}
	client, err := doors.Dial(ctx, endpoint)
	if err != nil {
		return sighting{err: err}
	}
	defer client.Close()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return sighting{err: err}
	}
	s := sighting{url: endpoint, Roster: etcd.Roster{Cluster: list.Header.GetClusterId()}}
	for _, m := range list.Members {
		s.Members = append(s.Members, etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs})
	}
	return s
}

// secondCluster reports another cluster at the address of a member.
func (j *judge) secondCluster(m Member) {
	j.find(Critical, m.Label(), KindMembers, j.secondClusterNext(m),
		"ANOTHER CLUSTER answers at %s, the address of this member: %s", m.second.url, m.second.describe(j.facts.Cluster.ID))
}

func (j *judge) secondClusterNext(m Member) string {
	next := "stop the etcd there, because what its clients write does not reach this cluster, and keep a copy of its data\n"
	switch node := j.facts.local.Node; {
	case j.mayLackQuorum():
		next += "then restore the quorum, and check again"
	case node.ReplacesMembers():
		voter, _ := j.facts.Speaker(0)
		next += "only if this cluster has the right data: " + j.rejoinNext("that node", voter.ClientURLs)
	case len(m.ClientURLs) == 0:
		next += "then start it with an empty data directory, --initial-cluster-state=existing, and all these members in --initial-cluster:" +
			hint.Command("etcdkit", "member", "list")
	default:
		next += "then replace the member" + j.replaceNext(m)
	}
	return next
}

// rejoinNext returns the distribution's steps for a node that runs a cluster of its own. Its data names no other
// member, so it needs one of their client URLs. Its API server has written other keys, so it needs --force: never
// print the steps without the condition that the other side has the right data.
func (j *judge) rejoinNext(where string, clientURLs []string) string {
	through := "URL"
	if at := slices.IndexFunc(clientURLs, func(u string) bool { return !isLocalURL(u) }); at >= 0 {
		through = oneLine(clientURLs[at])
	}
	steps := j.facts.local.Node.ToReplace(where).String()
	return strings.Replace(steps, distro.RejoinCommand, distro.RejoinCommand+" "+hint.ShellLine("--force", "--endpoints", through), 1)
}
