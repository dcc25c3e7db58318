package keyspace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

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

// FindAround adds to finder what shows whether a directory around keyPrefix is a prefix of
// Kubernetes: the first key of each resource. It needs one request for each directory.
// isDenied means that the user may not read one of them.
func (c *Cluster) FindAround(ctx context.Context, keyPrefix string, finder *kube.Finder) (isDenied bool, err error) {
	for _, dir := range kube.PossiblePrefixes(keyPrefix) {
		err := c.findAt(ctx, dir, finder)
		if errors.Is(err, rpctypes.ErrPermissionDenied) {
			isDenied = true
		} else if err != nil {
			return false, fmt.Errorf("look for Kubernetes objects under %s/: %w", dir, err)
		}
	}
	return isDenied, nil
}

func (c *Cluster) findAt(ctx context.Context, prefix string, finder *kube.Finder) error {
	const moreSecrets = 100 // other programs have secrets too, and may have written the first ones
	secrets, hasSecrets := prefix+"/secrets/", false
	for dirs := range slices.Chunk(kube.ResourceDirs(prefix), MaxVersions) {
		first, err := c.firstKeys(ctx, dirs, 1)
		if err != nil {
			return err
		}
		for _, kv := range first {
			finder.Add(kv.Key, kv.Value)
			hasSecrets = hasSecrets || strings.HasPrefix(string(kv.Key), secrets)
		}
	}
	if !hasSecrets || slices.Contains(finder.Prefixes(), prefix) {
		return nil
	}
	more, err := c.firstKeys(ctx, []string{secrets}, moreSecrets)
	for _, kv := range more {
		finder.Add(kv.Key, kv.Value)
	}
	return err
}

// firstKeys returns the first n keys of each directory. It uses one transaction, unless the
// server refuses that, as kine does, and etcd with a low --max-txn-ops.
func (c *Cluster) firstKeys(ctx context.Context, dirs []string, n int64) (all []*mvccpb.KeyValue, err error) {
	opts := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithLimit(n)}
	var gets []clientv3.Op
	for _, dir := range dirs {
		gets = append(gets, clientv3.OpGet(dir, c.withConsistency(opts...)...))
	}
	bounded, cancel := c.timeout(ctx)
	defer cancel()
	resp, err := c.Client.Txn(bounded).Then(gets...).Commit()
	if err == nil {
		for _, r := range resp.Responses {
			all = append(all, r.GetResponseRange().GetKvs()...)
		}
	}
	if err == nil || bounded.Err() != nil || errors.Is(err, rpctypes.ErrPermissionDenied) {
		return all, err
	}
	for _, dir := range dirs {
		resp, err := c.Get(ctx, dir, opts...)
		if err != nil {
			return nil, err
		}
		all = append(all, resp.Kvs...)
	}
	return all, nil
}
