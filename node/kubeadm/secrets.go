package kubeadm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// encryptionFile returns the path of the API server's encryption configuration on the node, or "".
func (c *ControlPlane) encryptionFile() string {
	api := c.pods[apiServer]
	return api.onHost(api.flag("encryption-provider-config"))
}

// encryption returns the configuration with which the API server will start, or nil.
func (c *ControlPlane) encryption() (*kube.EncryptionConfig, error) {
	file := c.encryptionFile()
	if file == "" {
		return nil, nil
	}
	raw, err := c.read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // findMissing names it
	}
	if err != nil {
		return nil, err
	}
	config, err := kube.ParseEncryptionConfig(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return config, nil
}

// decrypt returns a stored value in plain form. It asks a KMS plugin only for a value of that plugin.
func (c *ControlPlane) decrypt(ctx context.Context, config *kube.EncryptionConfig, key, value []byte) ([]byte, error) {
	stored := kube.Classify(value)
	if stored.Format != kube.Encrypted {
		return value, nil
	}
	if config == nil {
		return nil, errors.New("it is encrypted, and the encryption configuration is missing")
	}
	plugins := map[string]*kube.Plugin{}
	for _, kms := range config.KMSPlugins() {
		if stored.Provider != "kms:"+kms.APIVersion+":"+kms.Name {
			continue
		}
		if socket := c.pods[apiServer].onHost(strings.TrimPrefix(kms.Endpoint, "unix://")); socket != "" {
			kms.Endpoint = "unix://" + c.local(socket)
		}
		plugin, _, err := kube.DialPlugin(ctx, kms)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kms.Endpoint, err)
		}
		defer plugin.Close()
		plugins[kms.Name] = plugin
	}
	k, _ := kube.ParseKey(c.prefix(), key)
	return kube.NewOpener(config, plugins).Open(ctx, k, key, value)
}

// samples returns one Secret for each key that has encrypted any.
func (c *ControlPlane) samples(ctx context.Context, keys keyspace.Source) ([]apiserver.Sample, error) {
	all, err := apiserver.Samples(ctx, keys, c.prefix())
	return slices.DeleteFunc(all, func(s apiserver.Sample) bool { return !s.IsEncrypted() }), err
}

// checkEncryption returns an error if it is certain in advance that CheckSecrets would fail.
func (c *ControlPlane) checkEncryption(ctx context.Context, keys keyspace.Source, config *kube.EncryptionConfig) error {
	samples, err := c.samples(ctx, keys)
	if err != nil || len(samples) == 0 {
		return err
	}
	c.HasEncryptedSecrets = true
	file := c.encryptionFile()
	if c.pods[apiServer].flag("encryption-provider-config") == "" {
		return hint.With(errors.New("the backup has encrypted Secrets, but the API server of its node had no --encryption-provider-config"), "use a backup that another node has saved")
	}
	if config == nil {
		return nil
	}
	const ownFile = "put a configuration %s at %s; a file of this machine takes the place of that in the backup"
	if closed := apiserver.Unreadable(ctx, config, samples); len(closed) > 0 {
		err := fmt.Errorf("%s does not decrypt the Secrets that need these keys: %s", file, apiserver.Providers(closed))
		if len(closed) == len(samples) {
			return hint.With(err, ownFile, "with these keys", file)
		}
		c.warn("%v", err)
	}
	if providers, _ := config.Providers(kube.GroupResource{Resource: "secrets"}); len(providers) == 0 || providers[0].Kind == kube.Identity {
		return hint.With(fmt.Errorf("the backup has encrypted Secrets, but %s would not encrypt new ones", file), ownFile, "whose first provider encrypts", file)
	}
	return nil
}

const (
	// probeName is the name of the Secret that CheckSecrets creates and deletes.
	probeName  = apiserver.TestSecret
	namespaces = "/api/v1/namespaces/"
	// checkTime limits CheckSecrets. It is longer than an API server takes to give up a request.
	checkTime = 5 * time.Minute
)

// CheckSecrets returns an error unless this node's API server reads a restored Secret that is encrypted, and
// encrypts a new one. live is the restored etcd.
func (c *ControlPlane) CheckSecrets(ctx context.Context, live keyspace.Source) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	api, err := apiserver.NewAdminClient(c.read, path.Join(c.config.CertificatesDir, "ca.crt"), checkTime)
	if err != nil {
		return err
	}
	defer api.Close()
	if err := c.checkReading(ctx, api, live); err != nil {
		return fmt.Errorf("the API server does not read the encrypted Secrets: %w", err)
	}
	const secrets = namespaces + "kube-system/secrets"
	create := apiserver.Request{Method: http.MethodPost, Path: secrets, Body: json.RawMessage(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"` + probeName + `"}}`)}
	remove := apiserver.Request{Method: http.MethodDelete, Path: secrets + "/" + probeName}
	_ = api.Do(ctx, c.apiAddress(), remove, nil) // an interrupted run can leave it
	if err := api.Do(ctx, c.apiAddress(), create, nil); err != nil {
		return fmt.Errorf("create a Secret to check its encryption: %w", err)
	}
	verdict := errors.New("the API server does not write to the restored etcd")
	_, err = live.Each(ctx, keyspace.Range{Prefix: c.prefix() + "/secrets/kube-system/" + probeName, Exact: true}, func(r *keyspace.Record) error {
		verdict = nil
		if kube.Classify(r.Value).Format != kube.Encrypted {
			verdict = errors.New("the API server does not encrypt new Secrets")
		}
		return nil
	})
	return errors.Join(cmp.Or(err, verdict), api.Do(ctx, c.apiAddress(), remove, nil))
}

// checkReading takes its samples from the live cluster, because Kubernetes deletes expired tokens as soon as it runs.
func (c *ControlPlane) checkReading(ctx context.Context, api *apiserver.Client, live keyspace.Source) error {
	samples, err := c.samples(ctx, live)
	if err != nil {
		return err
	}
	for _, s := range samples {
		if err = api.Get(ctx, c.apiAddress(), namespaces+s.Object.Namespace+"/secrets/"+s.Object.Name, nil); err == nil {
			break
		}
	}
	return err
}
