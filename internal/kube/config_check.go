package kube

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// checkResource returns an error for a resource name that the API server rejects.
func checkResource(n *yaml.Node, name string, gr GroupResource) error {
	switch {
	case name == "":
		return problem(n, "the resource has no name")
	case name == "*":
		return problem(n, `use "*.*" for all resources, or "*." for the resources of the core group`)
	case name != strings.ToLower(name):
		return problem(n, "resource names must not contain capital letters")
	case gr.Group == "*" && gr.Resource != "*":
		return problem(n, "a resource cannot be selected across all groups")
	case gr.Group == "events.k8s.io" || gr.Group == "extensions":
		return problem(n, "group %s stores no objects; use the group that stores them", gr.Group)
	case slices.Contains([]string{"apiserveripinfo", "serviceipallocations", "servicenodeportallocations"}, name):
		return problem(n, "%s is not an API resource", name)
	}
	return nil
}

// checkOverlap returns an error if two resources of a rule select the same
// objects.
func checkOverlap(n *yaml.Node, resources []GroupResource) error {
	all := GroupResource{Group: "*", Resource: "*"}
	for i, a := range resources {
		for _, b := range resources[:i] {
			sameGroup := a.Group == b.Group
			if a == b || a == all || b == all || sameGroup && (a.Resource == "*" || b.Resource == "*") {
				return problem(n, "resources %s and %s overlap", shownKeyName(b.String()), shownKeyName(a.String()))
			}
		}
	}
	return nil
}

// check returns an error if a wildcard in an earlier rule hides a resource, or if
// two plugins share a name.
func (c *EncryptionConfig) check() error {
	wild := make(map[GroupResource]int)
	for _, rule := range c.Rules {
		for _, gr := range rule.Resources {
			if by, hidden := hides(wild, gr, rule.Line); hidden {
				return &ConfigError{
					Line:    rule.Line,
					Problem: "resource " + shownKeyName(gr.String()) + " is hidden by the earlier rule for " + shownKeyName(by.String()),
				}
			}
			if gr.Resource == "*" {
				wild[gr] = rule.Line
			}
		}
	}
	return c.checkPlugins()
}

// hides returns the wildcard of an earlier rule that covers gr. wild maps each
// wildcard to the line of its rule.
func hides(wild map[GroupResource]int, gr GroupResource, line int) (by GroupResource, hidden bool) {
	for _, by := range []GroupResource{{Group: gr.Group, Resource: "*"}, {Group: "*", Resource: "*"}} {
		if earlier, ok := wild[by]; ok && earlier != line {
			return by, true
		}
	}
	return GroupResource{}, false
}

// checkPlugins returns an error if two different plugins have the same name. Like
// the API server, it accepts repeated v1 plugins, because many files need them
// for several rules.
func (c *EncryptionConfig) checkPlugins() error {
	names := make(map[string]*KMSConfig)
	for _, rule := range c.Rules {
		for _, p := range rule.Providers {
			if p.KMS == nil {
				continue
			}
			if other := names[p.KMS.Name]; other != nil && (p.KMS.APIVersion != "v1" || *other != *p.KMS) {
				return &ConfigError{Line: rule.Line, Problem: "two kms providers are named " + shownKeyName(p.KMS.Name)}
			}
			names[p.KMS.Name] = p.KMS
		}
	}
	return nil
}
