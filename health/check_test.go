package health_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

func TestCheckSeesEveryMemberFromOneEndpoint(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	healthtest.Put(t, healthtest.Connect(t, servers.Endpoints()...), "a", "1")
	got := healthtest.Healthy(t, healthtest.Access(), servers.Endpoints()[1:2], cluster.Options{Hash: true, Limits: healthtest.Lenient()})
	var names []string
	for _, m := range got.Members {
		names = append(names, m.Name)
		if m.Status == nil || m.Reads == nil || m.Reads.Count != 5 {
			t.Errorf("member %s: evidence is missing: %+v", m.Name, m)
		}
	}
	slices.Sort(names)
	if want := []string{"m1", "m2", "m3"}; !slices.Equal(names, want) {
		t.Errorf("members %v, want %v", names, want)
	}
	c := got.Cluster
	if c.Hash == nil || c.Hash.Result != cluster.HashesEqual || c.Leader == "" || c.Quorum != 2 || c.CanLose != 1 {
		t.Errorf("cluster %+v, hash %+v; want equal hashes, a leader, quorum 2, one tolerated failure", c, c.Hash)
	}
}

func TestCheckAsMembersDie(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	opts := cluster.Options{Timeout: time.Minute, Reads: 1}
	servers.Members[0].Stop()
	healthtest.Poll(t, "degraded with one member dead", func() (bool, any) {
		got, err := health.Check(t.Context(), healthtest.Access(), servers.Endpoints(), opts)
		return err == nil && got.Verdict == verdict.Degraded && got.Cluster.CanLose == 0, got.Problems
	})
	servers.Members[1].Stop()
	healthtest.Poll(t, "unhealthy without quorum", func() (bool, any) {
		got, err := health.Check(t.Context(), healthtest.WithoutQuorum(healthtest.Access()), servers.Endpoints(), opts)
		return errors.Is(err, verdict.ErrUnhealthy), got.Problems
	})
	servers.Members[2].Stop()
	got, err := health.Check(t.Context(), healthtest.Access(), servers.Endpoints(), opts)
	if !errors.Is(err, verdict.ErrUnknown) || got.Verdict != verdict.Unknown {
		t.Errorf("all dead: %s, %v; want unknown; %+v", got.Verdict, err, got.Problems)
	}
}

// listedClient reports when a member has answered the first questions of a check.
type listedClient struct {
	ask.Client
	listed chan<- struct{}
}

func (c listedClient) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	defer func() { c.listed <- struct{}{} }()
	return c.Client.MemberList(ctx, opts...)
}

func TestCheckShowsTheLeaderThatWasElectedWhileItWaited(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	access, opts := healthtest.Access(), cluster.Options{Limits: healthtest.Lenient(), Timeout: time.Minute}
	before := healthtest.Healthy(t, access, servers.Endpoints(), opts)
	old := before.Members[slices.IndexFunc(before.Members, func(m cluster.Member) bool { return m.Name == before.Cluster.Leader })]
	dial, listed := access.Dial, make(chan struct{}, 16)
	stop := sync.OnceFunc(func() {
		for range 2 {
			select {
			case <-listed:
			case <-time.After(opts.Timeout):
			}
		}
		servers.Members[slices.Index(servers.Endpoints(), old.Endpoint)].Stop()
	})
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		if endpoint == old.Endpoint {
			stop()
			return nil, context.DeadlineExceeded
		}
		client, err := dial(ctx, endpoint)
		return listedClient{client, listed}, err
	}
	got, err := health.Check(t.Context(), access, servers.Endpoints(), opts)
	said := slices.ContainsFunc(got.Problems, func(p problem.Problem) bool { return strings.Contains(p.Evidence, "the leader changed from "+old.Name) })
	if got.Cluster.Leader == old.Name || !said {
		t.Errorf("leader %q, want the successor of %s; %v, %+v", got.Cluster.Leader, old.Name, err, got.Problems)
	}
}

// A second member dies after it has served its reads, while the check samples the metrics.
// A read proves a quorum only until a voter fails, so the check asks for every status again, and then reads again.
func TestCheckNoticesAQuorumThatIsLostAfterTheReads(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"the leader", "a follower", "no member"} {
		t.Run(first+" is silent from the start", func(t *testing.T) {
			t.Parallel()
			servers := healthtest.Start(t, 3, etcdtest.Elections)
			silent := healthtest.Leader(t, servers)
			if first == "a follower" {
				silent = (silent + 1) % 3
			}
			endpoints, access := servers.Endpoints(), healthtest.Access()
			o := &outage{}
			o.begin = sync.OnceFunc(func() {
				o.reading.Wait()
				servers.Members[silent].Stop()
				servers.Members[(silent+1)%3].Stop()
				o.begun.Store(true)
			})
			access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
				if endpoint == endpoints[silent] && first != "no member" {
					return nil, context.DeadlineExceeded
				}
				client, err := healthtest.Open(ctx, endpoint)
				if err != nil {
					return nil, err
				}
				o.reading.Add(1)
				return outageClient{client, o, sync.OnceFunc(o.reading.Done), endpoint == endpoints[(silent+2)%3]}, nil
			}
			access.Scrape = func(context.Context, string) (cluster.Samples, error) {
				o.begin()
				if first == "no member" {
					return nil, errors.New("connection refused")
				}
				return cluster.Samples{}, nil
			}
			opts := cluster.Options{Limits: healthtest.Lenient(), Timeout: time.Minute, Reads: 1, Sample: time.Millisecond}
			got, err := health.Check(t.Context(), access, endpoints, opts)
			if why, _ := verdict.LostQuorum(got.Facts); !errors.Is(err, verdict.ErrUnhealthy) || !strings.HasPrefix(why, "quorum is lost: 1 of 3") {
				t.Errorf("%s, %v; want a lost quorum; %+v", got.Verdict, err, got.Problems)
			}
		})
	}
}

func TestCheckNoticesAQuorumThatIsLostWhileItHashes(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	endpoints, access := servers.Endpoints(), healthtest.Access()
	o := &outage{}
	o.begin = sync.OnceFunc(func() {
		servers.Members[1].Stop()
		servers.Members[2].Stop()
		o.begun.Store(true)
	})
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := healthtest.Open(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		return outageClient{client, o, func() {}, endpoint == endpoints[0]}, nil
	}
	got, err := health.Check(t.Context(), access, endpoints, cluster.Options{Limits: healthtest.Lenient(), Timeout: time.Minute, Reads: 1, Hash: true})
	if why, _ := verdict.LostQuorum(got.Facts); !errors.Is(err, verdict.ErrUnhealthy) || !strings.HasPrefix(why, "quorum is lost: 1 of 3") {
		t.Errorf("%s, %v; want a lost quorum; %+v", got.Verdict, err, got.Problems)
	}
}

// outage stops members after each client has read once.
type outage struct {
	reading sync.WaitGroup
	begin   func()
	begun   atomic.Bool
}

// outageClient reports its first read, and waits only briefly for requests that cannot succeed.
type outageClient struct {
	ask.Client
	*outage
	hasRead  func()
	survives bool
}

func (c outageClient) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	defer c.hasRead()
	if c.begun.Load() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
	}
	return c.Client.Get(ctx, key, opts...)
}

func (c outageClient) HashKV(context.Context, string, int64) (*clientv3.HashKVResponse, error) {
	c.begin()
	return nil, context.DeadlineExceeded
}

func (c outageClient) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	if c.begun.Load() && !c.survives {
		return nil, context.DeadlineExceeded
	}
	return c.Client.Status(ctx, endpoint)
}
