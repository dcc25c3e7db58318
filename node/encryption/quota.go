package encryption

import (
	"bytes"
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// RewriteLoad returns what the rewrite of the Secrets adds to etcd. Those that have the key already stay as they are. key
// is "" if it has yet to be created.
func RewriteLoad(ctx context.Context, from keyspace.Source, prefixes []string, key string) (load etcd.Load, _ error) {
	const sealing = 80 // bytes of the prefix, the nonce and the tag
	sealed := []byte("k8s:enc:secretbox:v1:" + key + ":")
	if len(prefixes) == 0 {
		prefixes = kube.UsualPrefixes()
	}
	for _, prefix := range prefixes {
		_, err := from.Each(ctx, keyspace.Range{Prefix: prefix + "/secrets/"}, func(r *keyspace.Record) error {
			if !bytes.HasPrefix(r.Value, sealed) {
				load.Add(len(r.Key) + len(r.Value) + sealing)
			}
			return nil
		})
		if err != nil {
			return load, err
		}
	}
	return load, nil
}

// GuardQuota is the last check before a run. It does not hold up the start of an API server that is stopped.
func (p *Plan) GuardQuota(ctx context.Context) error {
	if p.Node == "" {
		return nil
	}
	return p.checkQuota(ctx, p.Key)
}

// checkQuota calls Options.CheckQuota.
func (o Options) checkQuota(ctx context.Context, key string) error {
	if o.CheckQuota == nil {
		return nil
	}
	return o.CheckQuota(ctx, key)
}

// isNoSpace reports whether etcd has refused a write with the alarm NOSPACE. The API server passes on only the text.
func isNoSpace(err error) bool {
	return err != nil && strings.Contains(err.Error(), rpctypes.ErrNoSpace.Error())
}
