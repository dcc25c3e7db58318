package mirror_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Between the plan and the writes, a person reads a question, and the clients go on.
func TestPutBackKeepsWhatHappensAfterThePlan(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{Configure: func(_ int, c *embed.Config) { c.MaxTxnOps = 8 }}).Endpoints()[0])
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"/ends", "/stays"} {
		lease, err := client.Grant(ctx, 3600)
		check(nil, err)
		check(client.Put(ctx, key, "old", clientv3.WithLease(lease.ID)))
	}
	for i := range 20 {
		check(client.Put(ctx, fmt.Sprint("/k", i), strings.Repeat("o", 100<<10)))
	}
	before, err := client.Get(ctx, "/", clientv3.WithPrefix())
	check(nil, err)
	check(client.Delete(ctx, "/", clientv3.WithPrefix()))
	check(client.Put(ctx, "/k1", "replaced"))
	check(client.Put(ctx, "/k2", "seen by the plan"))

	live := &keyspace.Cluster{Client: client, Timeout: time.Minute}
	p := &mirror.PutBack{From: keyspace.Side{Source: live, Range: keyspace.Range{Revision: before.Header.Revision}}, To: live}
	p.SaveReplaced = func(*keyspace.Record) error { return nil }
	check(nil, p.Plan(ctx))
	check(client.Put(ctx, "/k2", "new"))
	check(client.Put(ctx, "/k3", "new"))
	check(client.Revoke(ctx, clientv3.LeaseID(before.Kvs[0].Lease)))
	check(nil, p.Write(ctx))

	if want := (mirror.Outcome{Created: 18, Replaced: 1, NoLease: []string{"/ends"}, Changed: []string{"/k2", "/k3"}}); !reflect.DeepEqual(p.Outcome, want) {
		t.Errorf("got %+v, want %+v", p.Outcome, want)
	}
	after, err := client.Get(ctx, "/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if len(after.Kvs) != len(before.Kvs)-1 {
		t.Fatalf("%d keys", after.Count)
	}
	for i, got := range after.Kvs {
		want := before.Kvs[i+1]
		if key := string(want.Key); key == "/k2" || key == "/k3" {
			want.Value = []byte("new")
		}
		if string(got.Value) != string(want.Value) || got.Lease != want.Lease {
			t.Errorf("%s has another value or lease", got.Key)
		}
	}
}
