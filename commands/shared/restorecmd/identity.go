package restorecmd

import (
	"cmp"
	"context"
	"net"
	"slices"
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

// planOnNode gives a plan without --data-dir the directories of this node, if its only member is that of this node.
// Otherwise it says where the data goes.
func (o *restoreOptions) planOnNode(a *app.App, opts *restore.Options) {
	if !o.noDataDir || o.nodeWithSteps(a).Name != "" {
		return
	}
	const elsewhere = "--data-dir is not set, so the data directory is NAME.etcd in the current directory"
	node, members := a.Global.Node(), restore.Members(*opts)
	isOwnURL := func(url string) bool { return len(node.PeerURLs) == 0 || slices.Contains(node.PeerURLs, url) }
	switch {
	case node.DataDir == "":
		a.Note(elsewhere)
	case o.noMembers && len(members) == 1 && members[0].Name == node.MemberName && slices.ContainsFunc(members[0].PeerURLs, isOwnURL):
		o.walDir = cmp.Or(o.walDir, node.WALDir)
		opts.DataDir, opts.WALDir = node.DataDir, o.walDir
		a.Note("%s is the member of this node, so the plan has its data directory; for another one, add --data-dir", node.MemberName)
	default:
		a.Note(elsewhere+"; the etcd of this node will NOT use it, unless you add --data-dir %s", node.DataDir)
	}
}

// servedOnNode returns the revision that the bump must pass if planOnNode may select the directory of this node, or 0.
func (o *restoreOptions) servedOnNode(ctx context.Context, a *app.App, opts restore.Options, src *source) int64 {
	if !o.plan || !o.noDataDir || !opts.Bump.Auto || src.opened.Manifest == nil {
		return 0
	}
	node := a.Global.Node()
	if node.DataDir == "" || node.MemberName != src.opened.Manifest.MemberName || o.nodeWithSteps(a).Name != "" {
		return 0
	}
	return restore.ServedRevision(ctx, node.DataDir)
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
