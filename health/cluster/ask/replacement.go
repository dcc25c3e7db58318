package ask

import (
	"context"
	"encoding/json"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// replacing returns the replacements in progress. It reads them only if the cluster has a learner, because each
// replacement begins with one. Without permission to read them, none are known.
func replacing(ctx context.Context, probes []*probe, opts cluster.Options) (all []cluster.Replacement) {
	voter := slices.IndexFunc(probes, func(p *probe) bool { return p.Speaks() })
	if voter < 0 || !slices.ContainsFunc(probes, func(p *probe) bool { return p.Listed && p.Learner }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	resp, err := probes[voter].client.Get(ctx, cluster.ReplacePrefix, clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return nil
	}
	for _, kv := range resp.Kvs {
		var r cluster.Replacement
		if json.Unmarshal(kv.Value, &r) == nil {
			all = append(all, r)
		}
	}
	return all
}
