package cluster

import "github.com/etcdkit/etcdkit/internal/distro"

// Local describes the member on the node of the caller. Its fields are empty if they are unknown.
type Local struct {
	Endpoint string
	PeerURLs []string // those that the member is configured to advertise
	// Node has the steps that start, replace and restore members. The zero value selects those of a bare etcd.
	Node distro.Node
	// Past, if set, returns the peers and the clusters that the node has known.
	Past func() distro.Past
}

// Serves reports whether a member was asked at the local endpoint.
func (l Local) Serves(m Member) bool {
	return (l.Endpoint != "" && HasURL([]string{l.Endpoint}, m.Endpoint)) || l.Node.IsLocal(m.Endpoint)
}
