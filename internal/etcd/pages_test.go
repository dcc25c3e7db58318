package etcd_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// meteredServer is an etcd with a client like that of a command.
type meteredServer struct {
	*etcdtest.Server
	t      *testing.T
	client *clientv3.Client
}

func startMetered(t *testing.T, program reference.Program) *meteredServer {
	t.Helper()
	server := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Members[0]
	cfg, err := etcd.Config{Endpoints: []string{server.Endpoint}}.Client()
	if err != nil {
		t.Fatal(err)
	}
	return &meteredServer{server, t, etcdtest.ClientOf(t, cfg)}
}

// counter returns the sum of a metric over its labels.
func (s *meteredServer) counter(name string) (sum int) {
	page, ok := s.Get(s.t.Context(), "/metrics")
	if !ok {
		s.t.Fatal("etcd has no metrics")
	}
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, name) {
			n, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64) // a test of the sum fails then
			sum += int(n)
		}
	}
	return sum
}

// readCost is what a read has returned, and what etcd has done for it.
type readCost struct{ keys, bytes, largest, requests, built int }

func (s *meteredServer) read(reader etcd.Reader, req *pb.RangeRequest) (c readCost) {
	s.t.Helper()
	const requests, built = "grpc_server_started_total", "etcd_network_client_grpc_sent_bytes_total"
	c.requests, c.built = -s.counter(requests), -s.counter(built)
	reader.Client, reader.Timeout, req.Key, req.RangeEnd = s.client, time.Minute, []byte("/"), []byte("0")
	err := reader.Read(s.t.Context(), req, etcd.Sink{
		Head: func(*pb.RangeResponse) error { return nil },
		Pairs: func(kvs []*mvccpb.KeyValue) error {
			size := proto.Size(&pb.RangeResponse{Kvs: kvs})
			c.keys, c.bytes, c.largest = c.keys+len(kvs), c.bytes+size, max(c.largest, size)
			return nil
		},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	c.requests, c.built = c.requests+s.counter(requests), c.built+s.counter(built)
	return c
}

func TestLongSmallKeysNeedFewRequests(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, program := range []reference.Program{reference.Etcd35, reference.Etcd36, reference.Etcd37} {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			s := startMetered(t, program)
			for first := 0; first < 100_000; first += 10_000 { // each part has its own timeout
				etcdtest.PutEach(t, s.client, 10_000, "value", func(i int) string { return longName(first + i) })
			}
			for _, tc := range []struct {
				req            *pb.RangeRequest
				keys, requests int
			}{
				{&pb.RangeRequest{}, 100_000, 25},
				{&pb.RangeRequest{KeysOnly: true}, 100_000, 25},
				{&pb.RangeRequest{Limit: 500}, 500, 5},
			} {
				if got := s.read(etcd.Reader{}, tc.req); got.keys != tc.keys || got.requests < 1 || got.requests > tc.requests || 10*got.built > 11*got.bytes {
					t.Errorf("%v: %+v", tc.req, got)
				}
			}
		})
	}
}

func TestALargePageIsRefused(t *testing.T) {
	t.Parallel()
	s := startMetered(t, reference.Etcd36)
	etcdtest.Fill(t, s.client, "/a/", 2000, 10)
	for i := range 80 {
		etcdtest.PutEach(t, s.client, 1, strings.Repeat("x", 300_000), func(int) string { return fmt.Sprint("/b/", i) })
	}
	const keys = 2080
	if got := s.read(etcd.Reader{}, &pb.RangeRequest{}); got.keys != keys || got.largest > maxPage || got.built < got.bytes || 2*got.built > 5*got.bytes {
		t.Errorf("a reader: %+v", got)
	}

	var pager etcd.Pager
	for read := 0; read < keys; {
		page, err := pager.Next(func(from, end string, limit int64) (*clientv3.GetResponse, error) {
			return s.client.Get(etcd.ForPage(t.Context()), from, clientv3.WithRange(end), clientv3.WithLimit(limit))
		})
		if size := proto.Size((*pb.RangeResponse)(page)); err != nil || len(page.Kvs) == 0 || size > maxPage {
			t.Fatalf("a pager: %d bytes after %d keys, %v", size, read, err)
		}
		read += len(page.Kvs)
	}

	ahead := etcd.Reader{IsAhead: func() bool { return true }}
	if got := s.read(ahead, &pb.RangeRequest{}); got.keys != keys || got.largest > maxPage/etcd.ReadsAtOnce {
		t.Errorf("a reader that is ahead: %+v", got)
	}
}

// The proxy keeps the answer to a serializable request, and does not learn of what is written behind it.
func TestASerializableReadIgnoresTheCacheOfAProxy(t *testing.T) {
	t.Parallel()
	s, address, dir := startMetered(t, reference.Etcd36), porttest.Reserve(t), t.TempDir()
	proxy := process.Start(t, process.Command{Path: reference.Path(t, reference.Etcd36), Log: filepath.Join(dir, "log"), Args: []string{
		"grpc-proxy", "start", "--endpoints", s.Endpoint, "--listen-addr", address, "--advertise-client-url", address, "--data-dir", dir,
	}})
	proxy.Await(func(context.Context) bool { return strings.Contains(proxy.Log(), "started gRPC proxy") })
	etcdtest.Fill(t, s.client, "k", 100, 10)
	reader := etcd.Reader{Client: etcdtest.Client(t, address), Timeout: time.Minute}
	for _, limit := range []int64{20, 30} { // the first requests are equal, and the later ones differ
		req := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: limit, Serializable: true}
		if keys, _, err := read(t.Context(), reader, req, nil); err != nil || len(keys) != int(limit) {
			t.Fatalf("%d of %d keys, %v", len(keys), limit, err)
		}
		resp, err := s.client.Put(t.Context(), "other", "x")
		if err == nil {
			_, err = s.client.Compact(t.Context(), resp.Header.Revision)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
