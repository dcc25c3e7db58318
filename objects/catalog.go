package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

var (
	// ErrUnknownResource means that no resource has a name.
	ErrUnknownResource = errors.New("unknown resource")
	// ErrAmbiguous means that several resources have a name.
	ErrAmbiguous = errors.New("ambiguous resource")
)

// Resource is a resource of a keyspace.
type Resource struct {
	kube.Resource
	// Custom is true for a resource from a CustomResourceDefinition.
	Custom bool
	// HasStatus is true if the status of a custom resource is a subresource, which
	// only its controller writes.
	HasStatus bool
	// Converted is true if a webhook converts a custom resource between its versions.
	// Without one, the versions only differ in name.
	Converted bool
	// Columns are the additional columns of a custom resource in tables.
	Columns []Column
	// Objects is the number of stored objects. Only Reader.presentResources and [Reader.Resources] set it.
	Objects int
}

// Column is a column that a CustomResourceDefinition adds to tables.
type Column struct {
	Name     string
	Path     string // JSONPath, such as .spec.replicas
	Type     string // such as integer, string or date
	Priority int    // 0 for columns that are always shown
}

// Catalog lists the resources of a keyspace: the built-in ones, and those of its
// CustomResourceDefinitions.
type Catalog struct{ resources []Resource }

// NewCatalog returns the resources below the etcd prefixes of Kubernetes. A
// definition that cannot be read is passed to skipped.
func NewCatalog(ctx context.Context, keys keyspace.Source, prefixes []string, revision int64, skipped func(error)) (*Catalog, error) {
	c, r := builtInCatalog(), Reader{Prefixes: prefixes, Revision: revision}
	if err := c.define(ctx, keys, r.definitionRanges(""), skipped); err != nil {
		return nil, err
	}
	return c, nil
}

func builtInCatalog() *Catalog {
	c := &Catalog{}
	for _, r := range kube.BuiltIns() {
		c.resources = append(c.resources, Resource{Resource: r})
	}
	return c
}

func (c *Catalog) add(r Resource) {
	known := slices.ContainsFunc(c.resources, func(other Resource) bool { return other.GroupResource == r.GroupResource })
	if !known && r.GroupResource.Resource != "" {
		c.resources = append(c.resources, r)
	}
}

// customResource returns the resource that a CustomResourceDefinition defines, in
// v1beta1 or v1.
func (o *Object) customResource() Resource {
	spec, _ := o.Fields.Get("spec").(Fields)
	r := Resource{Custom: true}
	r.Group, r.GroupResource.Resource = spec.text("group"), spec.text("names", "plural")
	r.Kind, r.Namespaced = spec.text("names", "kind"), spec.text("scope") == "Namespaced"
	r.Singular = cmp.Or(spec.text("names", "singular"), strings.ToLower(r.Kind))
	names, _ := spec.Get("names").(Fields)
	r.ShortNames, r.Categories = names.list("shortNames"), names.list("categories")
	r.Path = r.Group + "/" + r.GroupResource.Resource
	r.Stored = spec.text("version")
	r.HasStatus = spec.Get("subresources", "status") != nil
	r.Converted = spec.text("conversion", "strategy") == "Webhook"
	r.Columns = columns(spec)
	for _, v := range spec.items("versions") {
		version, _ := v.(Fields)
		if served, _ := version.Get("served").(bool); served {
			r.Served = append(r.Served, version.text("name"))
		}
		if storage, _ := version.Get("storage").(bool); storage {
			r.Stored = version.text("name")
			r.HasStatus = r.HasStatus || version.Get("subresources", "status") != nil
			r.Columns = append(r.Columns, columns(version)...)
		}
	}
	return r
}

// list returns the texts in a list.
func (f Fields) list(name string) (texts []string) {
	for _, item := range f.items(name) {
		if text, ok := item.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

func columns(fields Fields) (all []Column) {
	for _, c := range fields.items("additionalPrinterColumns") {
		f, _ := c.(Fields)
		all = append(all, Column{f.text("name"), cmp.Or(f.text("jsonPath"), f.text("JSONPath")), f.text("type"), f.number("priority")})
	}
	return all
}

// Resources returns all resources. The built-in ones come first.
func (c *Catalog) Resources() []Resource { return slices.Clone(c.resources) }

// category returns the resources in a category, such as "all", in the order of kubectl.
func (c *Catalog) category(name string) (all []Resource) {
	for _, r := range c.resources {
		if slices.Contains(r.Categories, strings.ToLower(name)) {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b Resource) int {
		custom := cmp.Compare(strconv.FormatBool(a.Custom), strconv.FormatBool(b.Custom))
		return cmp.Or(custom, cmp.Compare(a.Group, b.Group), cmp.Compare(a.GroupResource.Resource, b.GroupResource.Resource))
	})
	return all
}

// Find finds a resource by its plural, singular, short name or kind, in any case,
// alone or as in "deployments.apps" and "deployments.v1.apps". If several resources
// have the name, those of the core group take precedence over other built-in ones,
// these over custom ones, and then full names over short ones. If there are still
// several, the error is an ErrAmbiguous that lists them.
func (c *Catalog) Find(name string) (Resource, error) {
	word, group, inGroup := strings.Cut(strings.ToLower(name), ".")
	var found []Resource
	best := 0
	for _, r := range c.resources {
		rank := r.rank(word)
		if rank == 0 || (inGroup && !r.isIn(group)) {
			continue
		}
		if rank > best {
			found, best = nil, rank
		}
		if rank == best {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		return Resource{}, fmt.Errorf("%w %q", ErrUnknownResource, name)
	case 1:
		return found[0], nil
	}
	names := make([]string, len(found))
	for i, r := range found {
		names[i] = r.GroupResource.String()
	}
	return Resource{}, fmt.Errorf("%w %q: it can be %s", ErrAmbiguous, name, strings.Join(names, " or "))
}

// fullName is the rank of a custom resource for its plural, singular or kind.
const fullName = 2

// rank says how well a name fits a resource; 0 means that it does not.
func (r Resource) rank(word string) int {
	rank := 0
	switch {
	case word == "":
		return 0
	case word == r.GroupResource.Resource, word == r.Singular, word == strings.ToLower(r.Kind):
		rank = fullName
	case slices.Contains(r.ShortNames, word):
		rank = 1
	default:
		return 0
	}
	switch {
	case r.Custom:
		return rank
	case r.Group == "":
		return rank + 4
	}
	return rank + 2
}

// isIn reports whether a resource is in a group, which may follow a version.
func (r Resource) isIn(group string) bool {
	version, rest, _ := strings.Cut(group, ".")
	return group == r.Group || (rest == r.Group && (version == r.Stored || slices.Contains(r.Served, version)))
}
