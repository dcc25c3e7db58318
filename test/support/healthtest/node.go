package healthtest

import (
	"context"
	"net"
	"testing"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// OnNode returns the cluster and the members of facts, as gathered on a node whose etcd is a static pod.
func OnNode(t *testing.T, facts health.Facts) health.Facts {
	t.Helper()
	doors := health.Doors{Dial: func(context.Context, string) (health.Client, error) { return nil, net.ErrClosed }}
	node := &doors.Local.Node
	node.Etcd.Manager, node.DataDir, node.PeerURLs = distro.Kubelet, "/var/lib/etcd", []string{"https://127.0.0.1:2380"}
	gathered, err := health.Gather(t.Context(), doors, []string{"127.0.0.1:2379"}, health.Options{})
	if err != nil {
		t.Fatal(err)
	}
	gathered.Time, gathered.Cluster, gathered.Members = facts.Time, facts.Cluster, facts.Members
	return gathered
}
