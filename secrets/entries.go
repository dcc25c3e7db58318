package secrets

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// API servers accept any name in the list of resources, and encrypt nothing for one that does not exist. The scan therefore
// checks what the author of such an entry has probably meant.

// isUnknown reports whether an entry of the configuration names neither a wildcard nor a built-in resource.
func isUnknown(entry kube.GroupResource) bool {
	_, isBuiltIn := kube.BuiltIn(entry)
	return !isBuiltIn && entry.Resource != "*"
}

// resourceMeantBy returns the resource that an unknown entry may mean: the built-in one that has this singular or lacks its
// group, or else the plural of a custom resource.
func resourceMeantBy(entry kube.GroupResource) kube.GroupResource {
	if r, ok := kube.FindBuiltIn(entry.String()); ok {
		return r.GroupResource
	}
	switch name := entry.Resource; {
	case regexp.MustCompile(`(ss|us|x|ch|sh)$`).MatchString(name):
		entry.Resource += "es"
	case regexp.MustCompile(`[^aeiou]y$`).MatchString(name):
		entry.Resource = strings.TrimSuffix(name, "y") + "ies"
	case !strings.HasSuffix(name, "s"):
		entry.Resource += "s"
	}
	return entry
}

// meantToEncrypt returns the resources that misspelled entries of a configuration, which can be nil, ask to encrypt.
func meantToEncrypt(config *kube.EncryptionConfig) (meant []kube.GroupResource) {
	if config == nil {
		return nil
	}
	for _, entry := range config.Resources() {
		if isUnknown(entry) && !config.Exempts(entry) {
			meant = append(meant, resourceMeantBy(entry))
		}
	}
	return meant
}

// isExempt reports whether a configuration, which can be nil, keeps a resource in clear text on purpose. Secrets are never exempt.
func isExempt(config *kube.EncryptionConfig, gr kube.GroupResource) bool {
	return config != nil && gr != secretsResource() && config.Exempts(gr)
}

// spellingSteps corrects the misspelled entries whose resource has objects that an API server would store in another way.
func spellingSteps(r *Report, config *kube.EncryptionConfig) (steps []Step) {
	if config == nil {
		return nil
	}
	for _, entry := range config.Resources() {
		meant := resourceMeantBy(entry)
		_, isCovered := config.Providers(meant)
		if isUnknown(entry) && !isCovered && slices.Contains(inState(r, Live, Plain, Stale), meant.String()) {
			steps = append(steps, Step{Why: fmt.Sprintf("in the encryption configuration, write %q in place of %q, and scan again before you restart an API server", meant, entry)})
		}
	}
	return steps
}

// entryNotes names the entries of a configuration, which can be nil, that are exempt or match no stored object.
func entryNotes(r *Report, config *kube.EncryptionConfig) (notes []string) {
	if config == nil {
		return nil
	}
	isStored := func(gr kube.GroupResource) bool {
		return slices.ContainsFunc(r.Summary, func(c Count) bool { return c.Resource == gr.String() })
	}
	var exempt []string
	for _, entry := range config.Resources() {
		meant := resourceMeantBy(entry)
		isMisspelled := isUnknown(entry) && meant != entry && (!isUnknown(meant) || isStored(meant))
		switch {
		case isMisspelled:
			notes = append(notes, fmt.Sprintf("the encryption configuration lists %q, which matches no resource; the right spelling is %q", entry, meant))
		case isExempt(config, entry):
			exempt = append(exempt, entry.String())
		case isUnknown(entry) && !isStored(entry):
			notes = append(notes, fmt.Sprintf("the encryption configuration lists %q, which is not built in and has no stored objects; check its spelling and its group", entry))
		}
	}
	if len(exempt) > 0 {
		notes = append(notes, "the encryption configuration exempts "+joinWithCommas(exempt)+", so clear text is accepted there")
	}
	return notes
}
