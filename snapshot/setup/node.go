package setup

import (
	"net"
	"slices"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Cluster is the etcd whose backups are set up.
type Cluster struct {
	Endpoints []string
	PeerURLs  []string // of all members
	IsFurther bool     // the machine already backs up another cluster
}

// AddNodeFiles puts the files of this node into the backups, unless those are of another cluster.
func (p *Plan) AddNodeFiles(root machine.Root, node distro.Node, c Cluster) {
	switch {
	case p.Settings.Has("node-files") || node.Name == "":
	case !c.has(node):
		if !c.IsFurther && !p.WasSetUp {
			p.remarks.Note("the backups will have no files of this node, because it is not a member of the cluster; to store them anyway, add --node-files")
		}
	case len(node.Files) == 0:
		if !p.Settings.Has("include") {
			p.remarks.Note("the backups will have no files of this node, because none are known; to store its certificates and tokens, add --include")
		}
	default:
		if _, omitted := bundle.Collect(root, node.Files); len(omitted) > 0 {
			p.remarks.Warn("the backups will lack the files of this node: %v", omitted[0])
			return
		}
		p.Settings.setDefault("node-files", "true")
	}
}

// has reports whether a node uses the cluster. Without evidence, that holds for the first cluster of the machine.
func (c Cluster) has(node distro.Node) bool {
	shared := func(urls, others []string) []string {
		return slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
			return !slices.ContainsFunc(others, func(other string) bool { return etcd.HostPort(url) == etcd.HostPort(other) })
		})
	}
	isRemote := func(url string) bool { // the members of unrelated clusters have the same loopback address
		host, _, _ := net.SplitHostPort(etcd.HostPort(url))
		return !etcd.IsLoopback(host)
	}
	if len(shared(node.Endpoints, c.Endpoints)) > 0 || slices.ContainsFunc(shared(node.PeerURLs, c.PeerURLs), isRemote) {
		return true
	}
	return !c.IsFurther && !slices.ContainsFunc(node.PeerURLs, isRemote)
}
