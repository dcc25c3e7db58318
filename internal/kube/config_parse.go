package kube

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/files/text"
)

// defaultKMSTimeout is the API server's default timeout for a plugin.
const defaultKMSTimeout = 3 * time.Second

// ParseEncryptionConfig parses an EncryptionConfiguration in YAML or JSON. It accepts what
// an API server accepts: like older ones, it ignores unknown fields. Its error is a *configError.
func ParseEncryptionConfig(data []byte) (*EncryptionConfig, error) {
	doc, err := text.ParseYAML(data) // API servers ignore further documents, too
	if syntax, ok := errors.AsType[*text.SyntaxError](err); ok {
		return nil, &configError{Line: syntax.Line, Problem: syntax.Problem}
	}
	root := doc.Root
	if root == nil {
		return nil, &configError{Problem: "the file is empty"}
	}
	var c EncryptionConfig
	var version, kind string
	err = fields(root, "the file", map[string]func(*yaml.Node) error{
		"apiVersion": intoString(&version),
		"kind":       intoString(&kind),
		"resources": forEachItem(func(n *yaml.Node) error {
			rule, err := parseRule(n)
			c.Rules = append(c.Rules, rule)
			return err
		}),
	})
	c.EndsWithNewKey = len(c.Rules) == 1 && len(c.Rules[0].Providers) == 2 &&
		regexp.MustCompile(`\n +- identity: \{\}\n +- \w+: \{.*\}\n$`).Match(data)
	// Talos writes the second form, which k8s.io/apiserver v0.37 registers in pkg/apis/apiserver/v1/register.go.
	known := slices.Contains([]string{"apiserver.config.k8s.io/v1 EncryptionConfiguration", "v1 EncryptionConfig"}, version+" "+kind)
	switch {
	case err != nil:
		return nil, err
	case !known:
		return nil, problem(root, "not an EncryptionConfiguration of apiserver.config.k8s.io/v1")
	case len(c.Rules) == 0:
		return nil, missing(root, "resources is required", "apiVersion", "kind", "resources")
	}
	return &c, c.check()
}

func parseRule(n *yaml.Node) (Rule, error) {
	rule := Rule{Line: n.Line}
	err := fields(n, "an entry of resources", map[string]func(*yaml.Node) error{
		"resources": forEachItem(func(n *yaml.Node) error {
			var name string
			if err := intoString(&name)(n); err != nil {
				return err
			}
			gr := ParseGroupResource(name)
			rule.Resources = append(rule.Resources, gr)
			return checkResource(n, name, gr)
		}),
		"providers": forEachItem(func(n *yaml.Node) error {
			p, err := parseProvider(n)
			rule.Providers = append(rule.Providers, p)
			return err
		}),
	})
	switch {
	case err != nil:
		return rule, err
	case len(rule.Resources) == 0:
		return rule, missing(n, "resources is required in every entry", "resources", "providers")
	case len(rule.Providers) == 0:
		return rule, missing(n, "providers is required in every entry", "resources", "providers")
	}
	return rule, checkOverlap(n, rule.Resources)
}

func parseProvider(n *yaml.Node) (Provider, error) {
	var found []Provider
	withKeys := func(kind string, sizes ...int) func(*yaml.Node) error {
		return func(n *yaml.Node) error {
			keys, err := parseKeys(n, sizes)
			found = append(found, Provider{Kind: kind, Keys: keys})
			return err
		}
	}
	readers := map[string]func(*yaml.Node) error{
		AESCBC:    withKeys(AESCBC, 16, 24, 32),
		AESGCM:    withKeys(AESGCM, 16, 24, 32),
		Secretbox: withKeys(Secretbox, 32),
		Identity: func(n *yaml.Node) error {
			found = append(found, Provider{Kind: Identity})
			return fields(n, "identity", nil)
		},
		KMS: func(n *yaml.Node) error {
			kms, err := parseKMS(n)
			found = append(found, Provider{Kind: KMS, KMS: kms})
			return err
		},
	}
	if err := fields(n, "a provider", readers); err != nil {
		return Provider{}, err
	}
	if len(found) != 1 {
		return Provider{}, missing(n, "a provider must be exactly one of aescbc, aesgcm, secretbox, kms, identity", slices.Collect(maps.Keys(readers))...)
	}
	return found[0], nil
}

func parseKeys(n *yaml.Node, sizes []int) ([]NamedKey, error) {
	var keys []NamedKey
	err := fields(n, "the provider", map[string]func(*yaml.Node) error{
		"keys": forEachItem(func(n *yaml.Node) error {
			key, err := parseKey(n, sizes)
			keys = append(keys, key)
			return err
		}),
	})
	if err == nil && len(keys) == 0 {
		err = missing(n, "the provider has no keys", "keys")
	}
	return keys, err
}

func parseKey(n *yaml.Node, sizes []int) (NamedKey, error) {
	var key NamedKey
	var encoded string
	err := fields(n, "a key", map[string]func(*yaml.Node) error{"name": intoString(&key.Name), "secret": intoString(&encoded)})
	if err != nil {
		return key, err
	}
	if key.Name == "" || encoded == "" {
		return key, missing(n, "a key needs a name and a secret", "name", "secret")
	}
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return key, problem(n, "the secret of key %s is not base64", shownKeyName(key.Name))
	}
	if !slices.Contains(sizes, len(decoded)) {
		return key, problem(n, "the secret of key %s has %d bytes, expected one of %v", shownKeyName(key.Name), len(decoded), sizes)
	}
	key.secret = func() []byte { return decoded }
	return key, nil
}

func parseKMS(n *yaml.Node) (*KMSConfig, error) {
	k := KMSConfig{Timeout: defaultKMSTimeout}
	var timeout, cache string
	err := fields(n, "kms", map[string]func(*yaml.Node) error{
		"apiVersion": intoString(&k.APIVersion), "name": intoString(&k.Name), "endpoint": intoString(&k.Endpoint),
		"timeout": intoString(&timeout), "cachesize": intoString(&cache),
	})
	if err != nil {
		return nil, err
	}
	k.APIVersion = cmp.Or(k.APIVersion, "v1")
	if timeout != "" {
		k.Timeout, err = time.ParseDuration(timeout)
		if err != nil || k.Timeout <= 0 {
			return nil, problem(n, "the timeout of a kms provider must be a positive duration such as 3s")
		}
	}
	u, err := url.Parse(k.Endpoint)
	switch {
	case k.Name == "":
		return nil, problem(n, "a kms provider needs a name")
	case k.APIVersion != "v1" && k.APIVersion != "v2":
		return nil, problem(n, "the apiVersion of a kms provider must be v1 or v2")
	case k.APIVersion == "v2" && strings.Contains(k.Name, ":"): // API servers accept it for v1
		return nil, problem(n, "the name of a kms v2 provider must not contain ':'")
	case err != nil || u.Scheme != "unix":
		return nil, problem(n, "the endpoint of a kms provider must be unix:///PATH")
	case cache != "" && k.APIVersion != "v1":
		return nil, problem(n, "cachesize is valid only for kms v1")
	}
	return &k, nil
}

// fields calls the reader of each field in the mapping n, and skips fields that
// are unknown or null. what names n in messages.
func fields(n *yaml.Node, what string, readers map[string]func(*yaml.Node) error) error {
	n = resolve(n)
	if n.Kind != yaml.MappingNode {
		return problem(n, "%s must be a mapping", what)
	}
	seen := make(map[string]bool)
	for entry := range slices.Chunk(entries(n), 2) {
		name, value := entry[0].Value, resolve(entry[1])
		if read := readers[name]; read != nil && !seen[name] && value.Tag != "!!null" {
			if err := read(value); err != nil {
				return err
			}
		}
		seen[name] = true
	}
	return nil
}

// entries returns the keys and values of a mapping in turn, followed by those that it merges with <<.
func entries(n *yaml.Node) []*yaml.Node {
	var own, merged []*yaml.Node
	for entry := range slices.Chunk(n.Content, 2) {
		if entry[0].Tag != "!!merge" {
			own = append(own, entry...)
			continue
		}
		sources := []*yaml.Node{entry[1]}
		if entry[1].Kind == yaml.SequenceNode {
			sources = entry[1].Content
		}
		for _, source := range sources {
			source = resolve(source)
			if source.Kind == yaml.MappingNode {
				merged = append(merged, entries(source)...)
			}
		}
	}
	return append(own, merged...)
}

// missing is the problem of a mapping that lacks a field. It names an unknown field, which may be the misspelled one.
func missing(n *yaml.Node, lack string, known ...string) error {
	for entry := range slices.Chunk(entries(resolve(n)), 2) {
		if name := entry[0]; !slices.Contains(known, name.Value) {
			return problem(name, "%s; found the unknown field %s", lack, shownKeyName(name.Value))
		}
	}
	return problem(n, "%s", lack)
}

// forEachItem returns a reader that calls read for each item of a list.
func forEachItem(read func(*yaml.Node) error) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		n = resolve(n)
		if n.Kind != yaml.SequenceNode {
			return problem(n, "want a list")
		}
		for _, item := range n.Content {
			if err := read(item); err != nil {
				return err
			}
		}
		return nil
	}
}

func intoString(to *string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		n = resolve(n)
		if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
			return problem(n, "want a string")
		}
		*to = n.Value
		return nil
	}
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func problem(n *yaml.Node, format string, args ...any) error {
	return &configError{Line: n.Line, Problem: fmt.Sprintf(format, args...)}
}

// shownKeyName quotes a name from the file, unless it may be a misplaced key.
func shownKeyName(name string) string {
	if len(name) > 32 || !isPrintable([]byte(name)) || strings.ContainsAny(name, "=+/") {
		return "(not shown)"
	}
	return strconv.Quote(name)
}
