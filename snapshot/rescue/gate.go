package rescue

import (
	"bytes"
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// chance says whether something has happened. Only yes and no are certain. The chance of several conditions together is
// the lowest one.
type chance int8

const (
	no chance = iota
	unlikely
	likely
	yes
)

func chanceOf(holds, isCertain bool) chance {
	switch {
	case holds && isCertain:
		return yes
	case holds:
		return likely
	case isCertain:
		return no
	}
	return unlikely
}

// probably returns the chance of a guess: likely if it holds, and unlikely otherwise.
func probably(holds bool) chance { return chanceOf(holds, false) }

// not returns the chance of the opposite.
func (c chance) not() chance { return yes - c }

// gate knows whether an alarm or a missing permission has made etcd refuse a request. It has only the alarms, users and
// roles of one database, so it is certain only if they cannot have changed between the request and that database.
type gate struct {
	state   *mvccdb.State
	buckets buckets
	written *written
}

func gateOf(ctx context.Context, tree *mvccdb.DB, state *mvccdb.State, w *written) (g gate, err error) {
	g = gate{state, buckets{}, w}
	for _, name := range []string{mvccdb.UsersBucket, mvccdb.RolesBucket} {
		g.buckets[name], _, err = intactElements(ctx, tree, name)
		if err != nil {
			break
		}
	}
	return g, err
}

// accepts returns the chance that etcd has carried out a request. It is never no.
func (g gate) accepts(index uint64, request wal.Request) chance {
	if g.state.ConsistentIndex == 0 || g.written.switchesBetween(index, g.state.ConsistentIndex) {
		return likely
	}
	if len(g.state.Damage) > 0 { // what is left of the small buckets may be incomplete
		return min(likely, g.acceptsByState(request))
	}
	return g.acceptsByState(request)
}

// hasUnknownUser reports whether a request is from a user whose permissions are lost.
func (g gate) hasUnknownUser(request wal.Request) bool {
	name := request.V3.GetHeader().GetUsername()
	return name != "" && name != "root" && g.buckets[mvccdb.UsersBucket][name] == nil
}

func (g gate) acceptsByState(request wal.Request) chance {
	writes := request.Writes()
	needsSpace := request.V3.GetLeaseGrant() != nil || slices.ContainsFunc(writes, func(w wal.Write) bool { return w.Put != nil })
	for _, alarm := range g.state.Alarms {
		if needsSpace || alarm.Type == pb.AlarmType_CORRUPT.String() {
			return unlikely
		}
	}
	header := request.V3.GetHeader()
	// etcd refuses a token from before the last change of a user or role, even that of root.
	hasSameRoles := header.GetAuthRevision() == g.state.AuthRevision
	if !g.state.AuthEnabled || header.GetUsername() == "root" {
		return chanceOf(true, hasSameRoles || !g.state.AuthEnabled)
	}
	if g.hasUnknownUser(request) {
		return likely
	}
	if slices.ContainsFunc(writes, func(w wal.Write) bool { return !g.permits(header.GetUsername(), w.Key) }) {
		return unlikely
	}
	// A range, a lease and a second key need permissions of their own.
	isOneKey := len(writes) == 1 && len(writes[0].End) == 0 && writes[0].Put.GetLease() == 0
	if !isOneKey || !readsNoOtherKey(request, writes[0].Key) {
		return likely
	}
	return chanceOf(true, hasSameRoles)
}

// readsNoOtherKey reports whether a request with one write neither compares nor reads another key. etcd requires the
// permissions for both branches of a transaction.
func readsNoOtherKey(request wal.Request, key []byte) bool {
	readsMore := func(op *pb.RequestOp) bool {
		read := op.GetRequestRange()
		return !bytes.Equal(read.GetKey(), key) || len(read.GetRangeEnd()) > 0
	}
	return simpleWritesOf(request) != nil && !slices.ContainsFunc(request.V3.GetTxn().GetFailure(), readsMore)
}

// permits reports whether a user may read and write a key.
func (g gate) permits(name string, key []byte) bool {
	var user authpb.User
	_ = proto.Unmarshal(g.buckets[mvccdb.UsersBucket][name], &user) // intactElements has checked it
	return slices.ContainsFunc(user.GetRoles(), func(roleName string) bool {
		var role authpb.Role
		_ = proto.Unmarshal(g.buckets[mvccdb.RolesBucket][roleName], &role) // likewise
		return roleName == "root" || slices.ContainsFunc(role.GetKeyPermission(), func(p *authpb.Permission) bool {
			return p.GetPermType() == authpb.Permission_READWRITE && wal.Write{Key: p.GetKey(), End: p.GetRangeEnd()}.Covers(key)
		})
	})
}
