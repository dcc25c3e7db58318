package secrets

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// This file judges the encryption configuration itself. Each function accepts nil for it.

// decryptedByRewrite returns the resources with encrypted objects that an API server would now write in clear text,
// although they are not exempt.
func decryptedByRewrite(r *Report, config *kube.EncryptionConfig) (resources []string) {
	for _, resource := range inState(r, Live, Stale) {
		if !encrypts(config, resource) && !isExempt(config, kube.ParseGroupResource(resource)) {
			resources = append(resources, resource)
		}
	}
	return resources
}

// writtenInClearText returns the resources of decryptedByRewrite. It adds Secrets if identity is their first provider, and
// no current one shows that yet.
func writtenInClearText(r *Report, config *kube.EncryptionConfig) []string {
	const secrets = "secrets"
	resources := decryptedByRewrite(r, config)
	isShown := slices.Contains(inState(r, Live, Stale, PlainAsConfigured), secrets)
	if !isShown && isCovered(config, secrets) && !encrypts(config, secrets) {
		resources = append(resources, secrets)
	}
	return resources
}

func isCovered(config *kube.EncryptionConfig, resource string) bool {
	if config == nil {
		return false
	}
	_, covered := config.Providers(kube.ParseGroupResource(resource))
	return covered
}

// clearWrites returns a weakness for each such resource. Its condition is the state that the next write will have.
func clearWrites(r *Report, config *kube.EncryptionConfig) (all []Weakness) {
	for _, resource := range writtenInClearText(r, config) {
		state, cause := PlainAsConfigured, "identity is the first provider for "
		if !isCovered(config, resource) {
			state, cause = Plain, "the configuration has no provider for "
		}
		all = append(all, Weakness{state, cause + resource + ", so new writes are stored in clear text"})
	}
	return all
}

// weaknesses judges every key, because an old one still protects its objects. A provider counts only if it encrypts new writes.
func weaknesses(config *kube.EncryptionConfig) (all []Weakness) {
	if config == nil {
		return nil
	}
	add := func(w Weakness) {
		if !slices.Contains(all, w) {
			all = append(all, w)
		}
	}
	for _, rule := range config.Rules {
		for _, p := range rule.Providers {
			for _, key := range p.Keys {
				if key.IsPublished() {
					add(Weakness{ExampleKey, keyName(p.Name(), key.Name) + " is an example from the documentation of Kubernetes, so it protects nothing; rotate it"})
				}
			}
		}
	}
	for _, entry := range config.Resources() {
		if providers, _ := config.Providers(entry); providers[0].Kind == kube.AESGCM {
			add(Weakness{WeakProvider, "new writes use aesgcm, but the CIS benchmark accepts only aescbc, kms and secretbox"})
		}
	}
	return all
}

// replaceKeySteps come before a rewrite that would store the objects under a key that everybody has.
func replaceKeySteps(r *Report, config *kube.EncryptionConfig) []Step {
	for _, resource := range inState(r, Live, Plain, PlainAsConfigured, Stale) {
		if usesExampleKey(config, resource) {
			return []Step{{Why: "replace the example key: add a random key after it for every API server, and restart them one at a time; " +
				"only then move the new key to the first place, and restart them again"}}
		}
	}
	return nil
}

// usesExampleKey reports whether new writes of a resource get a key that everybody has.
func usesExampleKey(config *kube.EncryptionConfig, resource string) bool {
	if !encrypts(config, resource) {
		return false
	}
	providers, _ := config.Providers(kube.ParseGroupResource(resource))
	return len(providers[0].Keys) > 0 && providers[0].Keys[0].IsPublished()
}

// hasOtherAPIServer reports whether an API server of OpenShift stores a resource, with keys that the configuration lacks.
func hasOtherAPIServer(config *kube.EncryptionConfig, gr kube.GroupResource) bool {
	if config == nil || gr.Group == "" || !slices.Contains(kube.EncryptedByOpenShift(), gr) {
		return false
	}
	_, covered := config.Providers(gr)
	return !covered
}
