package kube

import (
	"fmt"
	"slices"
	"time"
)

// The kinds of providers that an EncryptionConfiguration knows.
const (
	Identity  = "identity"
	AESCBC    = "aescbc"
	AESGCM    = "aesgcm"
	Secretbox = "secretbox"
	KMS       = "kms"
)

// EncryptionConfig is a parsed EncryptionConfiguration file. It has passed the
// same checks as in the API server.
type EncryptionConfig struct {
	Rules []Rule
	// EndsWithNewKey means that the file has one rule, and that its last two lines are identity and the only other provider.
	EndsWithNewKey bool
	// PathOnNode is set by the reader if this is the file that the API server of this node uses.
	PathOnNode string
}

// Rule lists the providers for some resources.
type Rule struct {
	Resources []GroupResource
	Providers []Provider
	Line      int // line number in the file
}

// Provider is a way to store objects. The first provider of a rule is used for
// writing, and all of them for reading.
type Provider struct {
	Kind string // Identity, AESCBC, AESGCM, Secretbox or KMS
	Keys []NamedKey
	KMS  *KMSConfig
}

// Name returns the provider's name as in [Storage].
func (p Provider) Name() string {
	if p.KMS != nil {
		return "kms:" + p.KMS.APIVersion + ":" + p.KMS.Name
	}
	return p.Kind
}

// NamedKey is a key of the configuration.
type NamedKey struct {
	Name   string
	secret func() []byte // a func, so that no format verb and no encoder can show the key
}

// IsPublished reports whether the key is one of the examples in "Encrypting Confidential Data at Rest" of Kubernetes.
func (k NamedKey) IsPublished() bool {
	return slices.Contains([]string{"secret is secure", "this is password", "abcdefghijklmnopqrstuvwxyz123456"}, string(k.secret()))
}

// KMSConfig says how to connect to a KMS plugin.
type KMSConfig struct {
	Name       string
	APIVersion string // "v1" or "v2"
	Endpoint   string // unix:///path
	Timeout    time.Duration
}

// configError is a problem in an EncryptionConfiguration. It never quotes text
// that may be a key.
type configError struct {
	Line    int // 0 for a problem of the complete file
	Problem string
}

func (e *configError) Error() string {
	if e.Line == 0 {
		return "read encryption configuration: " + e.Problem
	}
	return fmt.Sprintf("read encryption configuration: line %d: %s", e.Line, e.Problem)
}

// Providers returns the providers for gr in the order in which the API server
// tries them, and whether any rule covers gr. A rule for the resource takes
// precedence over one for its group, and that over "*.*". The providers of
// several rules for the same resource are combined.
func (c *EncryptionConfig) Providers(gr GroupResource) ([]Provider, bool) {
	for _, want := range []GroupResource{gr, {Group: gr.Group, Resource: "*"}, {Group: "*", Resource: "*"}} {
		var found []Provider
		for _, rule := range c.Rules {
			if rule.covers(want) {
				found = append(found, rule.Providers...)
			}
		}
		if found != nil {
			return found, true
		}
	}
	return nil, false
}

// Exempts reports whether identity is the only provider of a resource, so that its objects are in clear text on purpose.
func (c *EncryptionConfig) Exempts(gr GroupResource) bool {
	providers, covered := c.Providers(gr)
	return covered && !slices.ContainsFunc(providers, func(p Provider) bool { return p.Kind != Identity })
}

func (r Rule) covers(gr GroupResource) bool { return slices.Contains(r.Resources, gr) }

// Resources returns every resource and wildcard that the rules name, in order.
func (c *EncryptionConfig) Resources() []GroupResource {
	var all []GroupResource
	seen := make(map[GroupResource]bool)
	for _, rule := range c.Rules {
		for _, gr := range rule.Resources {
			if !seen[gr] {
				seen[gr] = true
				all = append(all, gr)
			}
		}
	}
	return all
}

// KMSPlugins returns the configured plugins without duplicates.
func (c *EncryptionConfig) KMSPlugins() []KMSConfig {
	var all []KMSConfig
	seen := make(map[string]bool)
	for _, rule := range c.Rules {
		for _, p := range rule.Providers {
			if p.KMS != nil && !seen[p.Name()] {
				seen[p.Name()] = true
				all = append(all, *p.KMS)
			}
		}
	}
	return all
}
