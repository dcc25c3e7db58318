package kube

import (
	"slices"
	"strings"
)

// Resource is a built-in resource of Kubernetes, as described in its source.
type Resource struct {
	GroupResource
	Kind       string
	Singular   string
	ShortNames []string
	Categories []string // names of groups of resources, such as "all"
	Namespaced bool
	Path       string   // the directory of its objects below the etcd prefix: "services/specs"
	Stored     string   // the version in which objects are stored
	Served     []string // the versions in the API, the preferred one first; empty for a removed resource
}

// BuiltIns returns all built-in resources in order of path, including those that
// only older API servers have.
func BuiltIns() []Resource { return slices.Clone(builtIns[:]) }

// BuiltIn returns the description of a built-in resource. It returns false for a
// resource from a CustomResourceDefinition or an aggregated API server.
func BuiltIn(gr GroupResource) (Resource, bool) {
	if i := builtInNamed(gr); i >= 0 {
		return builtIns[i], true
	}
	return Resource{}, false
}

// FindBuiltIn finds a resource by its name, singular, short name or kind, in any
// case, with or without its group. If several groups have the name, the core
// group takes precedence.
func FindBuiltIn(name string) (Resource, bool) {
	name, group, inGroup := strings.Cut(strings.ToLower(name), ".")
	found := -1
	for i := range builtIns {
		r := &builtIns[i]
		named := name == r.Resource || name == r.Singular || name == strings.ToLower(r.Kind) || slices.Contains(r.ShortNames, name)
		if named && (!inGroup || group == r.Group) && (found < 0 || r.Group == "") {
			found = i
		}
	}
	if found < 0 {
		return Resource{}, false
	}
	return builtIns[found], true
}

// storedAt returns the resource whose objects are stored below the first parts of
// an etcd key, and the number of those parts. An unknown resource counts as one
// of the core group.
func storedAt(parts []string) (gr GroupResource, taken int) {
	if i := builtInAt(parts[0]); i >= 0 {
		return builtIns[i].GroupResource, 1
	}
	if len(parts) > 1 && parts[0] == "services" {
		if i := builtInAt(parts[0] + "/" + parts[1]); i >= 0 {
			return builtIns[i].GroupResource, 2
		}
	}
	return GroupResource{Resource: parts[0]}, 1
}

// builtIn reports whether group belongs to Kubernetes. Custom resources cannot
// use such a group without approval.
func builtIn(group string) bool {
	return isBuiltInGroup(group) || strings.HasSuffix(group, ".k8s.io")
}

// wellKnown reports whether dir is the first part of keys that every cluster has.
// Such a key shows where Kubernetes' keys begin.
func wellKnown(dir string) bool {
	switch dir {
	case "secrets", "configmaps", "pods", "namespaces", "serviceaccounts", "minions", "events",
		"deployments", "replicasets", "daemonsets", "leases", "endpointslices", "clusterroles",
		"clusterrolebindings", "priorityclasses":
		return true
	}
	others := otherWellKnown()
	return slices.Contains(others[:], dir)
}

// otherWellKnown returns the well-known directories that are not the path of a built-in resource.
func otherWellKnown() [8]string {
	return [...]string{
		"ranges", "masterleases", "services",
		"routes", "oauth", "imagestreams", "deploymentconfigs", "rangeallocations", // OpenShift's
	}
}
