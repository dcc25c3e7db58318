package snapshot_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// faultKeys of faultValue bytes make a database of several parts.
const (
	faultKeys  = 300
	faultValue = 64 << 10
	faultSize  = faultKeys * faultValue
)

// world is a cluster and a bucket, each behind a proxy that can cause faults.
type world struct {
	members *embedded.Cluster
	server  *s3test.Server
	etcd    *faultproxy.TCP  // in front of the first member
	s3      *faultproxy.HTTP // in front of the store
	url     string
	direct  store.Store // without the proxy
	runs    repository.Runs
}

// newWorld creates the proxies and a separate repository for a cluster and a server that
// several cases share.
func newWorld(t *testing.T, members *embedded.Cluster, server *s3test.Server) *world {
	t.Helper()
	w := &world{members: members, server: server, runs: repository.Runs{Dir: t.TempDir()}}
	w.etcd = faultproxy.NewTCP(t, members.Endpoints()[0])
	w.s3 = faultproxy.NewHTTP(t, server.URL)
	w.url = "s3://" + server.Bucket(t) + "/repo/"
	w.direct = w.open(t, store.Options{Endpoint: server.URL})
	return w
}

func (w *world) open(t *testing.T, opts store.Options) store.Store {
	t.Helper()
	s, err := store.Open(t.Context(), w.url, opts)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// options returns the options of a save with several parts.
func (w *world) options() snapshot.SaveOptions {
	return snapshot.SaveOptions{Runs: w.runs, PartSize: store.MinPartSize, Parallel: 2, MaxDuration: 5 * time.Minute, Now: time.Now}
}

// save saves a backup without the proxies.
func (w *world) save(t *testing.T) *snapshot.Saved {
	t.Helper()
	saved, err := snapshot.Save(t.Context(), source(w.members.Endpoints()[0]), w.direct, w.options())
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

// backups lists the backups, and counts the invalid ones.
func (w *world) backups(t *testing.T) (all []*repository.Backup, fake int) {
	t.Helper()
	all, err := repository.List(t.Context(), w.direct, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range all {
		v, err := verify.Backup(t.Context(), w.direct, b, verify.Options{NoRecord: true, Now: time.Now, Scratch: t.TempDir()})
		if err != nil || !v.OK {
			t.Errorf("%s is listed but is not a valid backup: %+v, %v", b.Name, v, err)
			fake++
		}
	}
	return all, fake
}

// leftovers counts unfinished uploads and data without a manifest.
func (w *world) leftovers(t *testing.T) int {
	t.Helper()
	uploads, err := w.direct.Uploads(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	objects, err := w.direct.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	manifests := map[string]bool{}
	for _, o := range objects {
		if base, ok := strings.CutSuffix(o.Key, ".json"); ok {
			manifests[base] = true
		}
	}
	n := len(uploads)
	for _, u := range uploads {
		t.Logf("left: upload %s", u.Key)
	}
	for _, o := range objects {
		base, _, _ := strings.Cut(o.Key, ".")
		if !manifests[base] {
			t.Logf("left: %s", o.Key)
			n++
		}
	}
	return n
}

// aftermath is the state after a fault.
type aftermath struct{ found, lost, fake, left int }

// settle checks after a fault that no backup was lost, that no invalid backup is listed,
// and that the next run succeeds and removes all leftovers.
func (w *world) settle(t *testing.T, before *snapshot.Saved) aftermath {
	t.Helper()
	w.etcd.Set(faultproxy.Faults{})
	w.s3.Clear()
	var a aftermath
	all, fake := w.backups(t)
	a.found, a.fake = len(all), fake
	if _, err := repository.Find(all, before.Manifest.Name, false); err != nil {
		t.Errorf("the earlier backup is lost: %v", err)
		a.lost++
	}
	w.save(t)
	a.left = w.leftovers(t)
	if a.left != 0 {
		t.Errorf("%d leftovers after the next run", a.left)
	}
	return a
}

// bigCluster starts a member with a database of several parts.
func bigCluster(t *testing.T) *embedded.Cluster {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()[0])
	value := strings.Repeat("0123456789abcdef", faultValue/16)
	for i := range faultKeys {
		if _, err := client.Put(t.Context(), fmt.Sprintf("/registry/big/%04d", i), value); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// tampered is a member whose snapshot stream is changed on the way.
type tampered struct {
	pb.UnimplementedMaintenanceServer
	behind pb.MaintenanceClient
	change func(all [][]byte) [][]byte
}

// Snapshot serves the changed snapshot of the member.
func (s *tampered) Snapshot(req *pb.SnapshotRequest, out grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	in, err := s.behind.Snapshot(out.Context(), req)
	if err != nil {
		return err
	}
	var all [][]byte
	for {
		resp, err := in.Recv()
		if err != nil {
			break
		}
		all = append(all, resp.Blob)
	}
	for _, blob := range s.change(all) {
		if err := out.Send(&pb.SnapshotResponse{Blob: blob}); err != nil {
			return err
		}
	}
	return nil
}

// tamperedClient is a client that gets its snapshots from another connection.
type tamperedClient struct {
	*clientv3.Client
	conn *grpc.ClientConn
}

func (c *tamperedClient) ActiveConnection() *grpc.ClientConn { return c.conn }

// tamper returns the member at endpoint with changed snapshots.
func tamper(t *testing.T, endpoint string, change func(all [][]byte) [][]byte) snapshot.Source {
	t.Helper()
	behind := etcdtest.Client(t, endpoint)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterMaintenanceServer(server, &tampered{behind: pb.NewMaintenanceClient(behind.ActiveConnection()), change: change})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return snapshot.Source{Endpoints: []string{endpoint}, Dial: func(_ context.Context, endpoint string) (snapshot.Client, error) {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		return &tamperedClient{c, conn}, err
	}}
}
