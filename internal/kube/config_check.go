package kube

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// checkResource returns an error for a resource name that the API server rejects.
func checkResource(n *yaml.Node, name string, gr GroupResource) error {
	switch {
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
	listed := make(map[GroupResource]int)
	for _, gr := range resources {
		listed[gr]++
	}
	for _, gr := range resources {
		listed[gr]--
		for _, other := range append(wildcardsFor(gr), gr) {
			if listed[other] > 0 {
				return problem(n, "resources %s and %s overlap", shownKeyName(other.String()), shownKeyName(gr.String()))
			}
		}
		listed[gr]++
	}
	return nil
}

// wildcardsFor returns the wildcards that cover gr.
func wildcardsFor(gr GroupResource) []GroupResource {
	return []GroupResource{{Group: gr.Group, Resource: "*"}, {Group: "*", Resource: "*"}}
}

// check returns an error if a wildcard in an earlier rule hides a resource, or if a
// v2 plugin has the name of an earlier one. The names of v1 plugins may repeat.
func (c *EncryptionConfig) check() error {
	earlier, plugins := make(map[GroupResource]bool), make(map[string]bool)
	for _, rule := range c.Rules {
		for _, gr := range rule.Resources {
			for _, by := range wildcardsFor(gr) {
				if earlier[by] {
					return &configError{Line: rule.Line, Problem: "resource " + shownKeyName(gr.String()) + " is hidden by the earlier rule for " + shownKeyName(by.String())}
				}
			}
			earlier[gr] = true
		}
		for _, p := range rule.Providers {
			if p.KMS == nil {
				continue
			}
			if plugins[p.KMS.Name] && p.KMS.APIVersion != "v1" {
				return &configError{Line: rule.Line, Problem: "two kms providers are named " + shownKeyName(p.KMS.Name)}
			}
			plugins[p.KMS.Name] = true
		}
	}
	return nil
}
