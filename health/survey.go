package health

import (
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
)

var errNoAnswer = errors.New("no answer")

// Survey returns what the check has seen of each node, for a host that does not ask all peer ports. own are the peer URLs
// of the member on this host, if there is one.
func (f Facts) Survey(own []string) (s recovery.Survey) {
	for _, m := range f.Listed() {
		if m.second == nil {
			s = append(s, f.sighting(m, own))
		}
	}
	if w := f.wait(); s == nil && w != nil && !w.HasMoved() && w.OtherScheme == nil && w.Foreign == nil { // those have other causes
		s = slices.Clone(w.Survey)
	}
	s = append(s, f.rivals()...)
	for i, seen := range s {
		if seen.IsAt(own) {
			s[i].Tie = recovery.Own
		}
	}
	return s
}

// sighting returns what the client port of a member has shown.
func (f Facts) sighting(m Member, own []string) recovery.Sighting {
	seen := recovery.Sighting{Peer: m.inRoster(), Err: errNoAnswer}
	seen.Name = seen.Node(f.roster().Members)
	if f.local.serves(m) && len(own) > 0 { // the member list may have etcd's default
		seen.PeerURLs = own
	}
	seen.URL = append(slices.Clip(seen.PeerURLs), m.Endpoint)[0]
	switch {
	case m.Runs():
		seen.State, seen.Roster, seen.Err, seen.IsWaiting, seen.IsChecked = recovery.Runs, f.roster(), nil, m.Waiting, true
	case f.mayBeHidden(m) && MayLive(f, m):
	case m.refused(), len(m.ClientURLs) == 0, m.LoopbackOnly && slices.ContainsFunc(m.Peers, func(p Peer) bool { return p.refused }):
		seen.State = recovery.Stopped
	case m.cause == causeUnreachable && !m.servesPeers():
		seen.State = recovery.Off
	case m.hangs():
		seen.State = recovery.Hangs
	}
	if s := m.Status; s != nil {
		seen.Status = &recovery.Status{Member: m.ID, Version: s.Version, Revision: s.Revision, RaftIndex: s.Index, HasLeader: s.LeaderID != 0, Replaces: f.replaces}
	}
	return seen
}

// Runs reports whether the check has found a sign of life of the member, which need not serve.
func (m Member) Runs() bool { return m.Reachable || m.Waiting || m.IsLeaderless || m.Life().Seen }

// mayBeHidden reports whether a member may be silent only to this host, which has taken its URL from the member list.
func (f Facts) mayBeHidden(m Member) bool { return m.FromList && ReadsServed(f) }

// wait returns what the peer port of a member without quorum has shown, or nil.
func (f Facts) wait() *recovery.Wait {
	for _, m := range f.Members {
		if m.awaited != nil {
			return m.awaited
		}
	}
	return nil
}

// Past returns what the node of the check has known, if the check has asked its former peers.
func (f Facts) Past() distro.Past { return f.past }
