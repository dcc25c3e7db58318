package etcd

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// Writes records whether the last write request was sent but got no response. Such
// a write may or may not have been applied.
type Writes struct{ unanswered atomic.Bool }

// MayBeApplied is the warning after a write without a response.
const MayBeApplied = "the change may have been applied: check before you retry"

// Unanswered reports whether the last write got no response. w can be nil.
func (w *Writes) Unanswered() bool { return w != nil && w.unanswered.Load() }

func (w *Writes) unary(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if !isWrite(method, req) {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	var server peer.Peer
	err := invoke(ctx, method, req, reply, cc, append(opts, grpc.Peer(&server))...)
	w.unanswered.Store(server.Addr != nil && mayHaveApplied(err))
	return err
}

// mayHaveApplied reports whether a request with this error may have been applied.
func mayHaveApplied(err error) bool {
	if Is(err, rpctypes.ErrNoLeader) || Is(err, rpctypes.ErrUnhealthy) {
		return false
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return true
	}
	return false
}

// isWrite reports whether a request writes to the cluster.
func isWrite(method string, req any) bool {
	switch _, name, _ := strings.Cut(strings.TrimPrefix(method, "/etcdserverpb."), "/"); name {
	case "Put", "DeleteRange", "Compact", "LeaseGrant", "LeaseRevoke", "MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote",
		"MoveLeader", "Downgrade", "AuthEnable", "AuthDisable", "UserAdd", "UserDelete", "UserChangePassword", "UserGrantRole", "UserRevokeRole",
		"RoleAdd", "RoleDelete", "RoleGrantPermission", "RoleRevokePermission":
		return true
	case "Txn":
		txn, ok := req.(*etcdserverpb.TxnRequest)
		return ok && !readsOnly(txn)
	case "Alarm":
		alarm, ok := req.(*etcdserverpb.AlarmRequest)
		return ok && alarm.GetAction() != etcdserverpb.AlarmRequest_GET
	}
	return false
}

func readsOnly(txn *etcdserverpb.TxnRequest) bool {
	for _, ops := range [][]*etcdserverpb.RequestOp{txn.GetSuccess(), txn.GetFailure()} {
		for _, op := range ops {
			if inner := op.GetRequestTxn(); op.GetRequestRange() == nil && (inner == nil || !readsOnly(inner)) {
				return false
			}
		}
	}
	return true
}

// explain adds a warning to err if the change may have been applied.
func (w *Writes) explain(err error) error {
	if err == nil || !w.Unanswered() {
		return err
	}
	if _, said := errors.AsType[*unansweredWrite](err); said {
		return err
	}
	return &unansweredWrite{err}
}

// unansweredWrite is the error of a change that may have been applied.
type unansweredWrite struct{ error }

func (e *unansweredWrite) Error() string {
	return e.error.Error() + "; " + MayBeApplied
}

func (e *unansweredWrite) Unwrap() error { return e.error }
