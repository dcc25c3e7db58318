package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// PastResources collects the resources that have existed at any time in a series of changes. Deleting a
// CustomResourceDefinition deletes its objects, so no later state shows how their resource was named.
type PastResources struct {
	prefixes   []string
	decoder    *Decoder
	defined    map[string]Resource         // by the name of the definition
	namespaced map[kube.GroupResource]bool // of all resources with objects
}

// NewPastResources returns an empty collection for some etcd prefixes of Kubernetes.
func NewPastResources(prefixes []string) *PastResources {
	return &PastResources{prefixes, NewDecoder(), make(map[string]Resource), make(map[kube.GroupResource]bool)}
}

// Add adds a value that was written. Without a readable definition, only the plural name of a custom resource is known.
func (p *PastResources) Add(key, value []byte) {
	k, ok := kube.Locate(p.prefixes, key)
	if !ok {
		return
	}
	gr := kube.GroupResource{Group: k.Group, Resource: k.Resource}
	p.namespaced[gr] = p.namespaced[gr] || k.Namespace != ""
	if gr != definitions() {
		return
	}
	if o, err := p.decoder.Decode(string(key), slices.Clone(value)); err == nil {
		p.defined[k.Name] = o.customResource()
	}
}

// Find is like [Reader.FindResource]. earlier is the error of a search in another source. An [UnknownResourceError]
// lists the resources of both.
func (p *PastResources) Find(name string, earlier error) (Resource, error) {
	f := finder{catalog: builtInCatalog(), present: resourcesOf(p.namespaced)}
	for _, definition := range slices.Sorted(maps.Keys(p.defined)) {
		f.catalog.add(p.defined[definition])
	}
	for _, r := range f.present {
		f.catalog.add(r)
	}
	found, err := f.catalog.Find(name)
	if !errors.Is(err, ErrUnknownResource) {
		return found, err
	}
	unknown := f.unknown(name)
	if other, ok := errors.AsType[*UnknownResourceError](earlier); ok {
		unknown.Known, unknown.Present = union(unknown.Known, other.Known), union(unknown.Present, other.Present)
	}
	return Resource{}, unknown
}

// union returns the names in two lists, sorted and without duplicates.
func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// FindPastResource is like [Reader.FindResource], but it also finds a custom resource whose definition was
// deleted after the last compaction.
func (r *Reader) FindPastResource(ctx context.Context, name string, skipped func(error)) (Resource, error) {
	found, unknown := r.FindResource(ctx, name, skipped)
	if !errors.Is(unknown, ErrUnknownResource) {
		return found, unknown
	}
	past := NewPastResources(r.Prefixes)
	for _, prefix := range r.Prefixes {
		_, err := r.Keys.History(ctx, definitionKeys(prefix, r.Revision), func(rec *keyspace.Record) error {
			if !rec.Deleted {
				past.Add(rec.Key, rec.Value)
			}
			return nil
		})
		if err != nil {
			return Resource{}, fmt.Errorf("read the deleted custom resource definitions: %w", err)
		}
	}
	return past.Find(name, unknown)
}
