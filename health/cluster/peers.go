package cluster

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// HasDefaultPeerURL reports whether the member list has etcd's default peer URL for the member.
func (m Member) HasDefaultPeerURL() bool {
	return slices.Equal(m.PeerURLs, []string{etcd.DefaultPeerURL})
}

// Peer is the result of a connection from this host to a peer URL of a member.
type Peer struct {
	URL     string `json:"url"`
	Answers bool   `json:"answers"`
	// MovedTo is where the member answers its peers instead, if that is known.
	MovedTo string `json:"movedTo,omitempty"`

	Refused bool `json:"-"`
}

// ServesPeers reports whether the member answers at one of its peer URLs.
func (m Member) ServesPeers() bool {
	return slices.ContainsFunc(m.Peers, func(peer Peer) bool { return peer.Answers })
}

// MovedPeer returns a peer URL that the member serves elsewhere, if it answers at none of its own.
func (m Member) MovedPeer() (Peer, bool) {
	i := slices.IndexFunc(m.Peers, func(peer Peer) bool { return peer.MovedTo != "" })
	if i < 0 || m.ServesPeers() {
		return Peer{}, false
	}
	return m.Peers[i], true
}

// HasMovedPeer reports whether MovedPeer finds a peer URL.
func (m Member) HasMovedPeer() bool {
	_, hasMoved := m.MovedPeer()
	return hasMoved
}
