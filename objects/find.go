package objects

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// UnknownResourceError is an [ErrUnknownResource] of a keyspace.
type UnknownResourceError struct {
	Name    string
	Known   []string // names of all resources, without their groups
	Present []string // names of the resources that have objects
}

func (e *UnknownResourceError) Error() string {
	return ErrUnknownResource.Error() + " " + strconv.Quote(e.Name)
}

func (e *UnknownResourceError) Unwrap() error { return ErrUnknownResource }

// presentResources returns the resources that have objects, in the order of their names. It
// reads all keys.
func (r *Reader) presentResources(ctx context.Context) ([]Resource, error) {
	namespaced, counts := make(map[kube.GroupResource]bool), make(map[string]int)
	for _, prefix := range r.Prefixes {
		keys := keyspace.Range{Prefix: prefix + "/", Revision: r.Revision, KeysOnly: true}
		_, err := r.Keys.Each(ctx, keys, func(rec *keyspace.Record) error {
			if item, ok := r.Item(ctx, rec); ok && item.Prefix == prefix { // one prefix may be below another
				counts[item.GroupResource()]++
				gr := kube.GroupResource{Group: item.Group, Resource: item.Resource}
				namespaced[gr] = namespaced[gr] || item.Namespace != ""
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	all := resourcesOf(namespaced)
	for i := range all {
		all[i].Objects = counts[all[i].GroupResource.String()]
	}
	return all, nil
}

// resourcesOf returns the resources that were found in keys, in the order of their names.
func resourcesOf(namespaced map[kube.GroupResource]bool) (all []Resource) {
	for gr := range maps.Keys(namespaced) {
		found := Resource{Custom: true}
		found.GroupResource, found.Namespaced = gr, namespaced[gr]
		if known, ok := kube.BuiltIn(gr); ok {
			found = Resource{Resource: known}
		}
		all = append(all, found)
	}
	slices.SortStableFunc(all, func(a, b Resource) int { return cmp.Compare(a.GroupResource.String(), b.GroupResource.String()) })
	return all
}

// Resources returns the known resources and those that have objects, sorted by group and name. It reads all
// keys. A definition of a custom resource that cannot be read is passed to skipped.
func (r *Reader) Resources(ctx context.Context, skipped func(error)) ([]Resource, error) {
	catalog, err := NewCatalog(ctx, r.Keys, r.Prefixes, r.Revision, skipped)
	if err != nil {
		return nil, err
	}
	present, err := r.presentResources(ctx)
	all := catalog.resources
	for _, p := range present {
		if i := slices.IndexFunc(all, func(known Resource) bool { return known.GroupResource == p.GroupResource }); i >= 0 {
			all[i].Objects = p.Objects
		} else if p.Group != "" { // the others are bookkeeping, such as masterleases
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b Resource) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.GroupResource.Resource, b.GroupResource.Resource))
	})
	return all, err
}

// FindResource finds a resource by a name that [Catalog.Find] accepts. It also finds those
// that are not in a Catalog, such as OpenShift's, if they have objects. A definition of a
// custom resource that cannot be read is passed to skipped.
func (r *Reader) FindResource(ctx context.Context, name string, skipped func(error)) (Resource, error) {
	f := finder{Reader: r, skipped: skipped}
	return f.find(ctx, name)
}

// FindResources is like [Reader.FindResource], but the name can also be that of a category,
// such as "all".
func (r *Reader) FindResources(ctx context.Context, name string, skipped func(error)) ([]Resource, error) {
	f := finder{Reader: r, skipped: skipped}
	return f.findAll(ctx, name)
}

// finder finds resources by their names. It first looks among the built-in ones, which
// take precedence, then reads the definitions of the custom ones, and then all keys.
type finder struct {
	*Reader
	skipped func(error)
	catalog *Catalog
	present []Resource
	stage   int
}

func (f *finder) find(ctx context.Context, name string) (Resource, error) {
	for {
		if f.catalog != nil {
			found, err := f.catalog.Find(name)
			switch {
			case !errors.Is(err, ErrUnknownResource):
				return found, err
			case f.stage == 3:
				return found, f.unknown(name)
			}
		}
		if err := f.learn(ctx); err != nil {
			return Resource{}, err
		}
	}
}

// findAll finds a resource, or all resources in a category.
func (f *finder) findAll(ctx context.Context, name string) ([]Resource, error) {
	for f.catalog == nil || (f.stage < 2 && len(f.catalog.category(name)) > 0) { // custom resources can be in it, too
		if err := f.learn(ctx); err != nil {
			return nil, err
		}
	}
	if all := f.catalog.category(name); len(all) > 0 {
		return all, nil
	}
	found, err := f.find(ctx, name)
	if all := f.catalog.category(name); errors.Is(err, ErrUnknownResource) && len(all) > 0 {
		return all, nil
	}
	return []Resource{found}, err
}

// learn adds the resources of the next stage to the catalog.
func (f *finder) learn(ctx context.Context) (err error) {
	f.stage++
	switch f.stage {
	case 1:
		f.catalog, err = NewCatalog(ctx, f.Keys, nil, f.Revision, f.skipped)
	case 2:
		f.catalog, err = NewCatalog(ctx, f.Keys, f.Prefixes, f.Revision, f.skipped)
	default: // OpenShift's resources, and custom ones without a definition
		f.present, err = f.presentResources(ctx)
		for _, r := range f.present {
			f.catalog.add(r)
		}
	}
	return err
}

func (f *finder) unknown(name string) *UnknownResourceError {
	e := &UnknownResourceError{Name: name}
	for _, r := range f.catalog.resources {
		e.Known = append(e.Known, r.GroupResource.Resource)
	}
	for _, r := range f.present {
		e.Present = append(e.Present, r.GroupResource.String())
	}
	return e
}
