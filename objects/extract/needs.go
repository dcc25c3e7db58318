package extract

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

// needs are the objects without a namespace that written objects need. The value names an
// object that needs it, and is "" if it has been written.
type needs map[kube.Key]string

func (n needs) require(group, resource, name string, by kube.Key) {
	k := kube.Key{Prefix: by.Prefix, Group: group, Resource: resource, Name: name}
	if _, known := n[k]; !known && name != "" {
		n[k] = nameOf(by)
	}
}

// met records that an object has been written.
func (n needs) met(k kube.Key) {
	if k.Namespace == "" {
		n[k] = ""
	}
}

// unmet reports whether an object is needed and not written yet.
func (n needs) unmet() bool {
	for _, by := range n {
		if by != "" {
			return true
		}
	}
	return false
}

// has reports whether an object is needed and not written yet. A key without a name stands
// for all objects of its resource.
func (n needs) has(k kube.Key) bool {
	if k.Name != "" {
		return n[k] != ""
	}
	for needed, by := range n {
		if by != "" && needed.GroupResource() == k.GroupResource() {
			return true
		}
	}
	return false
}

// add adds what an object needs: its namespace, its definition, its volume and its classes.
func (n needs) add(k kube.Key, o *objects.Object, custom bool) {
	n.require("", "namespaces", k.Namespace, k)
	if custom {
		n.require("apiextensions.k8s.io", "customresourcedefinitions", k.GroupResource(), k)
		return
	}
	if k.GroupResource() == "persistentvolumeclaims" {
		n.require("", "persistentvolumes", textAt(o.Fields, "spec", "volumeName"), k)
	}
	n.addClasses(k, o.Fields.Get("spec"))
}

// addClasses adds the classes that an object names, also in templates.
func (n needs) addClasses(k kube.Key, value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			n.addClasses(k, item)
		}
	case objects.Fields:
		for _, f := range value {
			if name, isText := f.Value.(string); !isText {
				n.addClasses(k, f.Value)
			} else if group, resource := classOf(f.Name); resource != "" {
				n.require(group, resource, name, k)
			}
		}
	}
}

// classOf returns the kind of class that a field names, or "".
func classOf(field string) (group, resource string) {
	switch field {
	case "storageClassName":
		return "storage.k8s.io", "storageclasses"
	case "volumeAttributesClassName":
		return "storage.k8s.io", "volumeattributesclasses"
	case "priorityClassName":
		return "scheduling.k8s.io", "priorityclasses"
	case "runtimeClassName":
		return "node.k8s.io", "runtimeclasses"
	case "ingressClassName":
		return "networking.k8s.io", "ingressclasses"
	case "deviceClassName":
		return "resource.k8s.io", "deviceclasses"
	}
	return "", ""
}

// reportMissing reports the volumes that claims need, and the namespaces, that do not exist. Classes may be missing, and
// a cluster always has some namespaces.
func (x *extraction) reportMissing() {
	var missing []kube.Key
	for k, by := range x.needs {
		switch {
		case by == "":
		case k.GroupResource() == "persistentvolumes":
			missing = append(missing, k)
		case k.GroupResource() == "namespaces" && k.Name != "default" && !strings.HasPrefix(k.Name, "kube-"):
			x.report.MissingNamespaces = append(x.report.MissingNamespaces, k.Name)
		}
	}
	slices.Sort(x.report.MissingNamespaces)
	slices.SortStableFunc(missing, func(a, b kube.Key) int { return strings.Compare(a.Name, b.Name) })
	for _, k := range missing {
		x.report.problem(k, "it does not exist, but "+x.needs[k]+" needs it")
	}
}
