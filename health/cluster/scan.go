package cluster

import (
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
)

var errNoAnswer = errors.New("no answer")

// Scan returns what the check has seen of each node, for a host that does not ask all peer ports. own are the peer URLs
// of the member on this host, if there is one.
func (f Facts) Scan(own []string) (s peerports.Scan) {
	for _, m := range f.Listed() {
		if m.SecondCluster == nil {
			s = append(s, f.observation(m, own))
		}
	}
	if w := f.wait(); s == nil && w != nil && !w.HasMoved() && w.OtherScheme == nil && w.Foreign == nil { // those have other causes
		s = slices.Clone(w.Scan)
	}
	s = append(s, f.Rivals()...)
	for i, seen := range s {
		if seen.IsAt(own) {
			s[i].Tie = peerports.Own
		}
	}
	return s
}

// observation returns what the client port of a member has shown.
func (f Facts) observation(m Member, own []string) peerports.Observation {
	seen := peerports.Observation{Peer: m.InRoster(), Err: errNoAnswer}
	seen.Name = seen.Node(f.Roster().Members)
	if f.Local.Serves(m) && len(own) > 0 { // the member list may have etcd's default
		seen.PeerURLs = own
	}
	seen.URL = append(slices.Clip(seen.PeerURLs), m.Endpoint)[0]
	switch {
	case m.Runs():
		seen.State, seen.Roster, seen.Err, seen.IsWaiting, seen.IsChecked = peerports.Runs, f.Roster(), nil, m.Waiting, true
	case f.MayBeHidden(m) && MayLive(f, m):
	case m.Refused(), len(m.ClientURLs) == 0, m.LoopbackOnly && slices.ContainsFunc(m.Peers, func(p Peer) bool { return p.Refused }):
		seen.State = peerports.Stopped
	case m.Cause == CauseUnreachable && !m.ServesPeers():
		seen.State = peerports.Off
	case m.Hangs():
		seen.State = peerports.Hangs
	}
	if s := m.Status; s != nil {
		seen.Status = &peerports.Status{
			Member: m.ID, Version: s.Version, Revision: s.Revision, RaftIndex: s.Index, HasLeader: s.LeaderID != 0, Replaces: f.Replaces, IsNew: f.IsNew,
		}
	}
	return seen
}

// Runs reports whether the check has found a sign of life of the member, which need not serve.
func (m Member) Runs() bool { return m.Reachable || m.Waiting || m.IsLeaderless || m.Life().Seen }

// MayBeHidden reports whether a member may be silent only to this host, which has taken its URL from the member list.
func (f Facts) MayBeHidden(m Member) bool { return m.FromList && ReadsServed(f) }

// wait returns what the peer port of a member without quorum has shown, or nil.
func (f Facts) wait() *peerports.Wait {
	for _, m := range f.Members {
		if m.Awaited != nil {
			return m.Awaited
		}
	}
	return nil
}
