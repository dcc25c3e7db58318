package browse

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// childrenOf returns the list of what an object of a resource contains or controls. For other resources, the result is empty.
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

// childFilter returns a function that reports whether an object of a resource belongs to the parent of a query. Without a
// parent, every object does.
func childFilter(ctx context.Context, r *objects.Reader, resource objects.Resource, q Query, now time.Time) (func(*objects.Item) bool, error) {
	kind, name, _ := strings.Cut(q.Parent, " ")
	switch kind {
	case "":
		return func(*objects.Item) bool { return true }, nil
	case "node":
		wide := columns.NewTable(resource, true)
		node := slices.IndexFunc(wide.Columns, func(c columns.Column) bool { return c.Title == "node" })
		return func(i *objects.Item) bool { return node >= 0 && cellsOf(wide, i, now)[node].Text == name }, nil
	case "deployment":
		sets, err := replicaSetsOf(ctx, r, q.Namespace, name)
		return func(i *objects.Item) bool { return isOwnedBy(i, "replicaset", sets...) }, err
	}
	return func(i *objects.Item) bool { return isOwnedBy(i, kind, name) }, nil
}

// replicaSetsOf returns the names of the replica sets of a deployment.
func replicaSetsOf(ctx context.Context, r *objects.Reader, namespace, deployment string) (names []string, err error) {
	resource, err := r.FindResource(ctx, "replicasets.apps", func(error) {}) // it has no definition that could be unreadable
	if err != nil {
		return nil, err
	}
	_, err = r.Each(ctx, objects.Selection{Resource: resource, Namespace: namespace}, func(i *objects.Item) error {
		if isOwnedBy(i, "deployment", deployment) {
			names = append(names, i.ShownName())
		}
		return nil
	})
	return names, err
}

// isOwnedBy reports whether an object has a built-in owner of this kind, with one of the names. A custom resource can have the same kind.
func isOwnedBy(i *objects.Item, kind string, names ...string) bool {
	meta, err := i.Meta()
	return err == nil && slices.ContainsFunc(meta.Owners, func(o objects.Owner) bool {
		group, _, _ := strings.Cut(o.APIVersion, "/")
		return !strings.Contains(group, ".") && strings.EqualFold(o.Kind, kind) && slices.Contains(names, o.Name)
	})
}
