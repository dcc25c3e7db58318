package ask

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// otherMemberError means that another member answered. The state of the requested member is
// unknown.
type otherMemberError struct {
	URL             string
	Member, Cluster uint64 // who answered
}

func (e *otherMemberError) Error() string { return e.answer().String() }

func (e *otherMemberError) answer() cluster.OtherAnswer {
	return cluster.OtherAnswer{URL: e.URL, MemberID: e.Member, MemberIDHex: output.ID(e.Member), ClusterIDHex: output.ID(e.Cluster)}
}

// UnexpectedClusterError is the error of a Dial that accepts only one cluster. It ends the first check of the caller's endpoints. At any
// other URL or time, it is a problem of one member.
type UnexpectedClusterError struct{ Got, Want uint64 }

func (e *UnexpectedClusterError) Error() string {
	return fmt.Sprintf("connected to cluster %s, but --expect-cluster-id is %s", output.ID(e.Got), output.ID(e.Want))
}

// identity is the member that an answer must come from. The zero value accepts any member.
type identity struct{ member, cluster uint64 }

// check returns an otherMemberError if the header of an answer belongs to another member or
// cluster. A zero ID in the identity accepts any.
func (i identity) check(url string, h *pb.ResponseHeader) error {
	other := (i.member != 0 && h.GetMemberId() != i.member) || (i.cluster != 0 && h.GetClusterId() != i.cluster)
	if other {
		return &otherMemberError{URL: url, Member: h.GetMemberId(), Cluster: h.GetClusterId()}
	}
	return nil
}

// identifiedClient accepts answers only from one member. One URL can lead to several members,
// for example through a load balancer.
type identifiedClient struct {
	Client
	url string
	who identity
}

func (c *identifiedClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	r, err := c.Client.Get(ctx, key, opts...)
	if err == nil {
		err = c.who.check(c.url, r.Header)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c *identifiedClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	r, err := c.Client.MemberList(ctx, opts...)
	if err == nil {
		err = c.who.check(c.url, r.Header)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c *identifiedClient) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	r, err := c.Client.Status(ctx, endpoint)
	if err == nil {
		err = c.who.check(c.url, r.Header)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c *identifiedClient) HashKV(ctx context.Context, endpoint string, rev int64) (*clientv3.HashKVResponse, error) {
	r, err := c.Client.HashKV(ctx, endpoint, rev)
	if err == nil {
		err = c.who.check(c.url, r.Header)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c *identifiedClient) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	r, err := c.Client.AlarmList(ctx)
	if err == nil && r.Header.GetClusterId() != 0 { // etcd 3.4 leaves this header empty
		err = c.who.check(c.url, r.Header)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// DialMember opens a client that accepts answers only from the member.
func DialMember(ctx context.Context, access Access, m cluster.Member, clusterID uint64) (Client, error) {
	client, err := access.Dial(ctx, m.Endpoint)
	if err != nil {
		return nil, err
	}
	return Identified(client, m, clusterID), nil
}

// Identified returns a client that accepts answers only from the member.
func Identified(client Client, m cluster.Member, clusterID uint64) Client {
	return &identifiedClient{client, m.Endpoint, identity{m.ID, clusterID}}
}

// oneCluster returns etcd.ErrTwoClusters if the endpoints belong to more than one cluster.
func oneCluster(probes []*probe) error {
	a := NewAnswers()
	for _, p := range probes {
		if p.who.cluster != 0 {
			a.clusters[p.who.cluster] = append(a.clusters[p.who.cluster], p.Endpoint)
		}
	}
	return a.OneCluster()
}

// Answers remembers which member answered at which URL, for commands that do not read the
// member list. Several goroutines can call Note.
type Answers struct {
	mu       sync.Mutex
	clusters map[uint64][]string
	members  map[uint64]string
}

// NewAnswers returns an empty Answers.
func NewAnswers() *Answers {
	return &Answers{clusters: map[uint64][]string{}, members: map[uint64]string{}}
}

// Note remembers an answer. It returns an error if the same member already answered at another
// URL, because the answer is then not from the member that the caller meant.
func (a *Answers) Note(url string, h *pb.ResponseHeader) error {
	if h.GetMemberId() == 0 {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Contains(a.clusters[h.GetClusterId()], url) {
		a.clusters[h.GetClusterId()] = append(a.clusters[h.GetClusterId()], url)
	}
	first, known := a.members[h.GetMemberId()]
	if known && first != url {
		return fmt.Errorf("%w, which also answered at %s", &otherMemberError{URL: url, Member: h.GetMemberId(), Cluster: h.GetClusterId()}, first)
	}
	a.members[h.GetMemberId()] = url
	return nil
}

// CheckOneCluster returns etcd.ErrTwoClusters if the endpoints belong to more than one cluster.
// clusterAt maps each endpoint to the ID of its cluster.
func CheckOneCluster(clusterAt map[string]uint64) error {
	a := NewAnswers()
	for _, ep := range slices.Sorted(maps.Keys(clusterAt)) {
		a.clusters[clusterAt[ep]] = append(a.clusters[clusterAt[ep]], ep)
	}
	return a.OneCluster()
}

// OneCluster returns etcd.ErrTwoClusters if the answers came from more than one cluster.
func (a *Answers) OneCluster() error {
	if len(a.clusters) < 2 {
		return nil
	}
	var parts []string
	for id, endpoints := range a.clusters {
		parts = append(parts, output.ID(id)+" at "+strings.Join(endpoints, ","))
	}
	slices.Sort(parts)
	return hint.With(fmt.Errorf("%w: %s", etcd.ErrTwoClusters, strings.Join(parts, "; ")),
		"if they are meant to be separate, pass the endpoints of only one cluster with --endpoints\notherwise, a member was restored or has started empty; %s", cluster.SplitNext)
}
