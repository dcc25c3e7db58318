package verify

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// sealedSecrets finds the current Secrets of a database that the API server has encrypted.
type sealedSecrets struct {
	byKey map[string]sealedSecret // by etcd key
}

// sealedSecret says how a Secret is encrypted, and where it is in the database.
type sealedSecret struct {
	storage  kube.Storage
	offset   int64
	revision mvccdb.Revision
}

// isSecret reports whether an etcd key is PREFIX/secrets/NAMESPACE/NAME. A custom resource with this name is
// below its group, which has a dot.
func isSecret(key []byte) bool {
	prefix, rest, found := bytes.Cut(key, []byte("/secrets/"))
	if !found || bytes.Count(rest, []byte("/")) != 1 {
		return false
	}
	parent := bytes.LastIndexByte(prefix, '/')
	return parent <= 0 || !bytes.Contains(prefix[parent:], []byte("."))
}

// collect is a function for mvccdb.CheckOptions.Collect.
func (s *sealedSecrets) collect(b *mvccdb.Batch) func() error {
	type change struct {
		key string
		sealedSecret
	}
	var changes []change
	for i := range b.Records {
		if r := &b.Records[i]; isSecret(r.Key) {
			changes = append(changes, change{string(r.Key), secretOf(r)})
		}
	}
	return func() error {
		for _, c := range changes {
			s.set(c.key, c.sealedSecret)
		}
		return nil
	}
}

// add adds the next record of a Secret.
func (s *sealedSecrets) add(r *mvccdb.Record) { s.set(string(r.Key), secretOf(r)) }

func secretOf(r *mvccdb.Record) sealedSecret {
	return sealedSecret{kube.Classify(r.Value), r.Offset, r.Rev}
}

func (s *sealedSecrets) set(key string, secret sealedSecret) {
	if secret.storage.Format == kube.Encrypted {
		s.byKey[key] = secret
	} else {
		delete(s.byKey, key)
	}
}

// judge adds to a result the keys that the Secrets need, if any is encrypted. It tries one Secret of each key with the
// configuration of the options, or else with those among the included files.
func (s *sealedSecrets) judge(ctx context.Context, db recordReader, files []bundle.File, opts Options, v *repository.Verification) error {
	if len(s.byKey) == 0 {
		return nil
	}
	found, configs := &repository.Secrets{}, kube.EncryptionConfigsIn(files)
	switch {
	case opts.EncryptionConfig != nil:
		found.Config, configs = repository.ConfigGiven, []*kube.EncryptionConfig{opts.EncryptionConfig}
	case len(configs) > 0:
		found.Config = repository.ConfigStored
	}
	var samples []repository.SecretSample
	counts, lastKeys := map[kube.Storage]int{}, map[kube.Storage]string{}
	for key, secret := range s.byKey {
		counts[secret.storage]++
		lastKeys[secret.storage] = max(lastKeys[secret.storage], key)
	}
	byName := func(a, b kube.Storage) int {
		return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Key, b.Key))
	}
	for _, storage := range slices.SortedFunc(maps.Keys(counts), byName) {
		sample := s.byKey[lastKeys[storage]]
		record, err := db.RecordAt(sample.offset, sample.revision)
		if err != nil {
			return err
		}
		secret := repository.SecretSample{Key: bytes.Clone(record.Key), Value: bytes.Clone(record.Value)}
		isOpen := slices.ContainsFunc(configs, func(c *kube.EncryptionConfig) bool { return opens(ctx, c, secret) })
		samples = append(samples, secret)
		found.Keys = append(found.Keys, repository.SecretKey{
			Provider: storage.Provider, Name: storage.Key, Secrets: counts[storage], Opens: isOpen, KMS: strings.HasPrefix(storage.Provider, kube.KMS),
		})
	}
	v.Secrets, v.SecretSamples = found, samples
	return nil
}

func opens(ctx context.Context, config *kube.EncryptionConfig, secret repository.SecretSample) bool {
	_, err := kube.NewOpener(config, nil).Open(ctx, kube.Key{Resource: "secrets"}, secret.Key, secret.Value)
	return err == nil
}

// KeysMissingIn returns the keys of a verified backup that a configuration lacks, except those of a KMS. A nil
// configuration lacks all.
func KeysMissingIn(ctx context.Context, config *kube.EncryptionConfig, v *repository.Verification) (missing []repository.SecretKey) {
	for i, secret := range v.SecretSamples {
		if key := v.Secrets.Keys[i]; !key.KMS && (config == nil || !opens(ctx, config, secret)) {
			missing = append(missing, key)
		}
	}
	return missing
}
