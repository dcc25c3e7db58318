package restoring

import (
	"cmp"
	"net"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// takeFromNode gives a member in the data directory of this node the settings that no flag has given.
func (o *restoreOptions) takeFromNode(a *app.App) {
	if o.plan || o.dataDir == "" {
		return
	}
	o.node = a.Global.NodeAt(o.dataDir)
	o.walDir, o.member = cmp.Or(o.walDir, o.node.WALDir), o.member.OnNode(o.node)
}

// lacksPeerURL reports whether neither a flag nor this node says how others reach the member.
func (o *restoreOptions) lacksPeerURL() bool { return o.noMembers && len(o.node.PeerURLs) == 0 }

// host describes this machine.
func (o *restoreOptions) host() restoreplan.Host {
	h := restoreplan.Host{Node: o.node}
	addresses, _ := net.InterfaceAddrs() // without them, no member is recognized
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok {
			h.Addresses = append(h.Addresses, network.IP)
		}
	}
	return h
}

// refuseWrongNode refuses to restore a member of --initial-cluster on the node of another one.
func (o *restoreOptions) refuseWrongNode(a *app.App, opts restore.Options) error {
	if o.plan || o.noCluster || a.Global.Force {
		return nil
	}
	return cli.Guard(o.host().CheckMember(opts))
}

// notePlace says what the restored member is to the etcd of this node.
func (o *restoreOptions) notePlace(a *app.App, r *restore.Restored) {
	peers := strings.Join(r.PeerURLs, ",")
	switch {
	case o.noMembers && peers != restoreplan.DefaultPeerURL:
		a.Note("member %s keeps its peer URL %s; to change it, add --initial-advertise-peer-urls", r.Name, peers)
	case o.lacksPeerURL() && o.node.DataDir != "" && len(r.Report.State.Members) > 1:
		a.Warn("the peer URL of this node is unknown, and no other member can reach %s; restore again with --initial-advertise-peer-urls", peers)
	}
	if used := a.Global.Node().DataDir; used != "" && o.node.DataDir == "" {
		a.Note("the etcd of this node will NOT use %s: its data directory is %s", repository.Absolute(o.dataDir), used)
	}
}
