package etcd_test

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// etcd 3.4.23 forgets its tokens at a restart, and refuses a login that comes with one of them.
func TestLongAWatchWithAPasswordOutlastsTheRestartOfAnOldServer(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	server := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd34}).Members[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, server.Endpoint), "secret")
	config := etcd.Config{Endpoints: []string{server.Endpoint}, DialTimeout: time.Minute, Auth: etcd.Auth{User: "root", Password: "secret"}}
	dial := func() *clientv3.Client {
		client, err := etcd.Dial(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	_, next := watchWithProgress(t, dial(), 0)
	for range 2 {
		putKeys(t, dial(), "other") // otherwise etcd applies the logins in its WAL again
		server.Stop()
		server.Start()
		written := putKeys(t, dial(), "quiet")
		if resp := next(); len(resp.Events) != 1 || resp.Events[0].Kv.ModRevision != written {
			t.Fatalf("got %+v, want the write of revision %d", resp, written)
		}
	}
}
