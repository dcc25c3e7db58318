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
	signing Signing // whose signatures a copy must have
	// building makes it keep everything that it reads, for a new index. withoutIdle hides the Idle.
	building, withoutIdle bool
	// exact makes it use only copies that the listing proves, and only an index that is not older than any record.
	exact bool

	mu      sync.Mutex
	listed  map[string]store.Object // by key, as the last listings show them
	indexes map[string]error        // by cluster: the result of reading its index
	stored  copies                  // from the indexes
	fetched copies                  // from the store
}

// withIndex returns a repository that uses indexes. What it returns must not decide what is restored or deleted.
func withIndex(repo store.Store) store.Store { return newIndexed(repo).as(repo) }

// WithExactIndex returns a repository for one search that answers from an index only where the checksums in the listing prove
// its copies.
func WithExactIndex(repo store.Store) store.Store {
	x := newIndexed(repo)
	x.exact = true
	return x.as(repo)
}

// as returns x with the signing of a repository.
func (x *indexed) as(repo store.Store) store.Store {
	if s, ok := repo.(*signed); ok {
		x.signing = s.Signing
		return &signed{x, s.Signing}
	}
	return x
}

func newIndexed(repo store.Store) *indexed {
	return &indexed{Store: WithoutSigning(repo), listed: map[string]store.Object{}, indexes: map[string]error{}, stored: copies{}, fetched: copies{}}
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
	if isIdle := archive.IsIdle(record); isIdle && x.withoutIdle {
		return nil, 0, fmt.Errorf("read %s: %w", key, store.ErrNotExist)
	} else if isIdle || !isRecord(record) { // an Idle can be replaced between two attempts to read it with its signature
		return x.Store.Get(ctx, key)
	}
	o, content, absent := x.find(ctx, key)
	switch {
	case absent:
		return nil, 0, fmt.Errorf("read %s: %w", key, store.ErrNotExist)
	case content != nil:
	case o.Key == "" || x.exact || o.Size > MaxManifest || !x.building && !strings.Contains(key, "/log/"): // a command reads a backup only once
		return x.Store.Get(ctx, key)
	default:
		var err error
		if content, err = x.fetch(ctx, o); err != nil {
			return nil, 0, err
		}
	}
	return io.NopCloser(bytes.NewReader(content)), int64(len(content)), nil
}

// find returns an object as it is listed, and its content if that is known. A listing can be wrong, so an object
// only counts as absent if the index lacks it, too.
func (x *indexed) find(ctx context.Context, key string) (o store.Object, content []byte, absent bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	cluster, _, _ := strings.Cut(key, "/")
	err, read := x.indexes[cluster]
	if index, exists := x.listed[indexKey(cluster)]; exists && !read && (!x.exact || x.isComplete(index)) {
		var found copies
		found, err = x.readIndex(ctx, index)
		x.indexes[cluster], read = err, true
		maps.Copy(x.stored, found)
	}
	o, isListed := x.listed[key]
	if !isListed {
		record, isSignature := strings.CutSuffix(key, SignatureSuffix)
		_, wasListed := x.stored[key]
		return o, nil, read && err == nil && !x.exact && !wasListed && (archive.IsPrunedRecord(key) || isSignature && x.stored[record].isOf(x.listed[record]))
	}
	for _, c := range []copied{x.stored[key], x.fetched[key]} {
		if c.isOf(o) && (!x.exact || !c.Unchecked) {
			return o, c.Content, false
		}
	}
	return o, nil, false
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
	c := copied{o.Key, versionOf(o), content, !certain}
	if !certain && c.isOf(o) {
		if certain = true; x.building {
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
