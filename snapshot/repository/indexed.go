package repository

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// indexed is a store that answers from the indexes of its clusters, and reads each record only once. It serves one command.
type indexed struct {
	store.Store
	signing  Signing // whose signatures a copy must have
	building bool    // keep everything that is read, for a new index
	// resuming makes it use only an index that is not older than any record, and ask the store for every other object.
	resuming bool

	overlaps archive.Overlaps // from the indexes, and from this command
	forked   bool             // see UpdateIndex

	mu      sync.Mutex
	listed  map[string]store.Object // by key, as the last listings show them
	indexes map[string]error        // by cluster: the result of reading its index
	stored  copies                  // from the indexes
	fetched copies                  // from the store
}

// withIndex returns a repository that uses indexes. What it returns must not decide what is restored or deleted.
func withIndex(repo store.Store) store.Store { return newIndexed(repo).as(repo) }

// WithCurrentIndex returns a repository for one search for the end of a log. It uses an index only if that is newer than
// all records, and only for the objects that the listing shows unchanged.
func WithCurrentIndex(repo store.Store) store.Store {
	x := newIndexed(repo)
	x.resuming = true
	return x.as(repo)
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
		Store: WithoutSigning(repo), overlaps: archive.Overlaps{},
		listed: map[string]store.Object{}, indexes: map[string]error{}, stored: copies{}, fetched: copies{},
	}
	if s, ok := repo.(*signed); ok && s.Trusting() {
		x.signing = s.Signing
		x.Store = &attached{Store: s.Store, signing: s.Signing, listed: x.object, signatures: map[string][]byte{}}
	}
	return x
}

// object returns an object as the last listings show it.
func (x *indexed) object(key string) store.Object {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.listed[key]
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
	if archive.IsIdle(record) || !isRecord(record) { // an Idle can be replaced between two attempts to read it with its signature
		return x.Store.Get(ctx, key)
	}
	o, content, absent := x.find(ctx, key)
	switch {
	case absent:
		return nil, 0, fmt.Errorf("read %s: %w", key, store.ErrNotExist)
	case content != nil:
	case o.Key == "" || x.resuming || o.Size > MaxManifest || (!x.building && !strings.Contains(key, "/log/")): // a command reads a backup only once
		return x.Store.Get(ctx, key)
	default:
		var err error
		content, err = x.fetch(ctx, o)
		if err != nil {
			return nil, 0, err
		}
	}
	return bodyOf(content)
}

// load reads the index of a cluster, unless that was tried before. It reports whether the index is in use.
func (x *indexed) load(ctx context.Context, cluster string) (loaded bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	err, tried := x.indexes[cluster]
	if index, exists := x.listed[indexKey(cluster)]; exists && !tried && (!x.resuming || x.isComplete(index)) {
		var found copies
		found, err = x.readIndex(ctx, index)
		x.indexes[cluster], tried = err, true
		maps.Copy(x.stored, found)
	}
	return tried && err == nil, err
}

// find returns an object as it is listed, and its content if that is known. A listing can be wrong, so an object
// only counts as absent if the index lacks it, too.
func (x *indexed) find(ctx context.Context, key string) (o store.Object, content []byte, absent bool) {
	cluster, _, _ := strings.Cut(key, "/")
	loaded, _ := x.load(ctx, cluster) // without the index, each object is read
	x.mu.Lock()
	defer x.mu.Unlock()
	o, isListed := x.listed[key]
	if !isListed {
		record, isSignature := strings.CutSuffix(key, SignatureSuffix)
		_, wasListed := x.stored[key]
		return o, nil, loaded && !x.resuming && !wasListed && (archive.IsPrunedRecord(key) || (isSignature && x.stored[record].isOf(x.listed[record])))
	}
	for _, c := range []copied{x.stored[key], x.fetched[key]} {
		if c.isOf(o) {
			return o, c.Content, false
		}
	}
	return o, nil, false
}

// skipOutdated ignores each index that is older than one of these manifests. It would only cost a request if the newest backup is all
// that a command needs.
func (x *indexed) skipOutdated(manifests []Object) (undo func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	skipped := make(map[string]store.Object)
	for _, o := range manifests {
		if index, exists := x.listed[indexKey(o.Cluster)]; exists && o.Arrived.After(index.Modified) {
			skipped[index.Key] = index
			delete(x.listed, index.Key)
		}
	}
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		maps.Copy(x.listed, skipped)
	}
}

// isComplete reports whether an index was stored after all records. Otherwise, reading it may cost a request instead of saving one.
func (x *indexed) isComplete(index store.Object) bool {
	for key, o := range x.listed {
		if isRecord(key) && !archive.IsIdle(key) && o.Modified.After(index.Modified) {
			return false
		}
	}
	return true
}

// fetch reads a listed object. It keeps the content if that certainly belongs to the listed version: one wrong answer must not
// stay in an index.
func (x *indexed) fetch(ctx context.Context, o store.Object) ([]byte, error) {
	content, err := readOnce(ctx, x.Store, o.Key)
	if err != nil {
		return nil, err
	}
	certain := matchesETag(content, o)
	c := copied{Key: o.Key, Version: versionOf(o), Content: content, Unchecked: !certain}
	if !certain && c.isOf(o) {
		certain = true
		if x.building {
			again, err := readOnce(ctx, x.Store, o.Key)
			certain = err == nil && bytes.Equal(again, content)
		}
	}
	if certain {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.fetched[o.Key] = c
	}
	return content, nil
}
