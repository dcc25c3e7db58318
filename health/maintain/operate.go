package maintain

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// identifiedOperator is an Operator that accepts answers to reads only from one member. Right
// before each change, it checks that the lock is still held, because the process may have been
// suspended.
type identifiedOperator struct {
	Operator
	reads ask.Client
	held  func(context.Context) error // nil without a lock
}

// errNotBegun means that a change was not requested from etcd.
var errNotBegun = errors.New("not started")

// locked runs a change if the lock is still held.
func locked[T any](ctx context.Context, o *identifiedOperator, change func() (*T, error)) (*T, error) {
	if o.held != nil {
		if err := o.held(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", errNotBegun, err)
		}
	}
	return change()
}

func (o *identifiedOperator) Defragment(ctx context.Context, endpoint string) (*clientv3.DefragmentResponse, error) {
	return locked(ctx, o, func() (*clientv3.DefragmentResponse, error) { return o.Operator.Defragment(ctx, endpoint) })
}

func (o *identifiedOperator) MoveLeader(ctx context.Context, id uint64) (*clientv3.MoveLeaderResponse, error) {
	return locked(ctx, o, func() (*clientv3.MoveLeaderResponse, error) { return o.Operator.MoveLeader(ctx, id) })
}

func (o *identifiedOperator) Compact(ctx context.Context, rev int64, opts ...clientv3.CompactOption) (*clientv3.CompactResponse, error) {
	return locked(ctx, o, func() (*clientv3.CompactResponse, error) { return o.Operator.Compact(ctx, rev, opts...) })
}

func (o *identifiedOperator) AlarmDisarm(ctx context.Context, m *clientv3.AlarmMember) (*clientv3.AlarmResponse, error) {
	return locked(ctx, o, func() (*clientv3.AlarmResponse, error) { return o.Operator.AlarmDisarm(ctx, m) })
}

func (o *identifiedOperator) MemberAddAsLearner(ctx context.Context, peers []string) (*clientv3.MemberAddResponse, error) {
	return locked(ctx, o, func() (*clientv3.MemberAddResponse, error) { return o.Operator.MemberAddAsLearner(ctx, peers) })
}

func (o *identifiedOperator) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	return locked(ctx, o, func() (*clientv3.MemberRemoveResponse, error) { return o.Operator.MemberRemove(ctx, id) })
}

func (o *identifiedOperator) MemberPromote(ctx context.Context, id uint64) (*clientv3.MemberPromoteResponse, error) {
	return locked(ctx, o, func() (*clientv3.MemberPromoteResponse, error) { return o.Operator.MemberPromote(ctx, id) })
}

func (o *identifiedOperator) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return o.reads.Get(ctx, key, opts...)
}

func (o *identifiedOperator) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return o.reads.MemberList(ctx, opts...)
}

func (o *identifiedOperator) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	return o.reads.Status(ctx, endpoint)
}

// operate opens a client for changes through a member. It first checks that this member answers
// at the endpoint, because the answers to changes contain no member ID.
func operate(ctx context.Context, tools Tools, m cluster.Member, clusterID uint64) (Operator, error) {
	if m.LoopbackOnly {
		return nil, hint.With(fmt.Errorf("%w: %s advertises only loopback", ErrRefused, m.Named()), "run this command on its node")
	}
	client, err := tools.Operate(ctx, m.Endpoint)
	if err != nil {
		return nil, err
	}
	reads := ask.Identified(client, m, clusterID)
	// Changes continue after a signal, so this check does too.
	ctx = context.WithoutCancel(ctx)
	if _, err := statusWithin(ctx, reads, m.Endpoint); err != nil && !ask.Denied(err) {
		if tools.Explain != nil { // the caller does not know the endpoint of the error
			err = tools.Explain(ctx, m.Endpoint, err)
		}
		return nil, errors.Join(err, client.Close())
	}
	return &identifiedOperator{client, reads, tools.held}, nil
}

// statusWithin reads a member's status within the time of one request.
func statusWithin(ctx context.Context, client ask.Client, endpoint string) (*clientv3.StatusResponse, error) {
	ctx, cancel := etcd.Bound(ctx, cluster.DefaultTimeout)
	defer cancel()
	return client.Status(ctx, endpoint)
}
