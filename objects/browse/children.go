package browse

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// childrenOf returns the list of what an object of a resource contains or controls. Its group is "" if there is no such list.
func childrenOf(resource, namespace, name string) Query {
	switch resource {
	case "namespaces":
		return Query{Group: "pods", Namespace: name}
	case "nodes", "deployments.apps", "replicasets.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch":
		return Query{Group: "pods", Namespace: namespace, Parent: kindOf(resource) + " " + name}
	case "cronjobs.batch":
		return Query{Group: "jobs.batch", Namespace: namespace, Parent: kindOf(resource) + " " + name}
	}
	return Query{}
}

// kindOf returns the kind of a resource that has children, in lower case.
func kindOf(resource string) string {
	plural, _, _ := strings.Cut(resource, ".")
	return strings.TrimSuffix(plural, "s")
}

// childFilter returns a function that reports whether an object of a resource belongs to a parent. Every object belongs to "".
func childFilter(resource objects.Resource, parent string, now time.Time) func(*objects.Item) bool {
	kind, name, _ := strings.Cut(parent, " ")
	switch kind {
	case "":
		return func(*objects.Item) bool { return true }
	case "node":
		wide := columns.NewTable(resource, true)
		node := slices.IndexFunc(wide.Columns, func(c columns.Column) bool { return c.Title == "node" })
		return func(i *objects.Item) bool { return node >= 0 && cellsOf(wide, i, now)[node].Text == name }
	}
	return func(i *objects.Item) bool {
		meta, err := i.Meta()
		return err == nil && slices.ContainsFunc(meta.Owners, func(o objects.Owner) bool {
			if kind == "deployment" { // it names each of its replica sets after itself and the hash of the pods
				return o.Kind == "ReplicaSet" && o.Name == name+"-"+meta.Labels["pod-template-hash"]
			}
			return strings.EqualFold(o.Kind, kind) && o.Name == name
		})
	}
}
