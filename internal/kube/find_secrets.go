package kube

import (
	"bytes"
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

const secretsDir = "/secrets/"

// IsUsualSecret reports whether a key is that of a Secret below a usual prefix. Below another one, only a [Finder] can
// tell, because other programs have secrets, too.
func IsUsualSecret(key []byte) bool {
	prefix, _, found := bytes.Cut(key, []byte(secretsDir))
	return found && slices.Contains(UsualPrefixes(), string(prefix))
}

// MayHoldSecrets reports whether a live cluster has a Secret, or the data of an API server, which can store one at any time.
// Its requests need no quorum.
func MayHoldSecrets(ctx context.Context, kv Getter) (bool, error) {
	stored := storedKeys{kv}
	for _, prefix := range UsualPrefixes() {
		resp, err := stored.Get(ctx, prefix+secretsDir, clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		if err != nil || len(resp.Kvs) > 0 {
			return err == nil, err
		}
	}
	prefixes, _, err := DiscoverAll(ctx, stored, stored.readRange)
	return len(prefixes) > 0, err
}

// storedKeys reads what one member has stored.
type storedKeys struct{ kv Getter }

// Get implements Getter.
func (s storedKeys) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return s.kv.Get(ctx, key, append(opts, clientv3.WithSerializable())...)
}

// readRange is a RangeReader.
func (s storedKeys) readRange(ctx context.Context, from, end string, keysOnly bool, visit func(key, value []byte)) error {
	get := func(from, end string, limit int64) (*clientv3.GetResponse, error) {
		opts := []clientv3.OpOption{clientv3.WithRange(end), clientv3.WithLimit(limit)}
		if keysOnly {
			opts = append(opts, clientv3.WithKeysOnly())
		}
		return s.Get(etcd.ForPage(ctx), from, opts...)
	}
	pager := etcd.Pager{From: from, End: end}
	for {
		page, err := pager.Next(get)
		if err != nil || len(page.Kvs) == 0 {
			return err
		}
		for _, kv := range page.Kvs {
			visit(kv.Key, kv.Value)
		}
	}
}
