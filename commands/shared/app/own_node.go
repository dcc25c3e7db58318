package app

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// A Relation says what the etcd of this machine has to do with the selected cluster.
type Relation struct {
	Own   distro.Node // the zero value without a Proof
	Proof distro.Proof
	// Other is the etcd of this machine if nothing proves that it belongs to the cluster.
	Other distro.Node
	// Unread is why the files of this machine's etcd could not be read.
	Unread error
}

// relation holds the Relation of a run.
type relation struct {
	finding sync.Mutex
	known   atomic.Pointer[Relation]
}

// OwnNode returns the etcd of this machine if it belongs to the selected cluster, and otherwise the zero Node. It
// does not matter whether discovery or a setting has selected the cluster.
func (a *App) OwnNode(ctx context.Context) distro.Node { return a.Relation(ctx).Own }

// Relation looks at this machine when it is first called. If it has an etcd, and no endpoint is its address, that takes
// one request.
func (a *App) Relation(ctx context.Context) Relation {
	r := &a.relation
	r.finding.Lock()
	defer r.finding.Unlock()
	if r.known.Load() == nil {
		r.known.Store(new(a.findRelation(ctx)))
	}
	return *r.known.Load()
}

func (a *App) findRelation(ctx context.Context) (r Relation) {
	if a.Dialect != cli.Native {
		return r
	}
	conn, err := a.Settings()
	if err != nil { // the command reports it
		return r
	}
	if a.Global.HasDiscoveredEndpoints() {
		return Relation{Own: a.Global.Discovered, Proof: distro.ByAddress}
	}
	if a.Global.DefaultEndpoint() && !a.Global.HasCertificates() { // discovery has found nothing, or has warned
		return r
	}
	node, err := a.Global.FindNode()
	if node.Name == "" {
		return Relation{Unread: err}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*a.Global.CommandTimeout) // for DNS, and then for the request
	defer cancel()
	r.Own, r.Proof = node.Recognize(ctx, conn, func() []*pb.Member {
		members, _ := a.ListMembers(ctx, conn) // the command reports a cluster that does not answer
		return members
	})
	if r.Proof == distro.NoProof {
		r.Other = node
	}
	return r
}

// UsesEtcdOfNode reports whether an endpoint of this run is the member on this machine. Its peers may then answer in its place.
func (r Relation) UsesEtcdOfNode() bool { return r.Proof > distro.ByMember && r.Own.LocalURL != "" }

// knownRelation is Relation for a caller that must not wait. It is empty unless the command has asked before.
func (a *App) knownRelation() Relation { return *cmp.Or(a.relation.known.Load(), &Relation{}) }

// presumedNode is OwnNode without a request. If the command has not asked, the etcd of this machine counts, unless the user
// has named a cluster.
func (a *App) presumedNode() distro.Node {
	if known := a.relation.known.Load(); known != nil {
		return known.Own
	}
	if a.Global.ClusterNamed() {
		return distro.Node{}
	}
	return a.Global.Node()
}

// NoteOtherEtcds names the other clusters of this node, because each needs its own backup.
func (a *App) NoteOtherEtcds(ctx context.Context, command ...string) {
	node := a.OwnNode(ctx)
	for _, other := range node.Others {
		line := append([]string{"etcdkit", "--discover", node.Name, "--endpoints", other}, command...)
		a.Note("this node uses a second etcd, usually for events; it needs its own checks and backups:%s", hint.Command(line...))
	}
}
