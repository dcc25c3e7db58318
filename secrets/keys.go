package secrets

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// lacksKey reports whether a configuration, which can be nil, is known to lack the key of encrypted objects.
// An API server tries only the providers of the object's own resource. The keys of a KMS plugin are unknown.
func lacksKey(config *kube.EncryptionConfig, resource, provider, key string) bool {
	if config == nil || provider == "" || hasOtherAPIServer(config, kube.ParseGroupResource(resource)) {
		return false
	}
	providers, _ := config.Providers(kube.ParseGroupResource(resource))
	return !slices.ContainsFunc(providers, func(p kube.Provider) bool {
		hasKey := p.KMS != nil || slices.ContainsFunc(p.Keys, func(k kube.NamedKey) bool { return k.Name == key })
		return p.Name() == provider && hasKey
	})
}

// usesConfig reports whether an etcd key belongs to the API server whose configuration the scan has.
// Other control planes in the same etcd have their own encryption keys.
func (j *judge) usesConfig(etcdKey []byte) bool {
	prefixes, own := j.scope.prefixes, "/registry"
	if len(j.opts.Known) > 0 {
		own = j.opts.Known[0]
	}
	longest := slices.IndexFunc(prefixes, func(p string) bool { return bytes.HasPrefix(etcdKey, []byte(p+"/")) })
	return len(prefixes) == 1 || (longest >= 0 && prefixes[longest] == own)
}

// missingKeys returns the keys that objects in a place need and the configuration lacks, and the number of those objects.
func missingKeys(r *Report, config *kube.EncryptionConfig, place Place) (names []string, objects int) {
	hasKey := func(c Count) bool { return !lacksKey(config, c.Resource, c.Provider, c.Key) }
	return keysIn(slices.DeleteFunc(slices.Clone(r.Summary), hasKey), place)
}

// keysIn returns the keys that some counts have in a place, and the number of their objects.
func keysIn(counts []Count, place Place) (names []string, objects int) {
	for _, c := range counts {
		if c.Place == place {
			names, objects = append(names, keyName(c.Provider, c.Key)), objects+c.Count
		}
	}
	slices.Sort(names)
	return slices.Compact(names), objects
}

// keyWarnings names the missing and the wrong keys that do not fail the scan.
func keyWarnings(r *Report, config *kube.EncryptionConfig) (warnings []string) {
	if r.NotOpened > 0 {
		return nil
	}
	warn := func(place Place, noun string) {
		if names, objects := missingKeys(r, config, place); objects > 0 {
			warnings = append(warnings, fmt.Sprintf("the configuration lacks %s, so it cannot decrypt %s", joinWithCommas(names), output.Count(objects, noun)))
		}
		if names, objects := keysIn(r.wrongKeys, place); objects > 0 {
			warnings = append(warnings, fmt.Sprintf("the configuration has %s, but it cannot decrypt %s with that key name", joinWithCommas(names), output.Count(objects, noun)))
		}
	}
	warn(Live, "object")
	warn(History, "old revision")
	return warnings
}

// keySteps say how to make the current objects readable again.
func keySteps(r *Report, config *kube.EncryptionConfig) (steps []Step) {
	const then = ", and restart the API servers one at a time; until then, they cannot read or list these objects"
	if names, _ := missingKeys(r, config, Live); len(names) > 0 {
		steps = append(steps, Step{Why: "add " + joinWithCommas(names) + " back to the configuration, after the current key" + then})
	}
	if names, _ := keysIn(r.wrongKeys, Live); len(names) > 0 {
		// The other API servers may lack the replacement, so it must not stay the key that writes.
		steps = append(steps, Step{Why: "if " + joinWithCommas(names) + " was replaced, add the earlier key back to the configuration under the same name. " +
			"Of these two keys, put the earlier one first, and keep the replacement after it" + then})
	}
	return steps
}

// keepKeySteps are for a backup or a data directory that has failed the decrypt check, as before the removal of a key.
func keepKeySteps(r *Report, config *kube.EncryptionConfig) []Step {
	names, _ := missingKeys(r, config, Live)
	wrong, _ := keysIn(r.wrongKeys, Live)
	for _, name := range wrong {
		names = append(names, "the earlier "+name)
	}
	if r.NotOpened == 0 || len(names) == 0 {
		return nil
	}
	return []Step{{Why: "keep " + joinWithCommas(names) + " as long as you may have to restore this copy; the steps for the API servers apply only if the running cluster fails this check, too"}}
}

// keyName describes a key in use.
func keyName(provider, key string) string {
	if key == "" {
		return "a key of " + provider + " (its name is unclear)"
	}
	return fmt.Sprintf("key %q of %s", key, provider)
}
