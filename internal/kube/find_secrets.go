package kube

import (
	"bytes"
	"context"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const secretsDir = "/secrets/"

// IsSecret reports whether a stored key and its value are a Secret of Kubernetes. Below an unusual prefix, the value must
// prove that, because other programs have secrets, too.
func IsSecret(key, value []byte) bool {
	prefix, _, found := bytes.Cut(key, []byte(secretsDir))
	if !found {
		return false
	}
	var f Finder
	f.Add(key, value)
	return slices.Contains(UsualPrefixes(), string(prefix)) || (len(f.Prefixes()) > 0 && IsBuiltInObject(string(prefix), key))
}

// HasSecrets reports whether a live cluster has a Secret, with a few requests that need no quorum. Unlike Discover, it
// finds an unusual prefix only in the first directories of the keyspace.
func HasSecrets(ctx context.Context, kv Getter) (bool, error) {
	const directories = 4
	first := func(from, to string) (key, value []byte, err error) {
		resp, err := kv.Get(ctx, from, clientv3.WithRange(to), clientv3.WithLimit(1), clientv3.WithSerializable())
		if err != nil || len(resp.Kvs) == 0 {
			return nil, nil, err
		}
		return resp.Kvs[0].Key, resp.Kvs[0].Value, nil
	}
	hasSecrets := func(prefix string) (bool, error) {
		key, value, err := first(prefix+secretsDir, clientv3.GetPrefixRangeEnd(prefix+secretsDir))
		return IsSecret(key, value), err
	}
	for _, prefix := range UsualPrefixes() {
		if found, err := hasSecrets(prefix); found || err != nil {
			return found, err
		}
	}
	from := "/"
	for range directories {
		key, _, err := first(from, clientv3.GetPrefixRangeEnd("/"))
		if key == nil {
			return false, err
		}
		top, _, isDirectory := strings.Cut(string(key[1:]), "/")
		if !isDirectory {
			from = string(key) + "\x00"
			continue
		}
		from = clientv3.GetPrefixRangeEnd("/" + top + "/")
		prefix, _, _, isObject := splitAtKind(key)
		if !isObject {
			prefix = "/" + top
		}
		if found, err := hasSecrets(prefix); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
