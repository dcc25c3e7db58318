// Package usage measures which keys fill an etcd: the live cluster, or a database
// file.
package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// Options selects the keys that Measure counts, and how it groups them.
type Options struct {
	Depth  int    // number of parts of a key, separated by slashes, in a prefix; 0 selects 2
	Top    int    // length of the lists of single keys; 0 selects 10
	Prefix string // count only keys with this prefix
	// Kubernetes lists the etcd prefixes of Kubernetes. If it is nil, Measure detects
	// them, and needs all keys for that.
	Kubernetes []string
	// Leases asks for Usage.Leases. They are not in the keyspace, so the code that has opened the source counts them.
	Leases bool
	// Writer, if set, returns the field manager that wrote a stored object last, and the
	// size of its managed fields. key has no name. Several goroutines call it at the same time.
	Writer func(key kube.Key, etcdKey, value []byte) (manager []byte, managedFields int)
}

const (
	defaultDepth = 2
	defaultTop   = 10
)

func (o Options) withDefaults() Options {
	o.Depth, o.Top = cmp.Or(o.Depth, defaultDepth), cmp.Or(o.Top, defaultTop)
	return o
}

// Usage describes which keys use the space.
type Usage struct {
	Total      Use
	Kubernetes []string // etcd prefixes of Kubernetes
	Incomplete string   // why Kubernetes may have more prefixes, "" if it has not
	// First and Last are the revisions of a live cluster that were read. They differ if it was
	// compacted meanwhile.
	First, Last int64
	Leases      *int // the number of all leases; nil if they were not counted

	// Each list begins with the group or key that uses the most.
	Prefixes   []Use
	Resources  []Use // keys of Kubernetes by resource, see [kube.Locate]
	Namespaces []Use // keys of Kubernetes by namespace, with the name "" for objects without one
	Managers   []Use // keys of Kubernetes by the field manager that wrote them last
	Heaviest   []KeyUse
	Largest    []KeyUse // the largest live keys, without their history
	Revised    []KeyUse // the keys with the most revisions
}

// Use is the space that a group of keys uses. A compaction and a defragmentation free
// HistoryBytes.
type Use struct {
	Name         string
	Keys         int   // number of live keys
	Bytes        int64 // size of the live keys and their values
	Revisions    int   // number of all revisions, including the live ones
	HistoryBytes int64 // size of older revisions and deletions
	ManagedBytes int64 // size of the managed fields in Bytes
}

// All returns the size of all revisions.
func (u Use) All() int64 { return u.Bytes + u.HistoryBytes }

// KeyUse is the space that one key uses.
type KeyUse struct {
	Key          string
	Live         bool
	Bytes        int64 // size of the last revision
	Revisions    int
	HistoryBytes int64 // size of the earlier revisions, at most 4 GiB
}

// keyList is one of the lists of single keys.
type keyList struct {
	keys   *[]KeyUse
	amount func(KeyUse) int64 // by which the keys are ranked
}

func (u *Usage) keyLists() []keyList {
	return []keyList{
		{&u.Heaviest, func(k KeyUse) int64 { return k.Bytes + k.HistoryBytes }},
		{&u.Largest, func(k KeyUse) int64 {
			if !k.Live {
				return 0
			}
			return k.Bytes
		}},
		{&u.Revised, func(k KeyUse) int64 { return int64(k.Revisions) }},
	}
}

func (l keyList) sort() {
	slices.SortStableFunc(*l.keys, func(x, y KeyUse) int {
		return cmp.Or(cmp.Compare(l.amount(y), l.amount(x)), strings.Compare(x.Key, y.Key))
	})
}

// Measure reads every stored revision of a file, and returns which keys use the space. It
// remembers only the hashes of the keys, about 30 bytes for each, or 40 if it has several
// revisions. To name single keys, it reads some parts of the file again.
func Measure(ctx context.Context, keys *keyspace.File, opts Options) (*Usage, error) {
	opts = opts.withDefaults()
	if opts.Kubernetes != nil {
		c := newCounter(opts, opts.Kubernetes)
		return c.measure(ctx, keys, keyspace.Range{Prefix: opts.Prefix})
	}
	c := newCounter(opts, kube.UsualPrefixes())
	c.detect = true
	u, err := c.measure(ctx, keys, keyspace.Range{})
	if err != nil || u.Kubernetes != nil {
		return u, err
	}
	found := c.finder()
	c = newCounter(opts, append([]string{}, found.Prefixes()...))
	u, err = c.measure(ctx, keys, keyspace.Range{Prefix: opts.Prefix})
	if u != nil {
		u.Incomplete = found.Incomplete()
	}
	return u, err
}

// measure counts the keys in r, and returns the result. Its Kubernetes is nil if c has
// assumed the wrong prefixes.
func (c *counter) measure(ctx context.Context, keys *keyspace.File, r keyspace.Range) (*Usage, error) {
	if err := keyspace.Scan(ctx, keys, r, c.digest, c.addPart); err != nil {
		return nil, err
	}
	if !c.detect {
		u := c.usage()
		return u, c.listKeys(ctx, keys, r, u)
	}
	found := c.finder()
	prefixes := c.confirmed(found.Prefixes())
	if prefixes == nil {
		return new(Usage), nil
	}
	u := c.usage()
	u.Kubernetes, u.Incomplete = prefixes, found.Incomplete()
	return u, c.listKeys(ctx, keys, r, u)
}

// usage returns the result without the lists of single keys.
func (c *counter) usage() *Usage {
	u := &Usage{Kubernetes: c.kubernetes}
	var groups [groupKinds]map[string]*Use
	u.Total, groups = c.groups()
	for kind, list := range map[groupKind]*[]Use{byPrefix: &u.Prefixes, byResource: &u.Resources, byNamespace: &u.Namespaces, byManager: &u.Managers} {
		for _, use := range slices.SortedFunc(maps.Values(groups[kind]), largestFirst) {
			*list = append(*list, *use)
		}
	}
	return u
}

func largestFirst(x, y *Use) int {
	return cmp.Or(cmp.Compare(y.All(), x.All()), strings.Compare(x.Name, y.Name))
}
