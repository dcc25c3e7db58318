package archiver_test

import (
	"context"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
)

func TestAnEndpointOfAnotherClusterIsSkipped(t *testing.T) {
	t.Parallel()
	r, other := newRig(t, 1), etcdtest.NewServers(t, etcdtest.ServerOptions{})
	r.Source.Endpoints = append(r.Source.Endpoints, other.Endpoints()...)
	stop := start(t, r.Options)
	r.awaitLog()
	other.Start()
	r.awaitArchived(r.write(1))
	_, err := r.client.Delete(t.Context(), archiver.LockKey+"/", clientv3.WithPrefix()) // the run must get the lock again
	fail(t, err)
	etcdtest.Until(t, "a warning", func(context.Context) bool { return r.reported("skipping " + other.Endpoints()[0]) })
	r.awaitArchived(r.write(1))
	r.servers.Members[0].Kill() // the other cluster must not count as its replacement
	etcdtest.Until(t, "a refusal", func(context.Context) bool { return r.reported("to archive that one") || r.reported("acquire lock") })
	r.servers.Members[0].Start()
	r.awaitArchived(r.write(1))
	fail(t, stop())
	if now, err := etcdtest.Client(t, other.Endpoints()...).Get(t.Context(), "a"); err != nil || now.Header.Revision != 1 {
		t.Errorf("the other cluster was changed: %v, %v", now, err)
	}
}
