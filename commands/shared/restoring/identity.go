package restoring

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// takeFromNode gives a member in the data directory of this node the settings that no flag has given.
func (o *restoreOptions) takeFromNode(a *app.App) {
	if o.plan || o.dataDir == "" {
		return
	}
	o.node = a.Global.NodeAt(o.dataDir)
	o.walDir = cmp.Or(o.walDir, o.node.WALDir)
	members, _ := types.NewURLsMap(o.cluster) // options reports an error
	fits := o.noCluster || (members[o.name] == nil && members[o.node.MemberName] != nil)
	if fits && !o.flags.Changed("name") {
		o.name = cmp.Or(o.node.MemberName, o.name)
	}
	if o.noMembers {
		o.peers = strings.Join(o.node.PeerURLs, ",")
	}
}

// lacksPeerURL reports whether neither a flag nor this node says how others reach the member.
func (o *restoreOptions) lacksPeerURL() bool { return o.noMembers && len(o.node.PeerURLs) == 0 }

// keepIdentity returns the old member that the restored one continues, or else the default.
func (o *restoreOptions) keepIdentity(old []restore.Member) restore.Member {
	own := restore.Member{Name: o.name, PeerURLs: []string{defaultPeerURL}}
	i := slices.IndexFunc(old, func(m restore.Member) bool { return m.Name == o.name })
	switch isOwnDir := o.node.DataDir != ""; {
	case !isOwnDir && len(old) > 1:
		return own
	case isOwnDir && len(old) == 1:
		i = 0
	case isOwnDir && i < 0:
		i = slices.IndexFunc(old, hasLocalAddress)
	}
	if i < 0 || len(old[i].PeerURLs) == 0 {
		return own
	}
	own.PeerURLs = old[i].PeerURLs
	if o.node.MemberName == "" && !o.flags.Changed("name") {
		own.Name = cmp.Or(old[i].Name, own.Name)
	}
	return own
}

// hasLocalAddress reports whether a peer URL has an IP address that only this machine has.
func hasLocalAddress(m restore.Member) bool {
	own, _ := net.InterfaceAddrs() // without them, no member is recognized
	return slices.ContainsFunc(own, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && slices.ContainsFunc(m.PeerURLs, func(u string) bool { return network.IP.Equal(net.ParseIP(peerHost([]string{u}))) })
	})
}

// refuseWrongNode refuses to replace the data of one member by that of another: two nodes would have the same identity.
// Other directories can be meant for other machines, unless the command is from a plan.
func (o *restoreOptions) refuseWrongNode(a *app.App, opts restore.Options) error {
	isPlanned := o.moveAside && restore.IsToken(o.token)
	if o.plan || o.noCluster || a.Global.Force || (o.node.DataDir == "" && !isPlanned) {
		return nil
	}
	hasPeerURL := func(m restore.Member) bool {
		return slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(o.node.PeerURLs, u) })
	}
	hasName := func(m restore.Member) bool { return m.Name == o.node.MemberName }
	refuse := func(here string) error {
		return cli.Guard(hint.With(fmt.Errorf("this command restores member %s, but this node is %s", opts.Name, here),
			"run each command of a plan on the node of its member; if this node is to become %s, add --force", opts.Name))
	}
	members := restore.Members(opts)
	for _, isHere := range []func(restore.Member) bool{hasPeerURL, hasName, hasLocalAddress} {
		if isHere(restore.Member{Name: opts.Name, PeerURLs: opts.PeerURLs}) {
			return nil
		}
		if i := slices.IndexFunc(members, isHere); i >= 0 {
			return refuse(members[i].Name)
		}
	}
	if isPlanned && o.node.MemberName != "" && len(o.node.PeerURLs) > 0 {
		return refuse(o.node.MemberName)
	}
	return nil
}

// notePlace says what the restored member is to the etcd of this node.
func (o *restoreOptions) notePlace(a *app.App, r *restore.Restored) {
	peers := strings.Join(r.PeerURLs, ",")
	switch {
	case o.noMembers && peers != defaultPeerURL:
		a.Note("member %s keeps its peer URL %s; to change it, add --initial-advertise-peer-urls", r.Name, peers)
	case o.lacksPeerURL() && o.node.DataDir != "" && len(r.Report.State.Members) > 1:
		a.Warn("the peer URL of this node is unknown, and no other member can reach %s; restore again with --initial-advertise-peer-urls", peers)
	}
	if used := a.Global.Node().DataDir; used != "" && o.node.DataDir == "" {
		a.Note("the etcd of this node will NOT use %s: its data directory is %s", repository.Absolute(o.dataDir), used)
	}
}
