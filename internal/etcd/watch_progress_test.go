package etcd_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// watchWithProgress starts a watch of the key "quiet". next returns its next response.
func watchWithProgress(t *testing.T, client *clientv3.Client, from int64) (watcher clientv3.Watcher, next func() clientv3.WatchResponse) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	watcher = etcd.NewProgressWatcher(client)
	t.Cleanup(func() { cancel(); _ = watcher.Close() })
	responses := etcd.Watch(ctx, watcher, "quiet", from)
	return watcher, func() clientv3.WatchResponse {
		t.Helper()
		resp, ok := <-responses
		if !ok || resp.Err() != nil {
			t.Fatalf("the watch has ended: %v, %v", resp.Err(), ctx.Err())
		}
		return resp
	}
}

func putKeys(t *testing.T, client *clientv3.Client, keys ...string) (revision int64) {
	t.Helper()
	for _, key := range keys {
		etcdtest.Until(t, "a write", func(ctx context.Context) bool {
			resp, err := client.Put(ctx, key, "")
			if err == nil {
				revision = resp.Header.Revision
			}
			return err == nil
		})
	}
	return revision
}

// By itself, this server reports the progress only after ten minutes.
func TestAQuietWatchOutlastsACompactionAndARestart(t *testing.T) {
	t.Parallel()
	server := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	client := etcdtest.Client(t, server.Endpoint)
	_, next := watchWithProgress(t, client, 0)
	compacted := putKeys(t, client, "quiet", "other", "other", "other")
	if _, err := client.Compact(t.Context(), compacted, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	for resp := next(); !resp.IsProgressNotify() || resp.Header.Revision < compacted; {
		resp = next()
	}
	server.Kill()
	server.Start()
	putKeys(t, client, "quiet")
	resp := next()
	for resp.IsProgressNotify() {
		resp = next()
	}
	if got := resp.Events[0].Kv.ModRevision; got != compacted+1 {
		t.Errorf("the first event after the restart has revision %d, want %d", got, compacted+1)
	}
}

// eagerServer answers each request for progress at once, like an old etcd. Its only event is older than its progress, and
// is sent when a second watch begins.
type eagerServer struct {
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	clusterID uint64
	asked     atomic.Int32
}

func (s *eagerServer) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: s.clusterID}}, nil
}

func (s *eagerServer) Watch(stream pb.Watch_WatchServer) error {
	header := &pb.ResponseHeader{Revision: 9}
	for watches := int64(0); ; {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		if req.GetProgressRequest() != nil {
			s.asked.Add(1)
			_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: clientv3.InvalidWatchID})
			continue
		}
		_ = stream.Send(&pb.WatchResponse{Header: header, WatchId: watches, Created: true})
		watches++
		if watches == 2 {
			_ = stream.Send(&pb.WatchResponse{Header: header, Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: 5}}}})
		}
	}
}

func TestProgressIsNotRequestedWhereItDoesHarm(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		clusterID uint64
		asked     int32
	}{"an old member is asked only before the watch": {1, 1}, "a proxy is never asked": {0, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			eager, server := &eagerServer{clusterID: tc.clusterID}, grpc.NewServer()
			pb.RegisterWatchServer(server, eager)
			pb.RegisterClusterServer(server, eager)
			go func() { _ = server.Serve(listener) }()
			t.Cleanup(server.Stop)

			watcher, next := watchWithProgress(t, etcdtest.Client(t, listener.Addr().String()), 1)
			sameStream := clientv3.WithRequireLeader(t.Context())
			if err := watcher.RequestProgress(sameStream); err != nil {
				t.Fatal(err)
			}
			watcher.Watch(sameStream, "other")
			if resp := next(); len(resp.Events) != 1 || eager.asked.Load() != tc.asked {
				t.Errorf("got %+v after %d requests, want the event after %d", resp, eager.asked.Load(), tc.asked)
			}
		})
	}
}

// etcd sends old events with a delay, which the progress of etcd 3.4.23 overtakes.
func TestLongProgressOvertakesNoEvent(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, program := range append(reference.Servers(), reference.Etcd34) {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			client := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Endpoints()...)
			putKeys(t, client, "quiet", "other")
			for range 20 {
				watcher, next := watchWithProgress(t, client, 1)
				if err := watcher.RequestProgress(clientv3.WithRequireLeader(t.Context())); err != nil {
					t.Fatal(err)
				}
				if resp := next(); len(resp.Events) != 1 {
					t.Fatalf("got %+v before the event", resp)
				}
			}
		})
	}
}
