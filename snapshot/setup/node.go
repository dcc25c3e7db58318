package setup

import (
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// AddNodeFiles puts the files of this node into the backups. node is the zero value unless it belongs to the cluster.
// isOutsider means that the machine has another etcd, of which it makes no backups.
func (p *Plan) AddNodeFiles(root machine.Root, node distro.Node, isOutsider bool) {
	switch {
	case p.Settings.Has("node-files"):
	case node.Name == "":
		if isOutsider && !p.WasSetUp {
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
