package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// warnOfMissingKey warns if the files of the node do not open a sample of the Secrets. A verification looks at all of them.
func (s Source) warnOfMissingKey(ctx context.Context, saved *Saved) {
	const sample, limit = 20, 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	client, err := s.Dial(ctx, saved.Manifest.Endpoint)
	if err != nil {
		return // the backup exists anyway
	}
	defer client.Close()
	for _, prefix := range []string{"/registry/secrets/", "/kubernetes.io/secrets/"} {
		secrets, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(sample), clientv3.WithSerializable())
		if err != nil {
			return
		}
		for _, secret := range secrets.Kvs {
			storage := kube.Classify(secret.Value)
			opens := func(c *kube.EncryptionConfig) bool {
				if strings.HasPrefix(storage.Provider, kube.KMS) { // its keys stay in that service
					return len(c.KMSPlugins()) > 0
				}
				_, err := kube.NewOpener(c, nil).Open(ctx, kube.Key{Resource: "secrets"}, secret.Key, secret.Value)
				return err == nil
			}
			if storage.Format == kube.Encrypted && !slices.ContainsFunc(saved.encryption, opens) {
				saved.Warnings = append(saved.Warnings, fmt.Sprintf("the backup has no key for the Secrets that Kubernetes has encrypted with %s; "+
					"add the encryption configuration of the API server with --include FILE", output.Printable(storage.Provider+" "+storage.Key)))
				return
			}
		}
	}
}
