// Package distro describes where each distribution keeps etcd on a node, and how it is operated
// there. Discover finds the description that fits this node, and completes it with the flags of
// the node's etcd and API server.
//
// Each description cites the sources of its facts.
package distro

import (
	"net"
	"net/url"
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Node is the etcd that was found on this node. In the zero value, everything is unknown.
// All paths are absolute.
type Node struct {
	Name      string // kubeadm, k3s, ...
	Endpoints []string
	TLS       etcd.TLS

	// LocalURL is the client URL of the member on this node; "" if etcd runs on other nodes.
	LocalURL string
	// PeerURLs are those that this member is configured to advertise.
	PeerURLs []string
	// MetricsURLs are where this member serves metrics, apart from its client URL.
	MetricsURLs []string
	// DataDir is the data directory of this member; "" if unknown.
	DataDir string
	// Others are the endpoints of further etcd clusters that the node uses, such as one for events.
	Others []string

	// MemberName, InitialCluster and ForcesNewCluster are the flags of this member.
	MemberName, InitialCluster string
	ForcesNewCluster           bool
	// WALDir is "" if the WAL is inside DataDir.
	WALDir string
	// PeerTLS is how this member connects to the others.
	PeerTLS etcd.TLS

	// Etcd and APIServer say what starts these programs, unless the distribution does.
	Etcd, APIServer Service
	// Obstacle can say why the node is not Operable.
	Obstacle Obstacle
	// NoVolume is set if the static pod of etcd keeps its data inside its container.
	NoVolume NoVolume
	// EtcdFlags and APIFlags are the settings of these programs; nil if unknown.
	EtcdFlags, APIFlags Settings
	// SettingsFiles are where the settings of etcd can be changed.
	SettingsFiles []string
	// Journal is the unit whose journal has the messages of etcd, or "".
	Journal string
	// Host is the service of k3s or RKE2, which runs etcd and the API server.
	Host Service
	// KubeletLog has the messages of the kubelet that runs etcd for a distribution, or is "".
	KubeletLog string
	// APIAddress is the host and port of this node's API server, or the usual ones.
	APIAddress string

	// KeyPrefixes are where the node's API servers keep their objects, as "/registry"; empty if unknown.
	KeyPrefixes []string
	// EncryptionConfig is the encryption configuration file of kube-apiserver; "" if unknown.
	EncryptionConfig string
	// Files are the existing files and folders that a restore needs beside the snapshot.
	Files []string

	Advice Advice

	// FoundOn is the machine of the node, if it is the one on which this process runs.
	FoundOn machine.Root

	// Aliases are the other URLs by which a connection knows LocalURL; see Recognize.
	Aliases []string
}

// On returns the node of a machine, with the paths at which this process can open its data and its certificates.
func (n Node) On(root machine.Root) Node {
	n.FoundOn = root
	for _, name := range []*string{&n.DataDir, &n.WALDir, &n.TLS.CACert, &n.TLS.Cert, &n.TLS.Key, &n.PeerTLS.CACert, &n.PeerTLS.Cert, &n.PeerTLS.Key} {
		*name = root.Path(*name)
	}
	return n
}

// Advice is how a distribution is operated. An empty field means that the usual way of etcd or
// Kubernetes applies, or that the distribution has no command for it.
type Advice struct {
	// Stop and Start are shell commands for the etcd of one node.
	Stop, Start string
	// Renew renews the certificates of etcd.
	Renew hint.Steps
	// RenewStopped is Renew without the restart of the members, if the distribution can leave that out.
	RenewStopped hint.Steps
	// Replace replaces a member, or precedes Join. With OwnsMembers, a member that somebody else adds cannot be started.
	Replace     hint.Steps
	OwnsMembers bool
	// Join adds a new control-plane node, if Kubernetes knows each member's machine by the name of the member.
	Join hint.Steps
	// Restore restores the plain snapshot file SNAPSHOT in FOLDER, if the distribution writes the data directory itself.
	Restore hint.Steps
	// Encrypt turns on the encryption of Secrets, if the distribution owns the configuration.
	Encrypt hint.Steps
	// Rewrite stores all Secrets with the current key.
	Rewrite hint.Steps
}

// usualMetrics is where kubeadm, k3s and RKE2 serve the metrics of a member on port 2379.
const usualMetrics = "http://127.0.0.1:2381"

// MetricsOf returns where the member at a client URL may serve its metrics, if not at this URL.
// The members of a cluster use the same ports, each on its own host.
func (n Node) MetricsOf(clientURL string) []string {
	if n.IsLocal(clientURL) {
		return n.MetricsURLs
	}
	host, port, err := net.SplitHostPort(etcd.HostPort(clientURL))
	pages, clientPort := n.MetricsURLs, portOf(n.LocalURL)
	if n.Name == "" {
		pages, clientPort = []string{usualMetrics}, portOf(localEndpoint)
	}
	if err != nil || port != clientPort {
		return nil
	}
	var moved []string
	for _, page := range pages {
		page = withHost(page, host)
		if !slices.Contains(moved, page) {
			moved = append(moved, page)
		}
	}
	return moved
}

// parseURL returns the parts of a URL, which are empty if it is invalid.
func parseURL(text string) *url.URL {
	if u, err := url.Parse(text); err == nil {
		return u
	}
	return &url.URL{}
}

func portOf(text string) string { return parseURL(text).Port() }

func withHost(text, host string) string {
	u := parseURL(text)
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String()
}
