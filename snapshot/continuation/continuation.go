// Package continuation stores in a cluster which other clusters it continues, so that each save finds this, on any machine,
// and copies it into its manifest. timeline.Succession decides what follows from that.
//
// The key contains the ID of the new cluster. A rehearsal that is restored from a later backup has the key, too,
// but another ID, so it claims nothing.
package continuation

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// maxClaims limits the claims of a cluster. The manifests of the old clusters have the earlier ones.
const maxClaims = 16

// keyOf returns the key with the claims of a cluster.
func keyOf(cluster uint64) string { return "etcdkit/continues/" + output.ID(cluster) }

// Getter reads keys of a cluster.
type Getter interface {
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
}

// Read returns the claims of a running cluster, oldest first. It needs no quorum.
func Read(ctx context.Context, from Getter, cluster uint64) ([]timeline.Claim, error) {
	resp, err := from.Get(ctx, keyOf(cluster), clientv3.WithSerializable())
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", keyOf(cluster), err)
	}
	if len(resp.Kvs) == 0 {
		return nil, nil
	}
	return decode(cluster, resp.Kvs[0].Value)
}

// Write replaces the claims of a running cluster.
func Write(ctx context.Context, to clientv3.KV, cluster uint64, claims []timeline.Claim) error {
	value, err := json.Marshal(tidy(cluster, claims))
	if err == nil {
		_, err = to.Put(ctx, keyOf(cluster), string(value))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", keyOf(cluster), err)
	}
	return nil
}

// decode parses the value of a key. Its error does not quote the value.
func decode(cluster uint64, value []byte) ([]timeline.Claim, error) {
	var claims []timeline.Claim
	isInvalid := func(c timeline.Claim) bool { return len(c.ClusterID) != len(output.ID(0)) || c.Since.IsZero() }
	if json.Unmarshal(value, &claims) != nil || slices.ContainsFunc(claims, isInvalid) {
		return nil, fmt.Errorf("the key %s has a value that etcdkit did not write", keyOf(cluster))
	}
	return tidy(cluster, claims), nil
}

// tidy returns the last claim to each other cluster.
func tidy(cluster uint64, claims []timeline.Claim) (kept []timeline.Claim) {
	seen := map[string]bool{output.ID(cluster): true}
	for _, c := range slices.Backward(claims) {
		if !seen[c.ClusterID] && len(kept) < maxClaims {
			c.Since, c.Restored = c.Since.UTC(), c.Restored.UTC()
			seen[c.ClusterID], kept = true, append(kept, c)
		}
	}
	slices.Reverse(kept)
	return kept
}
