// Package repositorytest provides repositories for tests.
package repositorytest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ClusterID is the cluster of the added backups.
const ClusterID = "000000000000000c"

// Memory is a repository in memory, for tests of decisions. It is used with the clock of
// synctest.
type Memory struct {
	Objects map[string][]byte
	Locks   map[string]store.Lock
	Errs    map[string]error // by method and key, such as "Stat c/name.db"
	Ahead   time.Duration    // of its clock
}

// New returns an empty repository.
func New() *Memory {
	return &Memory{Objects: map[string][]byte{}, Locks: map[string]store.Lock{}, Errs: map[string]error{}}
}

// Add adds a backup that was taken age ago.
func (s *Memory) Add(t *testing.T, age time.Duration, change func(m *repository.Manifest)) *repository.Manifest {
	t.Helper()
	at := time.Now().Add(-age)
	m := &repository.Manifest{
		Schema: repository.Schema, CreatedAt: at, ClusterID: ClusterID, Lineage: "l", Quorum: true, Examined: true, SnapshotBytes: 100, StoredBytes: 100,
		SnapshotSHA256: fmt.Sprintf("%064x", len(s.Objects)), StoredSHA256: fmt.Sprintf("%064x", len(s.Objects)),
	}
	m.Name = repository.BaseName(at, 1, "00000001")
	m.Data = m.Name + repository.DataSuffix
	if change != nil {
		change(m)
	}
	s.Objects[m.ClusterID+"/"+m.Data] = make([]byte, m.StoredBytes)
	s.PutJSON(t, m.ClusterID+"/"+m.Name+repository.ManifestSuffix, m)
	return m
}

// PutJSON stores a value as JSON.
func (s *Memory) PutJSON(t *testing.T, key string, v any) {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	s.Objects[key] = raw
}

// Put stores an object.
func (s *Memory) Put(_ context.Context, key string, src io.Reader, _ store.PutOptions) (int64, error) {
	raw, err := io.ReadAll(src)
	s.Objects[key] = raw
	return int64(len(raw)), err
}

// Get opens an object.
func (s *Memory) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	o, err := s.Stat(ctx, key)
	return io.NopCloser(bytes.NewReader(s.Objects[key])), o.Size, cmp.Or(s.Errs["Get "+key], err)
}

// Stat describes an object.
func (s *Memory) Stat(_ context.Context, key string) (store.Object, error) {
	raw, ok := s.Objects[key]
	if !ok {
		return store.Object{}, cmp.Or(s.Errs["Stat "+key], store.ErrNotExist)
	}
	return store.Object{Key: key, Size: int64(len(raw)), Modified: time.Now()}, s.Errs["Stat "+key]
}

// Now returns the time by the clock of the repository.
func (s *Memory) Now(context.Context) (time.Time, error) {
	return time.Now().Add(s.Ahead), s.Errs["Now"]
}

// List returns the objects whose keys begin with prefix.
func (s *Memory) List(ctx context.Context, prefix string) ([]store.Object, error) {
	return s.ListAfter(ctx, prefix, "")
}

// ListAfter returns those whose keys come after a key.
func (s *Memory) ListAfter(ctx context.Context, prefix, after string) (all []store.Object, err error) {
	for _, key := range slices.Sorted(maps.Keys(s.Objects)) {
		if strings.HasPrefix(key, prefix) && key > after {
			o, _ := s.Stat(ctx, key)
			all = append(all, o)
		}
	}
	return all, s.Errs["List"]
}

// Delete removes an object.
func (s *Memory) Delete(_ context.Context, key string) error {
	delete(s.Objects, key)
	return s.Errs["Delete "+key]
}

// Locked returns the lock of an object.
func (s *Memory) Locked(_ context.Context, key string) (store.Lock, error) {
	return s.Locks[key], s.Errs["Locked "+key]
}

// SetLock locks an object.
func (s *Memory) SetLock(_ context.Context, key string, l store.Lock) error {
	s.Locks[key] = l
	return nil
}

// Uploads returns no uploads, because none is ever left unfinished.
func (s *Memory) Uploads(context.Context, string) ([]store.Upload, error) { return nil, nil }

// Abort does nothing.
func (s *Memory) Abort(context.Context, store.Upload) error { return nil }

// URL returns the name of the repository.
func (s *Memory) URL() string { return "memory" }

// ManifestKey returns the key of a manifest.
func ManifestKey(m *repository.Manifest) string {
	return m.ClusterID + "/" + m.Name + repository.ManifestSuffix
}
