package repository

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// This file compares a repository with a copy of it.

// CopiedTo returns the backups of which the listings prove that another repository has the same ones, by name. They are Assumed.
// It sends no request to a bucket, but needs ETags that are checksums.
func (l *Listing) CopiedTo(ctx context.Context, target *Listing) map[string]*Backup {
	copied := map[string]*Backup{}
	if !store.TraitsOf(l.Repo).Remote && !store.TraitsOf(target.Repo).Remote { // reading costs no request
		return copied
	}
	here, there := l.byKey(), target.byKey()
	hasSameSize := func(key string) bool {
		return here[key].Key == there[key].Key && here[key].Size == there[key].Size && !here[key].MayBeArchived() && !there[key].MayBeArchived()
	}
	isSame := func(key string) bool {
		switch a, b := here[key], there[key]; {
		case !hasSameSize(key):
			return false
		case a.Key == "": // neither has it
			return true
		case a.ETag == "":
			return l.hasContentOf(ctx, b)
		case b.ETag == "":
			return target.hasContentOf(ctx, a)
		default:
			return isMD5(a.ETag) && a.ETag == b.ETag
		}
	}
	for _, o := range l.Manifests {
		b := l.Assume(o, "")
		manifest := b.Key(b.Name + ManifestSuffix)
		if b.Data != "" && hasSameSize(b.Key(b.Data)) && hasSameSize(b.Key(b.Name+FilesSuffix)) && isSame(manifest) && isSame(manifest+SignatureSuffix) {
			copied[b.Name] = b
		}
	}
	return copied
}

func (l *Listing) byKey() map[string]store.Object {
	all := make(map[string]store.Object, len(l.objects))
	for _, o := range l.objects {
		all[o.Key] = o
	}
	return all
}

func isMD5(etag string) bool { return isHex(strings.ToLower(etag), 32) }

// hasContentOf reports whether a folder has the content of a small object of a bucket.
func (l *Listing) hasContentOf(ctx context.Context, o store.Object) bool {
	if store.TraitsOf(l.Repo).Remote || !isMD5(o.ETag) {
		return false
	}
	content, err := readSmall(ctx, WithoutSigning(l.Repo), o.Key)
	return err == nil && matchesETag(content, o)
}

// AfterCopy returns the repository as it would be if it got, at a time, the backups and the parts of logs that only the source has.
// The result is only for reading.
func (l *Listing) AfterCopy(source *Listing, at time.Time) store.Store {
	u := &union{Store: WithoutSigning(l.Repo), source: WithoutSigning(source.Repo), added: map[string]store.Object{}}
	add := func(o store.Object) {
		if _, exists := l.Keys[o.Key]; !exists {
			o.Modified = at
			u.added[o.Key] = o
		}
	}
	for _, o := range source.objects {
		if name, ok := ParseKey(o.Key); ok && name.Kind != KindSeen {
			if manifest := name.Cluster + "/" + name.Base + ManifestSuffix; source.Keys[manifest] && !l.Keys[manifest] {
				add(o)
			}
		}
	}
	for _, log := range source.Logs {
		for _, o := range log {
			add(o)
		}
	}
	if s, ok := l.Repo.(*signed); ok {
		return &signed{u, s.Signing}
	}
	return u
}

// union is a store with some more objects, which it reads from another one.
type union struct {
	store.Store
	source store.Store
	added  map[string]store.Object // by key
}

func (u *union) holder(key string) store.Store {
	if _, isAdded := u.added[key]; isAdded {
		return u.source
	}
	return u.Store
}

// Get implements store.Store.
func (u *union) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	return u.holder(key).Get(ctx, key)
}

// Stat implements store.Store.
func (u *union) Stat(ctx context.Context, key string) (store.Object, error) {
	return u.holder(key).Stat(ctx, key)
}

// List implements store.Store.
func (u *union) List(ctx context.Context, prefix string) ([]store.Object, error) {
	return u.ListAfter(ctx, prefix, "")
}

// ListAfter implements store.Store.
func (u *union) ListAfter(ctx context.Context, prefix, after string) ([]store.Object, error) {
	all, err := u.Store.ListAfter(ctx, prefix, after)
	for key, o := range u.added {
		if strings.HasPrefix(key, prefix) && key > after {
			all = append(all, o)
		}
	}
	slices.SortStableFunc(all, func(a, b store.Object) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(all, func(a, b store.Object) bool { return a.Key == b.Key }), err
}
