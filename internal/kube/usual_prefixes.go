package kube

import (
	"slices"
	"strings"
)

// UsualPrefixes returns the default prefixes of the API servers of Kubernetes and
// OpenShift.
func UsualPrefixes() []string { return []string{"/registry", "/kubernetes.io", openshiftPrefix} }

// IsBelowUsualPrefix reports whether a key is below one of UsualPrefixes.
func IsBelowUsualPrefix(key string) bool {
	return slices.ContainsFunc(UsualPrefixes(), func(prefix string) bool {
		rest, ok := strings.CutPrefix(key, prefix)
		return ok && strings.HasPrefix(rest, "/")
	})
}

// HasUsualName reports whether a key is below a resource or an API group in one of UsualPrefixes.
func HasUsualName(key string) bool {
	return slices.ContainsFunc(UsualPrefixes(), func(prefix string) bool { return hasDir([]byte(key), prefix) && mayBeObject(prefix, key) })
}

const openshiftPrefix = "/openshift.io"

// markerKinds returns kinds of objects that identify the prefix of an API server.
// The prefix is one if it has objects of at least enough of these kinds.
func markerKinds(prefix string) (kinds []string, enough int) {
	if prefix == openshiftPrefix { // the name is evidence as well
		return []string{"routes", "oauth", "users", "imagestreams", "templates", "rangeallocations"}, 1
	}
	return []string{"namespaces", "secrets", "configmaps", "serviceaccounts", "pods", "ranges"}, 2
}

// markerDirs returns the directories of markerKinds.
func markerDirs(prefix string) (dirs []string, enough int) {
	kinds, enough := markerKinds(prefix)
	for _, kind := range kinds {
		dirs = append(dirs, prefix+"/"+kind+"/")
	}
	return dirs, enough
}

// resourceDirs returns all directories in which a key can show that prefix belongs to Kubernetes.
func resourceDirs(prefix string) (dirs []string) {
	for _, r := range BuiltIns() {
		dirs = append(dirs, prefix+"/"+r.Path+"/")
	}
	for _, name := range otherWellKnown() {
		dirs = append(dirs, prefix+"/"+name+"/")
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// possiblePrefixes returns the directories around a key that can be prefixes of Kubernetes, the outermost first.
func possiblePrefixes(key string) (dirs []string) {
	for i := 0; i < len(key) && key[0] == '/' && len(dirs) <= maxParts; i++ {
		if key[i] == '/' {
			dirs = append(dirs, key[:i])
		}
	}
	return dirs
}
