package maintain

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
)

// fakeClient is a connection to one URL. If several processes are behind the URL, each request can
// reach a different one.
type fakeClient struct {
	w      *world
	s      *fakeServer
	behind []*fakeServer
}

// reach chooses the process for a request, and fails if that process does not answer.
func (c *fakeClient) reach(ctx context.Context) error {
	if c.s == nil {
		return errNoConnection
	}
	if len(c.behind) > 1 {
		c.s = c.w.pick(c.behind)
	}
	switch {
	case c.s.dead:
		return errNoConnection
	case c.s.stopped:
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// agree fails without quorum.
func (c *fakeClient) agree(ctx context.Context) error {
	if err := c.reach(ctx); err != nil {
		return err
	}
	if c.s.m.IsLearner {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	if c.s.cluster == c.w.id && c.s.connected() && c.w.serves(c.w.config()) {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (c *fakeClient) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: c.s.cluster, MemberId: c.s.m.ID, Revision: int64(c.w.commit)}
}

func (c *fakeClient) Close() error { return nil }

func (c *fakeClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if err := c.agree(ctx); err != nil {
		return nil, err
	}
	if c.s.norights && key == ask.ProbeKey {
		return nil, rpctypes.ErrPermissionDenied
	}
	resp := &clientv3.GetResponse{Header: c.header()}
	op := clientv3.OpGet(key, opts...)
	for k, v := range c.w.keys {
		if k == key || (len(op.RangeBytes()) > 0 && k >= key && k < string(op.RangeBytes())) {
			resp.Kvs = append(resp.Kvs, &mvccpb.KeyValue{Key: []byte(k), Value: []byte(v)})
			resp.Count++
		}
	}
	return resp, nil
}

func (c *fakeClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	request := c.agree
	if op := clientv3.OpGet("", opts...); op.IsSerializable() {
		request = c.reach
	}
	if err := request(ctx); err != nil {
		return nil, err
	}
	if c.s.m.IsLearner {
		return nil, rpctypes.ErrGRPCNotSupportedForLearner
	}
	resp := &clientv3.MemberListResponse{Header: c.header()}
	list := c.w.members
	if c.s.cluster != c.w.id {
		list = c.w.others
	}
	for _, s := range list {
		resp.Members = append(resp.Members, s.m)
	}
	return resp, nil
}

func (c *fakeClient) Status(ctx context.Context, _ string) (*clientv3.StatusResponse, error) {
	c = &fakeClient{c.w, c.s, c.behind} // several of these requests can run at the same time
	if err := c.reach(ctx); err != nil {
		return nil, err
	}
	resp := &clientv3.StatusResponse{
		Header: c.header(), Version: cmp.Or(c.w.version, "3.7.3"), RaftTerm: 2, RaftIndex: c.w.commit, RaftAppliedIndex: c.w.commit, IsLearner: c.s.m.IsLearner,
		DbSize: c.s.size, DbSizeInUse: c.s.size / 4, DbSizeQuota: c.s.quota,
	}
	switch {
	case c.s.cluster != c.w.id:
		resp.Leader = c.s.m.ID
	case c.s.cut:
		resp.RaftIndex, resp.RaftAppliedIndex = c.s.applied, c.s.applied
		if c.s.stale || c.s.m.IsLearner { // a learner keeps reporting its leader
			resp.Leader = c.w.members[0].m.ID
		}
	default:
		resp.Leader = c.w.leader()
		if c.s.lags {
			resp.RaftAppliedIndex = 1
		}
	}
	for _, s := range c.w.members {
		for _, a := range s.alarms {
			resp.Errors = append(resp.Errors, (&pb.AlarmMember{MemberID: s.m.ID, Alarm: a}).String())
		}
	}
	return resp, nil
}

func (c *fakeClient) HashKV(context.Context, string, int64) (*clientv3.HashKVResponse, error) {
	return nil, errors.New("not modelled")
}

func (c *fakeClient) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	if err := c.agree(ctx); err != nil {
		return nil, err
	}
	c.w.commit++
	return &clientv3.AlarmResponse{Header: c.header()}, nil
}

// write is a request that changes data.
func (c *fakeClient) write(ctx context.Context) error {
	err := c.agree(ctx)
	if err == nil {
		c.w.changes++
		c.w.commit++
	}
	return err
}

func (c *fakeClient) Put(ctx context.Context, key, value string, _ ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	if err := c.write(ctx); err != nil {
		return nil, err
	}
	c.w.keys[key] = value
	return &clientv3.PutResponse{Header: c.header()}, nil
}

func (c *fakeClient) Delete(ctx context.Context, key string, _ ...clientv3.OpOption) (*clientv3.DeleteResponse, error) {
	if err := c.write(ctx); err != nil {
		return nil, err
	}
	delete(c.w.keys, key)
	return &clientv3.DeleteResponse{Header: c.header()}, nil
}

func (c *fakeClient) Grant(ctx context.Context, _ int64) (*clientv3.LeaseGrantResponse, error) {
	return &clientv3.LeaseGrantResponse{ID: 1}, c.write(ctx)
}

func (c *fakeClient) Revoke(ctx context.Context, _ clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	return &clientv3.LeaseRevokeResponse{}, c.write(ctx)
}

func (c *fakeClient) Compact(ctx context.Context, _ int64, _ ...clientv3.CompactOption) (*clientv3.CompactResponse, error) {
	c.w.history = true
	return &clientv3.CompactResponse{}, c.write(ctx)
}

// Watch is not modelled: the channel is closed, so the space of the history is unknown.
func (c *fakeClient) Watch(context.Context, string, ...clientv3.OpOption) clientv3.WatchChan {
	closed := make(chan clientv3.WatchResponse)
	close(closed)
	return closed
}

func (c *fakeClient) AlarmDisarm(ctx context.Context, m *clientv3.AlarmMember) (*clientv3.AlarmResponse, error) {
	if err := c.write(ctx); err != nil {
		return nil, err
	}
	if s := c.w.server(m.MemberID); s != nil {
		s.alarms = slices.DeleteFunc(s.alarms, func(a pb.AlarmType) bool { return a == m.Alarm })
	}
	return &clientv3.AlarmResponse{}, nil
}

func (c *fakeClient) MoveLeader(ctx context.Context, id uint64) (*clientv3.MoveLeaderResponse, error) {
	if err := c.write(ctx); err != nil {
		return nil, err
	}
	to := c.w.server(id)
	if to == nil || to.m.IsLearner || !c.w.alive(id) {
		c.w.hurt("leadership was offered to %x, which cannot lead", id)
		return nil, rpctypes.ErrBadLeaderTransferee
	}
	i := slices.Index(c.w.members, to) // the first member that is alive becomes the leader
	c.w.members[0], c.w.members[i] = c.w.members[i], c.w.members[0]
	return &clientv3.MoveLeaderResponse{}, nil
}

// Defragment blocks the member for a while.
func (c *fakeClient) Defragment(ctx context.Context, _ string) (*clientv3.DefragmentResponse, error) {
	if err := c.reach(ctx); err != nil {
		return nil, err
	}
	c.w.changes++
	c.w.outOfService(c.s.m.ID)
	c.s.size /= 4
	return &clientv3.DefragmentResponse{}, nil
}

// reconfigure applies a membership change, and records harm if it costs quorum.
func (c *fakeClient) reconfigure(ctx context.Context, kind raftpb.ConfChangeType, id uint64, apply func()) error {
	if err := c.write(ctx); err != nil {
		return err
	}
	return c.w.reconfigured(kind, id, apply)
}

func (c *fakeClient) MemberAddAsLearner(ctx context.Context, peers []string) (*clientv3.MemberAddResponse, error) {
	var list []*membership.Member
	for _, s := range c.w.members {
		list = append(list, &membership.Member{IsLearner: s.m.IsLearner})
	}
	if err := membership.ValidateMaxLearnerConfig(membership.DefaultMaxLearners, list, true); err != nil {
		c.w.hurt("requested one learner too many")
		return nil, rpctypes.ErrTooManyLearners
	}
	if !c.w.acceptsMember() {
		c.w.hurt("requested a new member that etcd refuses while a voter is down")
		return nil, rpctypes.ErrUnhealthy
	}
	s := &fakeServer{w: c.w, cluster: c.w.id, m: &pb.Member{ID: 0xabc, PeerURLs: peers, IsLearner: true}, dead: true, quota: 1 << 30, size: 1}
	err := c.reconfigure(ctx, raftpb.ConfChangeAddLearnerNode, s.m.ID, func() { c.w.members, c.w.added = append(c.w.members, s), s.m.ID })
	return &clientv3.MemberAddResponse{Header: &pb.ResponseHeader{}, Member: s.m}, err
}

func (c *fakeClient) MemberRemove(ctx context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	err := c.reconfigure(ctx, raftpb.ConfChangeRemoveNode, id, func() {
		s := c.w.server(id)
		c.w.members = slices.DeleteFunc(c.w.members, func(o *fakeServer) bool { return o == s })
		s.dead = true // a removed member exits
	})
	return &clientv3.MemberRemoveResponse{}, err
}

func (c *fakeClient) MemberPromote(ctx context.Context, id uint64) (*clientv3.MemberPromoteResponse, error) {
	s := c.w.server(id)
	if s != nil && s.lags {
		return nil, rpctypes.ErrMemberLearnerNotReady
	}
	err := c.reconfigure(ctx, raftpb.ConfChangeAddNode, id, func() { s.m.IsLearner = false })
	return &clientv3.MemberPromoteResponse{}, err
}
