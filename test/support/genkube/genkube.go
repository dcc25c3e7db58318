// Package genkube generates any number of Kubernetes objects, for tests and benchmarks. They have
// metadata and a meaningless content.
package genkube

import (
	"context"
	"fmt"
	"math/rand/v2"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/objects/sample"
)

// kind is a resource and its share of the objects.
type kind struct {
	apiVersion, name string
	path             string // relative to the prefix
	share            int    // number in 1,000 objects
	valueBytes       int    // size of its spec and status
	namespaced       bool
	json             bool // custom resources are stored as JSON
}

// kinds returns the resources of a control plane with typical shares.
func kinds() []kind {
	return []kind{
		{"v1", "Pod", "pods", 200, 2400, true, false},
		{"events.k8s.io/v1", "Event", "events", 300, 500, true, false},
		{"apps/v1", "ReplicaSet", "replicasets", 90, 1200, true, false},
		{"apps/v1", "Deployment", "deployments", 60, 1200, true, false},
		{"v1", "ConfigMap", "configmaps", 80, 900, true, false},
		{"v1", "ServiceAccount", "serviceaccounts", 50, 60, true, false},
		{"discovery.k8s.io/v1", "EndpointSlice", "endpointslices", 50, 400, true, false},
		{"coordination.k8s.io/v1", "Lease", "leases", 40, 100, true, false},
		{"v1", "Node", "minions", 10, 4000, false, false},
		{"example.com/v1", "Widget", "example.com/widgets", 20, 300, true, true},
		{"v1", "Secret", "secrets", 100, 0, true, false},
	}
}

// Objects returns n objects of mixed kinds. One Secret in three is in clear text;
// sample.Keys encrypt the others. The same seed returns the same objects.
func Objects(n int, seed uint64) ([]sample.Object, error) {
	g := generator{rand: rand.New(rand.NewPCG(seed, seed)), keys: sample.Keys(seed)}
	weighted := make([]kind, 0, 1000)
	for _, k := range kinds() {
		for range k.share {
			weighted = append(weighted, k)
		}
	}
	g.rand.Shuffle(len(weighted), func(i, j int) { weighted[i], weighted[j] = weighted[j], weighted[i] })
	objects := make([]sample.Object, n)
	for i := range objects {
		var err error
		objects[i], err = g.object(weighted[i%len(weighted)], i)
		if err != nil {
			return nil, err
		}
	}
	return objects, nil
}

// batch is the number of objects in a transaction. etcd allows 128 operations by
// default.
const batch = 100

// Fill writes the objects to a cluster.
func Fill(ctx context.Context, kv clientv3.KV, objects []sample.Object) error {
	for start := 0; start < len(objects); start += batch {
		var ops []clientv3.Op
		for _, o := range objects[start:min(start+batch, len(objects))] {
			ops = append(ops, clientv3.OpPut(o.Key, string(o.Value)))
		}
		if _, err := kv.Txn(ctx).Then(ops...).Commit(); err != nil {
			return fmt.Errorf("fill with sample objects: %w", err)
		}
	}
	return nil
}
