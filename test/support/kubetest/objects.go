package kubetest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// object is a Kubernetes object as JSON.
type object = map[string]any

// randomName matches the volume with a token that an API server adds to a Pod.
var randomName = regexp.MustCompile(`kube-api-access-[a-z0-9]{5}`)

// Objects returns the objects that "kubectl get" with these arguments finds, as JSON by
// kind and name, such as "Pod shop/web". What an API server chooses for each new object is
// replaced: UIDs, random names, and the addresses and ports that no manifest of
// [ControlPlane.Fill] names. So an object that was created again is equal to the first one.
// Objects with random names are together under their common prefix.
func (c *ControlPlane) Objects(t testing.TB, args string) map[string]string {
	t.Helper()
	var list struct{ Items []object }
	decoder := json.NewDecoder(strings.NewReader(c.Kubectl(t, "get -o json "+args, "")))
	decoder.UseNumber()
	if err := decoder.Decode(&list); err != nil {
		t.Fatal(err)
	}
	given := manifest(t, "shop.yaml")
	var uids []string
	for _, o := range list.Items {
		meta, _ := o["metadata"].(object)
		uids = append(uids, fmt.Sprint(meta["uid"]), "UID of "+nameOf(o, meta))
	}
	replacer := strings.NewReplacer(uids...)
	all := make(map[string][]string)
	for _, o := range list.Items {
		meta, _ := o["metadata"].(object)
		id := nameOf(o, meta)
		simplify(o, meta, given)
		text, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		all[id] = append(all[id], randomName.ReplaceAllString(replacer.Replace(string(text)), "kube-api-access"))
	}
	texts := make(map[string]string)
	for id, same := range all {
		slices.Sort(same)
		texts[id] = strings.Join(same, "\n")
	}
	return texts
}

// NamespacedResources returns the resources that "kubectl get" finds in a namespace, except
// short-lived ones.
func (c *ControlPlane) NamespacedResources(t testing.TB) string {
	t.Helper()
	all := strings.Fields(c.Kubectl(t, "api-resources --namespaced --verbs=list -o name", ""))
	return strings.Join(slices.DeleteFunc(all, func(name string) bool {
		return name == "events" || name == "events.events.k8s.io" || name == "leases.coordination.k8s.io"
	}), ",")
}

// nameOf returns the kind and the name of an object, without the random part of the name.
func nameOf(o, meta object) string {
	name := meta["name"]
	if prefix, ok := meta["generateName"]; ok {
		name = prefix
	}
	if namespace, ok := meta["namespace"]; ok {
		return fmt.Sprintf("%v %v/%v", o["kind"], namespace, name)
	}
	return fmt.Sprintf("%v %v", o["kind"], name)
}

// simplify removes or replaces what differs between two equal objects.
func simplify(o, meta object, given string) {
	keep(meta, "namespace", "labels", "annotations", "finalizers", "ownerReferences")
	if notes, ok := meta["annotations"].(object); ok {
		for _, name := range []string{
			"kubectl.kubernetes.io/last-applied-configuration", "pv.kubernetes.io/bound-by-controller",
			"endpoints.kubernetes.io/last-change-trigger-time",
		} {
			delete(notes, name)
		}
		if len(notes) == 0 {
			delete(meta, "annotations")
		}
	}
	if status, ok := o["status"].(object); ok {
		keep(status, "phase", "replicas", "active", "color")
	}
	if data, ok := o["data"].(object); ok {
		for _, name := range []string{"token", "ca.crt"} { // of a ServiceAccount, of a cluster
			if data[name] != nil {
				data[name] = name
			}
		}
	}
	switch spec, _ := o["spec"].(object); o["kind"] {
	case "Service":
		replaceAllocated(spec, given)
	case "PersistentVolume":
		if claim, ok := spec["claimRef"].(object); ok {
			delete(claim, "resourceVersion")
		}
	}
}

func keep(o object, names ...string) {
	for name := range o {
		if !slices.Contains(names, name) {
			delete(o, name)
		}
	}
}

// replaceAllocated replaces the addresses and ports of a Service that are not in the
// manifests.
func replaceAllocated(value any, given string) any {
	switch value := value.(type) {
	case object:
		for name := range value {
			if inner := value[name]; name == "clusterIP" || name == "clusterIPs" || name == "nodePort" || name == "healthCheckNodePort" || name == "ports" {
				value[name] = replaceAllocated(inner, given)
			}
		}
	case []any:
		for i := range value {
			value[i] = replaceAllocated(value[i], given)
		}
	default:
		if !strings.Contains(given, fmt.Sprint(value)) {
			return "allocated"
		}
	}
	return value
}
