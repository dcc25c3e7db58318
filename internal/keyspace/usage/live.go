package usage

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// MeasureLive reads every key of a live cluster once, and returns which keys use the space.
// If the cluster is compacted meanwhile, it continues at a newer revision. etcd counts the
// revisions of a key, so their number is exact. The size of the older ones is an estimate:
// that of the newest one. Keys that were deleted are not included.
//
// A watch would also return the older revisions. But for a watch of the past, a member reads its
// history since the last compaction again and again, which blocks writes.
func MeasureLive(ctx context.Context, keys *keyspace.Cluster, opts Options) (*Usage, error) {
	opts = opts.withDefaults()
	if opts.Kubernetes != nil {
		return newLiveCounter(keys, opts, opts.Kubernetes).measure(ctx)
	}
	// The read assumes the usual prefixes of Kubernetes, and checks that on its way.
	var around kube.Finder
	if _, err := keys.Prober().AddAround(ctx, opts.Prefix, &around); err != nil {
		return nil, err
	}
	l := newLiveCounter(keys, opts, slices.Concat(keys.Likely, kube.UsualPrefixes(), around.Prefixes()))
	l.detect, l.stopsIfWrong, l.found = true, true, around
	u, err := l.measure(ctx)
	if errors.Is(err, errOtherPrefix) {
		l, err = l.withSearchedPrefixes(ctx)
		if err == nil {
			u, err = l.measure(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	found := append([]string{}, l.found.Prefixes()...)
	if l.confirmed(found) == nil {
		u, err = newLiveCounter(keys, opts, found).measure(ctx)
		if err != nil {
			return nil, err
		}
	}
	u.Kubernetes, u.Incomplete = found, l.found.Incomplete()
	return u, nil
}

// errOtherPrefix ends a read at the first object below a prefix that was not assumed.
var errOtherPrefix = errors.New("the Kubernetes prefix is unusual")

// withSearchedPrefixes returns a new counter that also assumes the prefixes that l and a search have found.
func (l *liveCounter) withSearchedPrefixes(ctx context.Context) (*liveCounter, error) {
	searched, _, err := l.keys.GuessKubernetes(ctx) // the read finds those that it misses
	if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil, err
	}
	next := newLiveCounter(l.keys, l.opts, slices.Concat(l.kubernetes, l.found.Prefixes(), searched))
	next.detect, next.found = true, l.found
	return next, nil
}

// measure reads the keys once.
func (l *liveCounter) measure(ctx context.Context) (*Usage, error) {
	if err := l.findBounds(ctx); err != nil {
		return nil, err
	}
	first := l.newest
	last, err := l.keys.Each(ctx, keyspace.Range{Prefix: l.opts.Prefix, Revision: first, Newer: true}, func(r *keyspace.Record) error {
		return l.add(ctx, r)
	})
	if err == nil {
		err = l.countOlder(ctx)
	}
	if err != nil {
		return nil, err
	}
	u := l.usage()
	u.First, u.Last = first, last
	for i, list := range u.keyLists() {
		*list.keys = l.rankings[i].best
		list.sort()
	}
	return u, nil
}

// liveCounter adds the keys of a live cluster to their groups.
type liveCounter struct {
	*locator
	keys              *keyspace.Cluster
	compacted, newest int64        // see [keyspace.Cluster.Bounds]
	changed           []changedKey // whose older revisions are not counted yet
	rankings          []ranking[KeyUse]
	stopsIfWrong      bool // see errOtherPrefix
}

// changedKey is a key that existed at the last compaction and was changed since.
type changedKey struct {
	KeyUse
	group   uint32
	version int64
}

func newLiveCounter(keys *keyspace.Cluster, opts Options, kubernetes []string) *liveCounter {
	l := &liveCounter{locator: newCounter(opts, kubernetes).idleLocator(), keys: keys}
	for _, list := range new(Usage).keyLists() {
		l.rankings = append(l.rankings, ranking[KeyUse]{limit: opts.Top, amount: list.amount})
	}
	return l
}

func (l *liveCounter) findBounds(ctx context.Context) (err error) {
	l.compacted, l.newest, err = l.keys.Bounds(ctx, keyspace.Range{Prefix: l.opts.Prefix})
	return err
}

// add adds a key.
func (l *liveCounter) add(ctx context.Context, r *keyspace.Record) error {
	if r.ModRevision > l.newest { // a compaction has moved the read to a newer revision
		if err := l.findBounds(ctx); err != nil {
			return err
		}
	}
	d := l.locate(r.Key)
	if l.detect {
		l.addEvidence(d, r)
	}
	if l.stopsIfWrong && d.known && d.names[byResource] == "" {
		return errOtherPrefix
	}
	group, managed := d.group, 0
	if l.opts.Writer != nil && d.names[byResource] != "" {
		var manager []byte
		manager, managed = l.opts.Writer(d.key, r.Key, r.Value)
		group = l.writtenBy(d, manager)
	}
	size := int64(len(r.Key) + len(r.Value))
	s := l.sum(group)
	s.Keys++
	s.Revisions++
	s.Bytes += size
	s.ManagedBytes += int64(managed)
	k := KeyUse{Live: true, Bytes: size, Revisions: 1}
	switch {
	case r.ModRevision <= l.compacted:
	case r.CreateRevision > l.compacted:
		l.addOlder(&k, group, r.Version-1)
	default:
		k.Key = string(r.Key)
		l.changed = append(l.changed, changedKey{KeyUse: k, group: group, version: r.Version})
		if len(l.changed) == keyspace.MaxVersions {
			return l.countOlder(ctx)
		}
		return nil
	}
	l.rank(k, r.Key)
	return nil
}

// addOlder adds the older revisions of a key.
func (l *liveCounter) addOlder(k *KeyUse, group uint32, revisions int64) {
	k.Revisions += int(revisions)
	k.HistoryBytes = revisions * k.Bytes
	s := l.sum(group)
	s.Revisions += int(revisions)
	s.HistoryBytes += k.HistoryBytes
}

// rank adds a key to the lists of single keys. It copies the name only if it is needed.
func (l *liveCounter) rank(k KeyUse, name []byte) {
	for i := range l.rankings {
		if r := &l.rankings[i]; r.enters(r.amount(k)) {
			if k.Key == "" {
				k.Key = string(name)
			}
			r.add(k)
		}
	}
}

// countOlder adds the older revisions of the changed keys: those since the last compaction,
// and the one that it has left.
func (l *liveCounter) countOlder(ctx context.Context) error {
	if len(l.changed) == 0 {
		return nil
	}
	names := make([]string, len(l.changed))
	for i, k := range l.changed {
		names[i] = k.Key
	}
	versions, err := l.keys.Versions(ctx, names, l.compacted)
	for errors.Is(err, keyspace.ErrCompacted) { // again, so there are fewer revisions now
		if err = l.findBounds(ctx); err == nil {
			versions, err = l.keys.Versions(ctx, names, l.compacted)
		}
	}
	if err != nil {
		return err
	}
	for i, k := range l.changed {
		if versions[i] > 0 && versions[i] < k.version { // else the compaction has removed all older ones
			l.addOlder(&k.KeyUse, k.group, k.version-versions[i])
		}
		l.rank(k.KeyUse, nil)
	}
	l.changed = l.changed[:0]
	return nil
}
