package apiserver

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// TestSecret is the name of the Secret that a rebuild creates and deletes.
const TestSecret = "etcdkit-rebuild-check"

// Sample is a stored Secret that stands for all that are stored in the same way.
type Sample struct {
	Storage kube.Storage
	Object  kube.Key
	// Key and Value are those in etcd. Value is nil if the Secret is not encrypted.
	Key, Value []byte
}

// IsEncrypted reports whether the API server needs a key to read the Secret.
func (s Sample) IsEncrypted() bool { return s.Storage.Format == kube.Encrypted }

// Provider names what an encryption configuration needs for the Secret, such as "aescbc key1".
func (s Sample) Provider() string {
	switch {
	case !s.IsEncrypted():
		return kube.Identity
	case strings.HasPrefix(s.Storage.Provider, kube.KMS): // the plugin knows its keys
		return output.Printable(s.Storage.Provider)
	}
	return output.Printable(strings.TrimSpace(s.Storage.Provider + " " + s.Storage.Key))
}

// Providers lists what some Secrets need.
func Providers(samples []Sample) string {
	var names []string
	for _, s := range samples {
		// About one ciphertext in 600 begins like the rest of a name with a colon, so its key is unclear.
		isNamed := func(other Sample) bool {
			return other.Storage.Provider == s.Storage.Provider && other.Storage.Key != ""
		}
		if isNamed(s) || !slices.ContainsFunc(samples, isNamed) {
			names = append(names, s.Provider())
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// Samples returns one Secret below an etcd prefix for each key that has encrypted any, and for each plain format.
func Samples(ctx context.Context, keys keyspace.Source, prefix string) (all []Sample, err error) {
	seen := map[kube.Storage]bool{}
	_, err = keys.Each(ctx, keyspace.Range{Prefix: strings.TrimSuffix(prefix, "/") + "/secrets/"}, func(r *keyspace.Record) error {
		storage := kube.Classify(r.Value)
		if seen[storage] || storage.Format == kube.Unknown {
			return nil
		}
		object, isObject := kube.ParseKey(prefix, r.Key)
		if !isObject || object.Name == TestSecret {
			return nil
		}
		sample := Sample{Storage: storage, Object: object, Key: bytes.Clone(r.Key)}
		if sample.IsEncrypted() {
			sample.Value = bytes.Clone(r.Value)
		}
		seen[storage] = true
		all = append(all, sample)
		return nil
	})
	return all, err
}

// HasWritingKey reports whether one of the Secrets is stored with the key or the provider with which a configuration writes.
// Clear text also passes if there is no Secret.
func HasWritingKey(ctx context.Context, config *kube.EncryptionConfig, samples []Sample) bool {
	key := config.KeyIDs(kube.GroupResource{Resource: "secrets"})[0]
	if key.Provider == kube.Identity {
		return len(samples) == 0 || slices.ContainsFunc(samples, func(s Sample) bool { return !s.IsEncrypted() })
	}
	return slices.ContainsFunc(samples, func(s Sample) bool {
		if s.Storage.Provider != key.Provider || key.Name == "" { // a KMS plugin knows its keys
			return s.Storage.Provider == key.Provider
		}
		needsLaterKey, err := kube.NewOpener(config, nil).Test(ctx, s.Object, s.Key, s.Value) // two keys can have one name
		return err == nil && !needsLaterKey && config.Classify(s.Value, true).Key == key.Name
	})
}

// Unreadable returns the Secrets that an API server cannot read with a configuration, which is nil if it has none.
// It asks no KMS plugin, so a Secret counts as readable if the configuration names its plugin.
func Unreadable(ctx context.Context, config *kube.EncryptionConfig, samples []Sample) []Sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s Sample) bool { return canRead(ctx, config, s) })
}

func canRead(ctx context.Context, config *kube.EncryptionConfig, s Sample) bool {
	if config == nil {
		return !s.IsEncrypted()
	}
	if s.IsEncrypted() {
		_, err := kube.NewOpener(config, nil).Open(ctx, s.Object, s.Key, s.Value)
		return err == nil || errors.Is(err, kube.ErrPlugin)
	}
	providers, isCovered := config.Providers(kube.GroupResource{Resource: "secrets"})
	return !isCovered || slices.ContainsFunc(providers, func(p kube.Provider) bool { return p.Kind == kube.Identity })
}
