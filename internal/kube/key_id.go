package kube

import "crypto/sha256"

// KeyID is equal for two keys if one decrypts what the other encrypts. It also stands for identity, or for a KMS plugin.
type KeyID struct {
	Provider, Name string
	digest         [sha256.Size]byte
}

// KeyIDs returns the keys with which an API server reads a resource. It writes with the first one. c can be nil.
func (c *EncryptionConfig) KeyIDs(gr GroupResource) (all []KeyID) {
	var providers []Provider
	if c != nil {
		providers, _ = c.Providers(gr)
	}
	if providers == nil {
		return []KeyID{{Provider: Identity}}
	}
	for _, p := range providers {
		if len(p.Keys) == 0 {
			all = append(all, KeyID{Provider: p.Name()})
		}
		for _, k := range p.Keys {
			all = append(all, KeyID{Provider: p.Name(), Name: k.Name, digest: sha256.Sum256(k.secret())})
		}
	}
	return all
}
