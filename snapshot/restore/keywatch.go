package restore

import (
	"bytes"
	"slices"
	"sync"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// keyWatch collects what a restore reports about the keys: the prefix of
// Kubernetes, and the leases of API servers. The result does not depend on the
// order of the batches.
type keyWatch struct {
	mu     sync.Mutex
	finder kube.Finder
	leases map[string]leaseKey
}

// leaseKey is the newest revision seen of the lease key of an API server.
type leaseKey struct {
	rev     mvccdb.Revision
	deleted bool
}

// masterLeases is a part of every key with which an API server announces itself.
// After a restore, the keys of stopped API servers still exist.
const masterLeases = "/masterleases/"

func newKeyWatch() *keyWatch { return &keyWatch{leases: make(map[string]leaseKey)} }

// watch adds a batch. Several goroutines may call it at the same time.
func (s *keyWatch) watch(b *mvccdb.Batch) {
	if len(b.Records) == 0 { // only the key bucket has records
		return
	}
	finder := keyspace.FindPrefixes(b)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finder.Merge(finder)
	for i := range b.Records {
		if r := &b.Records[i]; bytes.Contains(r.Key, []byte(masterLeases)) {
			s.addLease(r)
		}
	}
}

// addLease stores the revision r of a lease key, unless a newer one is known.
func (s *keyWatch) addLease(r *mvccdb.Record) {
	before, ok := s.leases[string(r.Key)]
	later := r.Rev.Main > before.rev.Main || (r.Rev.Main == before.rev.Main && r.Rev.Sub > before.rev.Sub)
	if !ok || later {
		s.leases[string(r.Key)] = leaseKey{rev: r.Rev, deleted: r.Tombstone}
	}
}

// prefix returns the prefix of Kubernetes, or "" if the keys are not those of
// Kubernetes.
func (s *keyWatch) prefix() string {
	if all := s.finder.Prefixes(); len(all) > 0 {
		return all[0]
	}
	return ""
}

// stale returns the lease keys of API servers that still exist, sorted.
func (s *keyWatch) stale() []string {
	var keys []string
	for key, last := range s.leases {
		if !last.deleted {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
