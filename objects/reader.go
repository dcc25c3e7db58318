package objects

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// Opener decrypts stored values.
type Opener interface {
	Open(ctx context.Context, key kube.Key, etcdKey, value []byte) ([]byte, error)
}

// Reader reads the objects of a keyspace.
type Reader struct {
	Keys     keyspace.Source
	Prefixes []string // etcd prefixes of Kubernetes
	Revision int64    // 0 selects the newest one
	Opener   Opener   // decrypts values; nil if there is no configuration
}

// Item is a stored object. Its value is in clear text if Err is nil.
type Item struct {
	kube.Key
	*keyspace.Record
	Stored int   // size of the value as stored, in bytes
	Err    error // why the value cannot be read: an *EncryptedError, or an error of the Opener

	// Encrypted says how the stored value is encrypted, even if it was decrypted. It is nil for clear text.
	Encrypted *EncryptedError
}

// Selection selects objects of a resource, or one object by its key.
type Selection struct {
	Resource  Resource
	Namespace string // "" selects all
	Name      string // "" selects all
	Partial   bool   // Name is only the beginning of the names
	Key       string // the etcd key of the only object; the other fields do not matter then
	KeysOnly  bool   // values are not needed; they may be missing
}

// One reports whether at most one object below each etcd prefix can be selected.
func (s Selection) One() bool {
	return s.Key != "" || (s.Name != "" && !s.Partial && (s.Namespace != "" || !s.Resource.Namespaced))
}

// HasName reports whether objects with this name can be selected.
func (s Selection) HasName(name string) bool {
	return s.Name == "" || s.Name == name || (s.Partial && strings.HasPrefix(name, s.Name))
}

// ranges returns the ranges of keys that may have selected objects.
func (s Selection) ranges(prefixes []string, revision int64) (all []keyspace.Range) {
	if s.Key != "" {
		return []keyspace.Range{{Prefix: s.Key, Exact: true, Revision: revision, KeysOnly: s.KeysOnly}}
	}
	for _, prefix := range prefixes {
		for _, dir := range kube.StoragePrefixes(prefix, s.Resource.GroupResource) {
			r := keyspace.Range{Prefix: dir, Revision: revision, KeysOnly: s.KeysOnly}
			if s.Namespace != "" && s.Resource.Namespaced {
				r.Prefix += s.Namespace + "/"
			}
			r.Exact = s.One()
			if r.Exact {
				r.Prefix += s.Name
			}
			all = append(all, r)
		}
	}
	return all
}

// selects reports whether an item in one of the ranges is selected.
func (s Selection) selects(i *Item) bool {
	if s.Partial && i.ShownName() != i.Name { // a secret name could be guessed letter by letter
		return false
	}
	return s.Key != "" || (i.GroupResource() == s.Resource.GroupResource.String() && s.HasName(i.Name))
}

// Each calls fn for every selected object, in the order of the keys. It returns the
// revision that was read.
func (r *Reader) Each(ctx context.Context, s Selection, fn func(*Item) error) (revision int64, err error) {
	return r.EachOf(ctx, []Selection{s}, func(_ int, i *Item) error { return fn(i) })
}

// EachOf is Each for several selections, which a live cluster answers side by side. It calls fn in their order, with
// the index of the selection.
func (r *Reader) EachOf(ctx context.Context, selections []Selection, fn func(n int, i *Item) error) (revision int64, err error) {
	var ranges []keyspace.Range
	var owners []int // the selection of each range
	for n, s := range selections {
		for _, keys := range s.ranges(r.Prefixes, r.Revision) {
			ranges, owners = append(ranges, keys), append(owners, n)
		}
	}
	revision, err = keyspace.EachOf(ctx, r.Keys, ranges, func(n int, rec *keyspace.Record) error {
		item, ok := r.Item(ctx, rec)
		if !ok || !selections[owners[n]].selects(item) {
			return nil
		}
		return fn(owners[n], item)
	})
	return cmp.Or(revision, r.Revision), err
}

// Item returns the object of a record, with its value decrypted. ok is false if the
// key does not belong to an object.
func (r *Reader) Item(ctx context.Context, rec *keyspace.Record) (_ *Item, ok bool) {
	item := &Item{Record: rec, Stored: len(rec.Value)}
	for _, prefix := range r.Prefixes {
		// One control plane may be below another one: the longest prefix counts.
		if key, fits := kube.ParseKey(prefix, rec.Key); fits && len(prefix) >= len(item.Prefix) {
			item.Key, ok = key, true
		}
	}
	if !ok {
		return nil, false
	}
	if storage := kube.Classify(rec.Value); storage.Format == kube.Encrypted {
		item.decrypt(ctx, r.Opener, storage)
	}
	return item, true
}

// Secret returns a record whose etcd key is unknown as a Secret, with its value decrypted.
// ok is false if the value is not encrypted.
func (r *Reader) Secret(ctx context.Context, rec *keyspace.Record) (_ *Item, ok bool) {
	storage := kube.Classify(rec.Value)
	if storage.Format != kube.Encrypted {
		return nil, false
	}
	item := &Item{Resource: "secrets", Record: rec, Stored: len(rec.Value)}
	item.decrypt(ctx, r.Opener, storage)
	return item, true
}

// decrypt decrypts the value of an item.
func (i *Item) decrypt(ctx context.Context, opener Opener, storage kube.Storage) {
	i.Encrypted = &EncryptedError{Provider: storage.Provider, Key: storage.Key}
	if opener == nil {
		i.Err = i.Encrypted
		return
	}
	value, err := opener.Open(ctx, i.Key, i.Record.Key, i.Value)
	if err != nil {
		i.Err = fmt.Errorf("%w: %w", i.Encrypted, err)
		return
	}
	rec := *i.Record
	rec.Value = value
	i.Record = &rec
}
