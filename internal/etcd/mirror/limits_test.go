package mirror_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestARefusedTransactionIsHalved(t *testing.T) {
	t.Parallel()
	checkLimits(t, reference.Etcd37)
}

func TestLongARefusedTransactionIsHalvedOnOlderServers(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for _, program := range reference.OlderServers() {
		t.Run(string(program), func(t *testing.T) { checkLimits(t, program) })
	}
}

func checkLimits(t *testing.T, program reference.Program) {
	from := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Endpoints()...)
	etcdtest.Fill(t, from, "a/", 100, 10<<10)
	for name, tc := range map[string]struct {
		flags     []string
		sendLimit int
	}{
		"operations":          {flags: []string{"--max-txn-ops=4"}},
		"bytes":               {flags: []string{"--max-request-bytes=32768"}}, // gRPC refuses the largest ones, and etcd the others
		"bytes of the client": {sendLimit: 32 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			endpoints := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program, Flags: tc.flags}).Endpoints()
			to := etcdtest.ClientOf(t, clientv3.Config{Endpoints: endpoints, MaxCallSendMsgSize: tc.sendLimit})
			p := &pair{t: t, from: from, to: to, change: func(m *mirror.Mirror) { m.MaxTxnOps = 128 }}
			if err := p.copyOnce(); err != nil {
				t.Errorf("make-mirror: %v", err)
			}
			back, err := putBack(t, from, to, "a/")
			if err != nil || back.Created != 100 || !maps.Equal(content(t.Context(), from, "a/"), content(t.Context(), to, "a/")) {
				t.Errorf("put-back: %+v, %v", back, err)
			}
			if name == "operations" {
				return
			}
			put(t, from, "large", strings.Repeat("x", 64<<10))
			if _, err := putBack(t, from, to, "large"); err == nil || !strings.Contains(err.Error(), `"large"`) || !strings.Contains(hint.Of(err), "--max-request-bytes") {
				t.Errorf("a key above the limit: %v; next: %q", err, hint.Of(err))
			}
		})
	}
}

func putBack(t *testing.T, from, to *clientv3.Client, prefix string) (mirror.Outcome, error) {
	p := &mirror.PutBack{
		From: keyspace.Side{Source: &keyspace.Cluster{Client: from}, Range: keyspace.Range{Prefix: prefix}},
		To:   &keyspace.Cluster{Client: to, Timeout: time.Minute},
	}
	err := p.Plan(t.Context())
	if err == nil {
		err = p.Write(t.Context())
	}
	return p.Outcome, err
}

// copyOnce runs the mirror until its first copy is complete, and checks that copy.
func (p *pair) copyOnce() error {
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	m := p.mirror()
	m.Note = func(format string, _ ...any) {
		if strings.Contains(format, "is complete") {
			cancel()
		}
	}
	if _, err := m.Prepare(ctx); err != nil {
		return err
	}
	if err := m.Run(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	if !maps.Equal(content(p.t.Context(), p.from, "a/"), content(p.t.Context(), p.to, "b/")) {
		return errors.New("the destination differs")
	}
	return nil
}

func TestACompactionDuringTheFirstCopyRestartsIt(t *testing.T) {
	t.Parallel()
	checkCompactions(t, reference.Etcd37)
}

func TestLongACompactionDuringTheFirstCopyRestartsItOnOlderServers(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for _, program := range reference.OlderServers() {
		t.Run(string(program), func(t *testing.T) { checkCompactions(t, program) })
	}
}

func checkCompactions(t *testing.T, program reference.Program) {
	const keys = 3000 // more than the first response has
	for _, side := range []string{"source", "destination"} {
		t.Run(side, func(t *testing.T) {
			var compactions [2]atomic.Int64
			p := &pair{
				t: t, from: compactedClient(t, program, &compactions[0]), to: compactedClient(t, program, &compactions[1]),
				change: func(m *mirror.Mirror) { m.MaxTxnOps = 128 },
			}
			left := &compactions[map[string]int{"source": 0, "destination": 1}[side]]
			etcdtest.PutEach(t, p.from, keys, "new", func(i int) string { return fmt.Sprint("a/", i) })
			etcdtest.PutEach(t, p.to, keys, "old", func(i int) string { return fmt.Sprint("b/", i) })

			left.Store(1)
			load, err := p.mirror().Measure(t.Context())
			if want, _ := p.mirror().Measure(t.Context()); err != nil || load != want || left.Load() >= 0 {
				t.Errorf("measured %+v, %v; want %+v", load, err, want)
			}
			left.Store(1000)
			if err := p.copyOnce(); !errors.Is(err, rpctypes.ErrCompacted) || !strings.Contains(hint.Of(err), "smaller --prefix") || left.Load() < 990 {
				t.Errorf("with endless compactions: %v; next: %q", err, hint.Of(err))
			}
			left.Store(2)
			if err := p.copyOnce(); err != nil || left.Load() >= 0 {
				t.Errorf("got %v, with %d compactions left", err, left.Load())
			}
		})
	}
}

// compactedClient returns the client of a new server. While left is positive, the server is compacted after each incomplete page.
func compactedClient(t *testing.T, program reference.Program, left *atomic.Int64) *clientv3.Client {
	endpoints := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Endpoints()
	other := etcdtest.Client(t, endpoints...)
	compact := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, req, reply, conn, opts...)
		if page, ok := reply.(*pb.RangeResponse); !ok || !page.More || left.Add(-1) < 0 {
			return err
		}
		resp, err := other.Put(ctx, "other", "x")
		if err == nil {
			_, err = other.Compact(ctx, resp.Header.Revision)
		}
		return err
	}
	return etcdtest.ClientOf(t, clientv3.Config{Endpoints: endpoints, DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(compact)}})
}
