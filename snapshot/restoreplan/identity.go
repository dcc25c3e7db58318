package restoreplan

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// The defaults of etcd.
const (
	DefaultName    = "default"
	DefaultPeerURL = "http://localhost:2380"
)

// Identity says which member a restore creates, in the form of etcd's flags.
type Identity struct {
	Name     string
	IsNamed  bool   // the operator has chosen Name
	Cluster  string // NAME=PEERURL,...; "" for only this member
	PeerURLs string // separated by commas; "" for those in Cluster
}

// OnNode adds the settings of the node whose data directory is restored, where the operator has given none.
func (id Identity) OnNode(node distro.Node) Identity {
	members, _ := types.NewURLsMap(id.Cluster) // Complete reports an error
	fits := id.Cluster == "" || (members[id.Name] == nil && members[node.MemberName] != nil)
	if fits && !id.IsNamed {
		id.Name = cmp.Or(node.MemberName, id.Name)
	}
	if id.Cluster == "" && id.PeerURLs == "" {
		id.PeerURLs = strings.Join(node.PeerURLs, ",")
	}
	return id
}

// Complete adds the defaults, and checks that the member is in its cluster. A plan includes all members, so it needs no name.
func (id Identity) Complete(isPlan bool) (Identity, error) {
	if _, err := types.NewURLs(strings.Split(id.PeerURLs, ",")); err != nil && id.PeerURLs != "" {
		return id, fmt.Errorf("invalid --initial-advertise-peer-urls %q: want https://HOST:2380", id.PeerURLs)
	}
	if id.Cluster == "" {
		id.PeerURLs = cmp.Or(id.PeerURLs, DefaultPeerURL)
		id.Cluster = ClusterOf(id.Name, id.PeerURLs)
	}
	members, err := types.NewURLsMap(id.Cluster)
	if err != nil {
		return id, hint.With(fmt.Errorf("--initial-cluster: %w", err), "want NAME=PEERURL for each member, such as m1=https://10.0.0.1:2380")
	}
	names := slices.Sorted(maps.Keys(members))
	if isPlan && id.Name == DefaultName && members[id.Name] == nil {
		id.Name = names[0]
	}
	if members[id.Name] == nil {
		return id, hint.With(fmt.Errorf("member %q is not in --initial-cluster", id.Name), "--name must be one of %s", strings.Join(names, ", "))
	}
	id.PeerURLs = cmp.Or(id.PeerURLs, strings.Join(members[id.Name].StringSlice(), ","))
	return id, nil
}

// ClusterOf returns the --initial-cluster value of a cluster with one member.
func ClusterOf(name, peerURLs string) string {
	var all []string
	for url := range strings.SplitSeq(peerURLs, ",") {
		all = append(all, name+"="+url)
	}
	return strings.Join(all, ",")
}

// Host is the machine on which a restore runs.
type Host struct {
	Node      distro.Node // zero unless the restore replaces the data directory of its etcd
	Addresses []net.IP
}

// hasAddressOf reports whether a peer URL has an IP address that only this machine has.
func (h Host) hasAddressOf(m restore.Member) bool {
	return slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.ContainsFunc(h.Addresses, net.ParseIP(peerHost(u)).Equal) })
}

// ContinuedMember returns the old member that a member without a peer URL continues, or else the default.
func (h Host) ContinuedMember(id Identity, old []restore.Member) restore.Member {
	own := restore.Member{Name: id.Name, PeerURLs: []string{DefaultPeerURL}}
	i := slices.IndexFunc(old, func(m restore.Member) bool { return m.Name == id.Name })
	switch isOwnDir := h.Node.DataDir != ""; {
	case !isOwnDir && len(old) > 1:
		return own
	case isOwnDir && len(old) == 1:
		i = 0
	case isOwnDir && i < 0:
		i = slices.IndexFunc(old, h.hasAddressOf)
	}
	if i < 0 || len(old[i].PeerURLs) == 0 {
		return own
	}
	own.PeerURLs = old[i].PeerURLs
	if h.Node.MemberName == "" && !id.IsNamed {
		own.Name = cmp.Or(old[i].Name, own.Name)
	}
	return own
}

// CheckMember refuses to replace the data of one member by that of another: two nodes would have the same identity.
// Other directories can be meant for other machines, unless the options are from a plan.
func (h Host) CheckMember(opts restore.Options) error {
	isPlanned := opts.MoveAside && restore.IsToken(opts.Token)
	if h.Node.DataDir == "" && !isPlanned {
		return nil
	}
	hasPeerURL := func(m restore.Member) bool {
		return slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(h.Node.PeerURLs, u) })
	}
	hasName := func(m restore.Member) bool { return m.Name == h.Node.MemberName }
	refuse := func(here string) error {
		return hint.With(fmt.Errorf("this command restores member %s, but this node is %s", opts.Name, here),
			"run each command of a plan on the node of its member; if this node is to become %s, add --force", opts.Name)
	}
	members := restore.Members(opts)
	for _, isHere := range []func(restore.Member) bool{hasPeerURL, hasName, h.hasAddressOf} {
		if isHere(restore.Member{Name: opts.Name, PeerURLs: opts.PeerURLs}) {
			return nil
		}
		if i := slices.IndexFunc(members, isHere); i >= 0 {
			return refuse(members[i].Name)
		}
	}
	if isPlanned && h.Node.MemberName != "" && len(h.Node.PeerURLs) > 0 {
		return refuse(h.Node.MemberName)
	}
	return nil
}
