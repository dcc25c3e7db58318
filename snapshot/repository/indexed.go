package repository

import (
	"bytes"
	"context"
	"io"
	"maps"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// indexed is a store that answers from the indexes of its clusters, and reads each record only once. It serves one command.
type indexed struct {
	store.Store
	signing  Signing // whose signatures a copy must have
	building bool    // keep everything that is read, for a new index

	overlaps changelog.Overlaps // from the indexes, and from this command
	forked   bool               // see UpdateIndex

	mu      sync.Mutex
	listed  map[string]store.Object // by key, as the last listings show them
	indexes map[string]error        // by cluster: the result of reading its index
	stored  copies                  // from the indexes
	fetched copies                  // from the store
}

// readIndexed is ReadListing for a command that uses indexes. What it reads must not decide what is restored or deleted.
func readIndexed(ctx context.Context, repo store.Store, cluster string) (*Listing, error) {
	x := newIndexed(repo)
	l, err := ReadListing(ctx, x.as(repo), cluster)
	if err == nil {
		l.overlaps = x.overlaps
	}
	return l, err
}

// as returns x with the signing of a repository.
func (x *indexed) as(repo store.Store) store.Store {
	if s, ok := repo.(*signed); ok {
		return &signed{x, s.Signing}
	}
	return x
}

func newIndexed(repo store.Store) *indexed {
	x := &indexed{
		Store: WithoutSigning(repo), overlaps: changelog.Overlaps{},
		listed: map[string]store.Object{}, indexes: map[string]error{}, stored: copies{}, fetched: copies{},
	}
	if s, ok := repo.(*signed); ok && s.Trusting() {
		x.signing = s.Signing
	}
	return x
}

// List implements store.Store.
func (x *indexed) List(ctx context.Context, prefix string) ([]store.Object, error) {
	objects, err := x.Store.List(ctx, prefix)
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, o := range objects {
		if o.ETag != "" {
			x.listed[o.Key] = o
		}
	}
	return objects, err
}

// Get implements store.Store.
func (x *indexed) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	record := strings.TrimSuffix(key, SignatureSuffix)
	if changelog.IsIdle(record) || !isRecord(record) { // an Idle can be replaced between two attempts to read it with its signature
		return x.Store.Get(ctx, key)
	}
	o, content := x.find(ctx, key)
	if content != nil {
		return bodyOf(content)
	}
	isNeededAgain := x.building || strings.Contains(key, "/log/") // a command reads a backup only once
	if o.Key == "" || o.Size > MaxManifest || !isNeededAgain {
		return x.Store.Get(ctx, key)
	}
	content, err := x.fetch(ctx, o)
	if err != nil {
		return nil, 0, err
	}
	return bodyOf(content)
}

// load reads the index of a cluster, unless that was tried before.
func (x *indexed) load(ctx context.Context, cluster string) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	_, tried := x.indexes[cluster]
	if index, exists := x.listed[indexKey(cluster)]; exists && !tried {
		found, err := x.readIndex(ctx, index)
		x.indexes[cluster] = err
		maps.Copy(x.stored, found)
	}
	return x.indexes[cluster]
}

// find returns an object as it is listed, and its content if that is known.
func (x *indexed) find(ctx context.Context, key string) (o store.Object, content []byte) {
	cluster, _, _ := strings.Cut(key, "/")
	_ = x.load(ctx, cluster) // without the index, each object is read
	x.mu.Lock()
	defer x.mu.Unlock()
	o, isListed := x.listed[key]
	for _, c := range []copied{x.stored[key], x.fetched[key]} {
		if isListed && c.isOf(o) {
			return o, c.Content
		}
	}
	return o, nil
}

// fetch reads a listed object. It keeps the content if that certainly belongs to the listed version: one wrong answer must not
// stay in an index.
func (x *indexed) fetch(ctx context.Context, o store.Object) ([]byte, error) {
	content, err := readOnce(ctx, x.Store, o.Key)
	if err != nil {
		return nil, err
	}
	c := copied{Key: o.Key, Version: versionOf(o), Content: content, Unchecked: !matchesETag(content, o)}
	if c.Unchecked && x.building {
		again, _ := readOnce(ctx, x.Store, o.Key) // a failure confirms nothing
		if !bytes.Equal(again, content) {
			return content, nil
		}
	}
	if c.isOf(o) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.fetched[o.Key] = c
	}
	return content, nil
}
