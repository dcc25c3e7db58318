package extract

import (
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// cleanPod removes what the scheduler and the admission of the API server have added.
func cleanPod(f *objects.Fields) {
	for _, name := range []string{"nodeName", "priority", "preemptionPolicy", "ephemeralContainers"} {
		remove(f, "spec", name)
	}
	injected := make(map[string]bool)
	account := textAt(*f, "spec", "serviceAccountName")
	for _, volume := range listAt(*f, "spec", "volumes") {
		name := textAt(volume, "name")
		isToken := (volume.Get("projected") != nil && hasRandomEnd(name, "kube-api-access-")) ||
			(volume.Get("secret") != nil && hasRandomEnd(name, account+"-token-")) // before Kubernetes 1.21
		injected[name] = isToken
	}
	isInjected := func(nameField string) func(any) bool {
		return func(item any) bool { fields, _ := item.(objects.Fields); return injected[textAt(fields, nameField)] }
	}
	filter(f, isInjected("name"), "spec", "volumes")
	for _, containers := range []string{"containers", "initContainers"} {
		update(*f, func(c *objects.Fields) { filter(c, isInjected("name"), "volumeMounts") }, "spec", containers)
	}
}

// hasRandomEnd reports whether name is the prefix and the five characters that Kubernetes
// adds to make a name unique.
func hasRandomEnd(name, prefix string) bool {
	return strings.HasPrefix(name, prefix) && len(name) == len(prefix)+5
}
