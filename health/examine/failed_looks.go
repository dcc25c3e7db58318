package examine

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
)

// A look that fails is evidence, too. This file repeats the requests of a check that have timed out, to find out what
// sets them apart from those that work. A well cluster gets no further request.

// failedLooks are the requests that have timed out again.
type failedLooks struct {
	largeAnswers []cluster.Member // whose metrics are lost on the client port
	peerPorts    []closedPort
}

type closedPort struct {
	member  cluster.Member
	peerURL string
}

// noteScrapeTimeouts returns access that add each endpoint whose metrics have timed out to a set.
func noteScrapeTimeouts(access ask.Access, timedOut *sync.Map) ask.Access {
	scrape := access.Scrape
	if scrape == nil {
		return access
	}
	access.Scrape = func(ctx context.Context, endpoint string) (cluster.Samples, error) {
		page, err := scrape(ctx, endpoint)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			timedOut.Store(endpoint, true)
		}
		return page, err
	}
	return access
}

// lookAgain asks all members at the same time. Only the node of a member judges the peer ports, because a firewall
// around the cluster rightly hides them from other machines.
func (e *evidence) lookAgain(ctx context.Context, access ask.Access, timedOut *sync.Map, timeout time.Duration) (failed failedLooks) {
	members := slices.DeleteFunc(e.members.Listed(), func(m cluster.Member) bool { return m.Balancer })
	if own := e.known.Member; e.own != "" && e.Node.Operable() && !cluster.SharesURL(own.PeerURLs, e.Node.PeerURLs) {
		own.Peers = []cluster.Peer{{URL: e.Node.PeerURLs[0]}} // no member list has the URL at which it has to serve
		own.Status = nil                                      // an answer on loopback does not show that the node has that address
		members = append(members, own)
	}
	losesLarge, closedURLs := make([]bool, len(members)), make([]string, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if _, ok := timedOut.Load(m.Endpoint); ok && m.Status != nil {
			wg.Go(func() { losesLarge[i] = e.losesLargeAnswers(ctx, m.Endpoint, timeout) })
		}
		if e.own != "" {
			wg.Go(func() { closedURLs[i] = closedPeerURL(ctx, access, m) })
		}
	}
	wg.Wait()
	for i, m := range members {
		if losesLarge[i] {
			failed.largeAnswers = append(failed.largeAnswers, m)
		}
		if closedURLs[i] != "" {
			failed.peerPorts = append(failed.peerPorts, closedPort{m, closedURLs[i]})
		}
	}
	return failed
}

// losesLargeAnswers reports whether the metrics time out on the client port, between two small requests that succeed there.
func (e *evidence) losesLargeAnswers(ctx context.Context, endpoint string, timeout time.Duration) bool {
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	fetch := func(path string) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		page, err := metricsfile.Fetch(ctx, e.HTTP, strings.TrimSuffix(endpoint, "/")+path)
		if err != nil {
			return err
		}
		defer page.Close()
		_, err = io.Copy(io.Discard, page)
		return err
	}
	return fetch("/version") == nil && errors.Is(fetch("/metrics"), context.DeadlineExceeded) && fetch("/version") == nil
}

// closedPeerURL returns a peer URL of a member to which no connection gets through, although its machine is up, or "".
func closedPeerURL(ctx context.Context, access ask.Access, m cluster.Member) string {
	isServed := func(p cluster.Peer) bool { return p.Answers || p.MovedTo != "" }
	if len(m.Peers) == 0 || slices.ContainsFunc(m.Peers, isServed) {
		return ""
	}
	peerURL := m.Peers[0].URL
	_, clientPort, _ := net.SplitHostPort(etcd.HostPort(m.Endpoint))
	isUp := func() bool {
		return m.Status != nil || !isBlocked(ctx, access, "http://"+net.JoinHostPort(etcd.HostOf(peerURL), clientPort))
	}
	if isBlocked(ctx, access, peerURL) && isUp() {
		return peerURL
	}
	return ""
}

func isBlocked(ctx context.Context, access ask.Access, url string) bool {
	return etcd.IsBlocked(ctx, func(ctx context.Context) error { return access.Ping(ctx, url) })
}

func lostPackets(e *evidence) (all []problem.Problem) {
	for _, m := range e.looks.largeAnswers {
		steps := hint.Steps{
			{Why: "give the hosts and the switches or tunnels between them the same MTU; show that of this host", Command: "ip link"},
			{Why: "find the largest packet that arrives", Command: hint.ShellLine("tracepath", "-n", etcd.HostOf(m.Endpoint))},
		}
		all = append(all, ofMember(m, problem.LargePacketsLost, steps,
			"large packets seem to get lost, as with a wrong MTU: small requests work, but its metrics time out on the same port"))
	}
	return all
}

func closedPeerPorts(e *evidence) (all []problem.Problem) {
	for _, closed := range e.looks.peerPorts {
		found := ofMember(closed.member, problem.PeerPortClosed, hint.Steps{distro.ToOpenPeerPort(closed.peerURL)},
			"a firewall seems to block its peer URL "+closed.peerURL+": this node can connect to its client port, but not there")
		// It may be the cause of what is critical, and no repair of a member works without the port.
		if e.members.Verdict == verdict.Unhealthy || slices.ContainsFunc(e.diagnosis.Findings, isCritical) {
			found.Severity = problem.Critical
		}
		all = append(all, found)
	}
	return all
}

func isCritical(p problem.Problem) bool { return p.Severity == problem.Critical }

// ofMember returns a warning about a member.
func ofMember(m cluster.Member, code problem.Code, steps hint.Steps, evidence string) problem.Problem {
	found := problem.New(problem.Warning, code, evidence, "").WithSteps(steps...)
	found.Member = m.Label()
	return found
}
