package keyspace

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// Kubernetes implements [Source]. It may read the keys of other programs once; see [kube.DiscoverAll].
func (c *Cluster) Kubernetes(ctx context.Context) (prefixes []string, incomplete string, err error) {
	return kube.DiscoverAll(ctx, c, c.ReadRange, c.Likely...)
}

// GuessKubernetes is Kubernetes with a budget; see [kube.Discover].
func (c *Cluster) GuessKubernetes(ctx context.Context) (prefixes []string, incomplete string, err error) {
	return kube.Discover(ctx, c, c.Likely...)
}

// ReadRange is a [kube.RangeReader]. A search goes on after a compaction, because it shows no keys.
func (c *Cluster) ReadRange(ctx context.Context, from, end string, keysOnly bool, visit func(key, value []byte)) error {
	_, err := c.readOn(ctx, query{req: &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(end), KeysOnly: keysOnly}}, func(r *Record) error {
		visit(r.Key, r.Value)
		return nil
	})
	return err
}

// Prober returns a prober with the timeout and the consistency of the Cluster.
func (c *Cluster) Prober() kube.Prober {
	return kube.Prober{KV: c.Client, Timeout: c.Timeout, Serializable: c.Serializable}
}
