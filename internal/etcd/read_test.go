package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// streams is what a server makes of RangeStream.
type streams func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error)

// unknown answers like a server that does not have RangeStream.
func unknown(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if strings.HasSuffix(method, "RangeStream") {
		return nil, status.Error(codes.Unimplemented, "unknown method RangeStream")
	}
	return open(ctx, desc, cc, method, opts...)
}

// breaking lets streams end with a lost connection after the first pairs.
func breaking(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, opts...)
	if strings.HasSuffix(method, "RangeStream") && err == nil {
		return &brokenStream{ClientStream: s}, nil
	}
	return s, err
}

type brokenStream struct {
	grpc.ClientStream
	received int
}

func (s *brokenStream) RecvMsg(m any) error {
	s.received++
	if s.received > 2 {
		return status.Error(codes.Unavailable, "connection lost")
	}
	return s.ClientStream.RecvMsg(m)
}

func clientWith(t *testing.T, endpoint string, streams streams) *clientv3.Client {
	t.Helper()
	cfg := clientv3.Config{Endpoints: []string{endpoint}}
	if streams != nil {
		cfg.DialOptions = []grpc.DialOption{grpc.WithChainStreamInterceptor(grpc.StreamClientInterceptor(streams))}
	}
	return etcdtest.ClientOf(t, cfg)
}

// read collects the keys that a Reader reads, and the head.
func read(ctx context.Context, r etcd.Reader, req *pb.RangeRequest, after func()) (keys []string, head *pb.RangeResponse, err error) {
	err = r.Read(ctx, req, etcd.Sink{
		Head: func(h *pb.RangeResponse) error { head = h; return nil },
		Pairs: func(kvs []*mvccpb.KeyValue) error {
			for _, kv := range kvs {
				keys = append(keys, string(kv.Key))
			}
			if after != nil {
				after()
				after = nil
			}
			return nil
		},
	})
	return keys, head, err
}

func TestReaderReadsWhatARangeHolds(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	plain := clientWith(t, c.Endpoints()[0], nil)
	etcdtest.Fill(t, plain, "k", 2000, 200)
	whole := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	for server, streams := range map[string]streams{"streams": nil, "pages": unknown, "a broken stream": breaking} {
		client := clientWith(t, c.Endpoints()[0], streams)
		for name, req := range map[string]*pb.RangeRequest{
			"all":          whole,
			"keys only":    {Key: []byte("k"), RangeEnd: []byte("l"), KeysOnly: true},
			"a limit":      {Key: []byte("k"), RangeEnd: []byte("l"), Limit: 777},
			"a small one":  {Key: []byte("k"), RangeEnd: []byte("l"), Limit: 3},
			"an old one":   {Key: []byte("k"), RangeEnd: []byte{0}, Revision: 5},
			"nothing":      {Key: []byte("x"), RangeEnd: []byte("y")},
			"serializable": {Key: []byte("k"), RangeEnd: []byte("l"), Serializable: true},
		} {
			t.Run(server+", "+name, func(t *testing.T) {
				want, err := clientv3.RetryKVClient(plain).Range(t.Context(), req)
				if err != nil {
					t.Fatal(err)
				}
				// What is written meanwhile must not be seen.
				meanwhile := func() {
					if _, err := plain.Put(t.Context(), "k999999", "new"); err != nil {
						t.Error(err)
					}
					if _, err := plain.Delete(t.Context(), "k999999"); err != nil {
						t.Error(err)
					}
				}
				got, head, err := read(t.Context(), etcd.Reader{Client: client, Timeout: time.Minute}, req, meanwhile)
				if err != nil || len(got) != len(want.Kvs) || head.Count != want.Count || head.More != want.More {
					t.Fatalf("%d keys, count %d, more %t, %v; want %d, %d, %t", len(got), head.GetCount(), head.GetMore(), err, len(want.Kvs), want.Count, want.More)
				}
				for i, kv := range want.Kvs {
					if got[i] != string(kv.Key) {
						t.Fatalf("key %d is %q, want %q", i, got[i], kv.Key)
					}
				}
			})
		}
	}
	if _, _, err := read(t.Context(), etcd.Reader{Client: clientWith(t, c.Endpoints()[0], unknown), Timeout: time.Minute, StreamOnly: true}, whole, nil); status.Code(err) != codes.Unimplemented {
		t.Errorf("streams only: %v", err)
	}
}

// A full disk can have room again at the next write. The output would then lack keys without an error.
func TestReaderEndsAtTheFirstErrorOfItsSink(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	etcdtest.Fill(t, clientWith(t, c.Endpoints()[0], nil), "k", 2000, 10)
	full := errors.New("no space left on device")
	for server, streams := range map[string]streams{"streams": nil, "pages": unknown} {
		r, calls := etcd.Reader{Client: clientWith(t, c.Endpoints()[0], streams)}, 0
		err := r.Read(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, etcd.Sink{
			Head: func(*pb.RangeResponse) error { return nil },
			Pairs: func([]*mvccpb.KeyValue) error {
				calls++
				if calls == 2 {
					return full
				}
				return nil
			},
		})
		if !errors.Is(err, full) || calls != 2 {
			t.Errorf("%s: %v after %d calls", server, err, calls)
		}
	}
}

func TestReaderGetsLargeValuesAfterSmallOnes(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{Members: 1}).Endpoints()[0]
	client, cost := etcdtest.MeteredClient(t, endpoint)
	etcdtest.Fill(t, client, "a", 200, 10)
	for i := range 20 {
		etcdtest.PutEach(t, client, 1, strings.Repeat("x", 1<<20), func(int) string { return fmt.Sprint("b", i) })
	}
	all := &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte{0}}
	cost.Take()
	keys, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: time.Minute}, all, nil)
	if requests, _ := cost.Take(); err != nil || len(keys) != 220 || requests > 25 {
		t.Errorf("%d keys in %d requests, %v", len(keys), requests, err)
	}

	t.Run("also within the limit of the user", func(t *testing.T) {
		keys, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: time.Minute, MaxRecvBytes: 5 << 20}, all, nil)
		if err != nil || len(keys) != 220 {
			t.Errorf("%d keys, %v", len(keys), err)
		}
	})
}

func TestLongReaderShortensAPageThatIsTooSlow(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{Members: 1}).Endpoints()[0]
	direct := clientWith(t, endpoint, nil)
	etcdtest.Fill(t, direct, "a", 16, 10)
	etcdtest.Fill(t, direct, "b", 128, 10_000)
	link := faultproxy.NewTCP(t, endpoint)
	link.Set(faultproxy.Faults{ToClient: faultproxy.Flow{StallAfter: 500_000}})
	failures := 0
	speedUp := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		if err != nil {
			failures++
			link.Set(faultproxy.Faults{})
		}
		return err
	}
	options := []grpc.DialOption{grpc.WithChainUnaryInterceptor(speedUp), grpc.WithChainStreamInterceptor(unknown)}
	client := etcdtest.ClientOf(t, clientv3.Config{Endpoints: []string{link.Addr()}, DialOptions: options})
	keys, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: 10 * time.Second}, &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("c")}, nil)
	if err != nil || len(keys) != 144 || failures == 0 {
		t.Errorf("%d keys after %d failed requests, %v", len(keys), failures, err)
	}
}

func TestReaderNamesTheRevisionThatWasCompacted(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	client := clientWith(t, c.Endpoints()[0], unknown)
	etcdtest.Fill(t, client, "k", 500, 10)
	compact := func() {
		resp, err := client.Put(t.Context(), "other", "x")
		if err == nil {
			_, err = client.Compact(t.Context(), resp.Header.Revision)
		}
		if err != nil {
			t.Error(err)
		}
	}
	_, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: time.Minute}, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, compact)
	if !errors.Is(err, rpctypes.ErrCompacted) || !strings.Contains(err.Error(), `last key read: "k000015"`) {
		t.Errorf("error %v", err)
	}
}

// A stream that is running has its revision taken away like one that begins.
func TestReaderNamesTheRevisionThatWasCompactedInMidStream(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	for server, streams := range map[string]streams{"streams": nil, "pages": unknown} {
		t.Run(server, func(t *testing.T) {
			client := clientWith(t, c.Endpoints()[0], streams)
			etcdtest.Fill(t, client, "k", 4000, 10_000) // more than a server sends ahead
			var last string
			compacted := false
			err := (&etcd.Reader{Client: client, Timeout: time.Minute}).Read(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, etcd.Sink{
				Head: func(*pb.RangeResponse) error { return nil },
				Pairs: func(kvs []*mvccpb.KeyValue) error {
					first := last == ""
					last = string(kvs[len(kvs)-1].Key)
					if first || compacted {
						return nil // the head, or what was on its way
					}
					compacted = true
					resp, err := client.Put(t.Context(), "other", "x")
					if err == nil {
						_, err = client.Compact(t.Context(), resp.Header.Revision)
					}
					return err
				},
			})
			if !errors.Is(err, rpctypes.ErrCompacted) || !strings.Contains(err.Error(), fmt.Sprintf("last key read: %q", last)) || last < "k000016" {
				t.Errorf("error %v, last key %q", err, last)
			}
		})
	}
}

// A learner has no streams, and answers serializable requests alone.
func TestReaderReadsALearner(t *testing.T) {
	var joining *embed.Config
	c := etcdtest.Start(t, embedded.Options{Members: 2, Configure: func(i int, cfg *embed.Config) {
		etcdtest.Elections(i, cfg)
		if i == 1 {
			joining = cfg
		}
	}})
	voter, learner := c.Members[0], c.Members[1]
	client := clientWith(t, voter.Endpoint(), nil)
	etcdtest.Fill(t, client, "k", 1000, 10)
	// Where the removed one led, what reaches the other before it leads is lost.
	etcdtest.Until(t, "the second member is removed", func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err := client.MemberRemove(ctx, learner.ID())
		return err == nil || errors.Is(err, rpctypes.ErrMemberNotFound)
	})
	learner.Stop()
	if err := os.RemoveAll(learner.DataDir()); err != nil {
		t.Fatal(err)
	}
	etcdtest.Until(t, "the learner is added", func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err := client.MemberAddAsLearner(ctx, []string{learner.PeerURL()})
		return err == nil || errors.Is(err, rpctypes.ErrPeerURLExist)
	})
	joining.ClusterState = embed.ClusterStateFlagExisting
	if err := learner.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	req := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Serializable: true}
	etcdtest.Until(t, "the learner has all keys", func(ctx context.Context) bool {
		keys, _, err := read(ctx, etcd.Reader{Client: clientWith(t, learner.Endpoint(), nil), Timeout: time.Minute}, req, nil)
		return err == nil && len(keys) == 1000
	})
}

func TestReaderGivesUpWhenNothingArrives(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	etcdtest.Fill(t, clientWith(t, c.Endpoints()[0], nil), "k", 1000, 10)
	stuck := func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		if strings.HasSuffix(method, "RangeStream") {
			<-ctx.Done()
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		return open(ctx, desc, cc, method, opts...)
	}
	client := clientWith(t, c.Endpoints()[0], stuck)
	_, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: 2 * time.Second}, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}, nil)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error %v", err)
	}
}

// A member that is cut off lacks the newer revisions, and still has those that the others have compacted.
func TestASerializableReadFindsTheMemberWithItsRevision(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{Members: 1}).Endpoints()[0]
	etcdtest.Fill(t, clientWith(t, endpoint, nil), "k", 3000, 10)
	for _, refusal := range []error{rpctypes.ErrGRPCFutureRev, rpctypes.ErrGRPCCompacted} {
		for _, streamOnly := range []bool{false, true} {
			requests := 0 // every second one reaches the other member
			unary := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				requests++
				if requests%2 == 0 {
					return refusal
				}
				return invoke(ctx, method, req, reply, cc, opts...)
			}
			stream := func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, grpc.Streamer, ...grpc.CallOption) (grpc.ClientStream, error) {
				return nil, refusal
			}
			options := []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
			client := etcdtest.ClientOf(t, clientv3.Config{Endpoints: []string{endpoint, faultproxy.NewTCP(t, endpoint).Addr()}, DialOptions: options})
			req := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Serializable: true}
			keys, _, err := read(t.Context(), etcd.Reader{Client: client, Timeout: time.Minute, StreamOnly: streamOnly}, req, nil)
			if err != nil || len(keys) != 3000 {
				t.Errorf("%v, only streams: %t: %d keys, %v", refusal, streamOnly, len(keys), err)
			}
		}
	}
}
