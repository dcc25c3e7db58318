// Package keyspace reads the keys of an etcd with their values and their history. A
// live cluster ([Cluster]) and a database file ([File]) return the same.
package keyspace

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// OwnPrefix is where etcdkit keeps its locks and notes.
const OwnPrefix = "etcdkit/"

var (
	// ErrCompacted means that a revision is older than the last compaction.
	ErrCompacted = errors.New("the revision has been compacted")
	// ErrOvertaken means that a cluster has compacted the revision that was the newest one when a read began.
	ErrOvertaken = errors.New("the cluster was compacted during the read")
	// ErrFuture means that a revision does not exist yet.
	ErrFuture = errors.New("the revision does not exist yet")
)

// Record is one revision of a key: a value, or a deletion. A deletion has only a
// key and its ModRevision.
type Record struct {
	Key, Value     []byte
	CreateRevision int64
	ModRevision    int64
	Version        int64
	Lease          int64
	Deleted        bool
}

// Request is a request in a write-ahead log that writes or deletes a key. The log does
// not say which revision it created, or whether etcd refused it.
type Request struct {
	Index    uint64 // of the log entry
	Key      []byte
	Value    []byte
	Deleted  bool
	Expected int64 // the request requires this mod revision of the key; 0 if the key must not exist, or may have any
}

// Range selects keys, and the revision at which they are read.
type Range struct {
	Prefix   string // all keys that begin with it
	Exact    bool   // only the key Prefix itself
	Revision int64  // 0 selects the newest revision
	// Newer continues at the newest revision if Revision is compacted during the
	// read. The keys are then not all of one revision. The caller must tell the user.
	Newer    bool
	KeysOnly bool // values are not needed; they may be missing
	// Needed limits [Scan] of a file to the parts with these revisions, in ascending order.
	// nil selects all. Other records may be included.
	Needed []mvccdb.RevisionRange

	only    func(key []byte) bool // if set, a file may omit the other keys
	isAhead func() bool           // see [etcd.Reader]
}

// Contains reports whether a key is in the range.
func (r Range) Contains(key []byte) bool {
	if r.Exact {
		return string(key) == r.Prefix
	}
	return len(key) >= len(r.Prefix) && string(key[:len(r.Prefix)]) == r.Prefix // allocates nothing
}

// selects reports whether a record of a file is in the range, and not newer than its revision.
func (r Range) selects(rec *mvccdb.Record) bool {
	return len(rec.Key) > 0 && r.Contains(rec.Key) && (r.Revision == 0 || rec.Rev.Main <= r.Revision) && (r.only == nil || r.only(rec.Key))
}

// checkReached returns ErrFuture if the revision of the range is later than the newest one.
func (r Range) checkReached(newest int64) error {
	if r.Revision > newest {
		return fmt.Errorf("revision %d: %w: the newest one is %d", r.Revision, ErrFuture, newest)
	}
	return nil
}

// Source is a keyspace.
type Source interface {
	// Each calls fn for each key of r that exists at its revision, in the order of
	// the keys. It returns the revision.
	Each(ctx context.Context, r Range, fn func(*Record) error) (revision int64, err error)
	// History calls fn for each stored revision of the keys of r up to its revision,
	// in the order of the revisions. Of the revisions before a compaction, only the
	// last one of each key is left, and none of a deleted key; a file may still have
	// more. History returns the revision of the last compaction, 0 if there was none.
	History(ctx context.Context, r Range, fn func(*Record) error) (compacted int64, err error)
	// Kubernetes detects the etcd prefixes of Kubernetes. incomplete says why some may
	// be missing, and is "" if none is.
	Kubernetes(ctx context.Context) (prefixes []string, incomplete string, err error)
}
