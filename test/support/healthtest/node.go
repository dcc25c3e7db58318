package healthtest

import (
	"context"
	"net"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// OnNode returns the cluster and the members of facts, as gathered on a node whose etcd is a static pod.
func OnNode(t *testing.T, facts cluster.Facts) cluster.Facts {
	t.Helper()
	access := ask.Access{Dial: func(context.Context, string) (ask.Client, error) { return nil, net.ErrClosed }}
	node := &access.Local.Node
	node.Etcd.Manager, node.DataDir, node.PeerURLs = distro.Kubelet, "/var/lib/etcd", []string{"https://127.0.0.1:2380"}
	gathered, err := ask.Gather(t.Context(), access, []string{"127.0.0.1:2379"}, cluster.Options{})
	if err != nil {
		t.Fatal(err)
	}
	gathered.Time, gathered.Cluster, gathered.Members = facts.Time, facts.Cluster, facts.Members
	return gathered
}
