package health

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/problem"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// A sighting is the cluster that answers at a URL, or the error.
type sighting struct {
	etcd.Roster
	url    string
	err    error
	isLate bool // the request has timed out

	// These come from its client port, and are nil if that has not answered.
	status   *Status
	replaces []string
	// isWaiting means that the client port accepts a connection and stays silent, as before a member has joined a quorum.
	isWaiting bool
	// isOtherMember means that the client port answers with another member ID than the list has for this node.
	isOtherMember bool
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
	return askPeersWithin(ctx, doors, urls, knockTimeout)
}

// askPeersWithin gives a peer that accepts the connection until the timeout to answer. A machine that is off, or
// behind a firewall, delays the check only by knockTimeout.
func askPeersWithin(ctx context.Context, doors Doors, urls []string, timeout time.Duration) []sighting {
	all := make([]sighting, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			unconnected := time.AfterFunc(knockTimeout, cancel)
			defer unconnected.Stop()
			trace := &httptrace.ClientTrace{ConnectDone: func(_, _ string, err error) {
				if err == nil {
					unconnected.Stop()
				}
			}}
			roster, err := doors.AskPeer(httptrace.WithClientTrace(ctx, trace), u)
			all[i] = sighting{Roster: roster, url: u, err: err, isLate: err != nil && ctx.Err() != nil}
		})
	}
	wg.Wait()
	return all
}

// findSecondClusters asks who runs at the addresses of the members that do not answer as themselves.
func findSecondClusters(ctx context.Context, doors Doors, probes []*probe, cluster uint64, timeout time.Duration) {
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
		servesOther := slices.ContainsFunc(p.OtherAnswers, func(o OtherAnswer) bool { return o.ClusterIDHex != output.ID(cluster) })
		mayRun := len(p.ClientURLs) == 0 || p.servesPeers() || servesOther
		if !p.Listed || p.Reachable || !p.Asked() || !mayRun {
			return
		}
		// A member that starts goes through the earlier member lists of its cluster, so one answer is not enough.
		if !isSecond(p.whoRuns(ctx, doors, seen[0], timeout)) || sleep.For(ctx, hashPause) != nil {
			return
		}
		if again := p.whoRuns(ctx, doors, seen[0], timeout); isSecond(again) {
			p.second, p.Waiting = &again, false
		}
	})
}

// whoRuns asks at the peer URLs of the member. If they are closed to this host, it asks on the same hosts at the
// client port of another member.
func (p *probe) whoRuns(ctx context.Context, doors Doors, other Member, timeout time.Duration) sighting {
	isHere := isLocalURL("//" + WithoutScheme(other.Endpoint)) // otherwise, loopback is not the host of the member
	urls := slices.DeleteFunc(slices.Clone(p.PeerURLs), func(u string) bool { return isLocalURL(u) && !isHere })
	for _, s := range askPeersWithin(ctx, doors, urls, timeout) {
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
		s.Members = append(s.Members, etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	return s
}

// secondCluster reports another cluster at the address of a member.
func (j *judge) secondCluster(m Member) {
	j.advise(Critical, m.Label(), problem.AnotherCluster, j.endSplit(*m.second),
		"ANOTHER CLUSTER answers at %s, the address of this member: %s", m.second.url, m.second.describe(j.facts.Cluster.ID))
}

// secondClusterNext is the advice if only the client URL of a member shows another cluster, whose members are unknown.
func (j *judge) secondClusterNext(m Member) string {
	next := "save a snapshot there, and stop the etcd there; its writes since the split will be lost\n"
	if j.mayLackQuorum() {
		next += "then restore the quorum, and check again"
	} else {
		next += j.takeBackNext(m)
	}
	return next + "\nif that node was restored, check the health there instead"
}

// takeBackNext says how to bring back a member whose own cluster has been stopped.
func (j *judge) takeBackNext(m Member) string {
	if len(m.ClientURLs) == 0 {
		return "then start it with an empty data directory, --initial-cluster-state=existing, and all these members in --initial-cluster:" +
			hint.Command("etcdkit", "member", "list")
	}
	return "then replace the member" + j.replaceNext(m)
}
