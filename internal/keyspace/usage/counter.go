package usage

import (
	"math"
	"slices"
	"sync"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/mvccdb/chunked"
)

type groupKind int

const (
	byPrefix groupKind = iota
	byResource
	byNamespace
	byManager
	groupKinds
)

// groupNames are the names of the groups that a revision is in. All but the first are
// "" if it is not a key of Kubernetes.
type groupNames [groupKinds]string

// counter adds the revisions to their groups, in order.
type counter struct {
	opts       Options
	kubernetes []string // etcd prefixes
	detect     bool     // whether kubernetes is an assumption to check

	keys   *mvccdb.Keys // value: index in last, plus one
	last   chunked.List[lastRevision]
	older  chunked.List[olderRevisions]
	sums   []Use // by the number of a combination of groups
	starts []start
	parts  sync.Pool

	mu      sync.Mutex // guards what follows
	names   []groupNames
	numbers map[groupNames]uint32 // index in names
	used    map[string]bool       // the prefixes with a key of Kubernetes
	idle    []*locator
}

// lastRevision is the last revision of a key that was read. Most keys have only one, so
// the others are elsewhere.
type lastRevision struct {
	group uint32 // number of a combination of groups, with the marks live and revised
	bytes uint32
	more  uint32 // size of the managed fields, or index in counter.older if revised is set
}

// Marks in lastRevision.group.
const (
	live    = 1 << 31 // the key exists
	revised = 1 << 30 // the key has several revisions
)

func (l *lastRevision) live() bool     { return l.group&live != 0 }
func (l *lastRevision) number() uint32 { return l.group &^ (live | revised) }

// olderRevisions is what a key with several revisions needs in addition.
type olderRevisions struct {
	managed uint32 // size of the managed fields in the last revision
	bytes   uint32 // of the others, at most math.MaxUint32
	count   uint32 // of the others
}

// start is where a part of the keyspace begins.
type start struct {
	revision int64
	keys     int // number of keys in earlier parts
}

func newCounter(opts Options, kubernetes []string) *counter {
	c := &counter{opts: opts, kubernetes: kubernetes, keys: mvccdb.NewKeys(), numbers: make(map[groupNames]uint32), used: make(map[string]bool)}
	c.parts.New = func() any { return new(part) }
	return c
}

// confirmed returns the prefixes of Kubernetes that were found, or nil if the assumed ones
// have put keys into the wrong groups.
func (c *counter) confirmed(found []string) []string {
	for _, prefix := range found {
		if !slices.Contains(c.kubernetes, prefix) {
			return nil
		}
	}
	for prefix := range c.used {
		if !slices.Contains(found, prefix) {
			return nil
		}
	}
	return append([]string{}, found...)
}

// finder returns what all locators have found.
func (c *counter) finder() *kube.Finder {
	all := new(kube.Finder)
	for _, l := range c.idle {
		all.Merge(&l.found)
	}
	return all
}

// addPart adds the revisions of the next part.
func (c *counter) addPart(p *part) error {
	if p.first != 0 {
		c.starts = append(c.starts, start{revision: p.first, keys: c.last.Len()})
	}
	for i := range p.revisions {
		c.add(&p.revisions[i])
	}
	c.parts.Put(p)
	return nil
}

// add adds a revision. The previous revision of the key becomes history.
func (c *counter) add(r *revision) {
	group := r.group
	at := c.keys.Value(r.id)
	if *at == 0 {
		l := c.last.Append(lastRevision{group: group, bytes: r.bytes, more: r.managed})
		*at = uint32(c.last.Len())
		if !r.deleted {
			l.group |= live
		}
	} else {
		l := c.last.At(int(*at - 1))
		if r.deleted {
			group = l.number() // a deletion does not say who made it
		}
		c.replace(l, r, group)
	}
	s := c.sum(group)
	s.Revisions++
	if r.deleted {
		s.HistoryBytes += int64(r.bytes)
		return
	}
	s.Keys++
	s.Bytes += int64(r.bytes)
	s.ManagedBytes += int64(r.managed)
}

// replace makes r the last revision of a key.
func (c *counter) replace(l *lastRevision, r *revision, group uint32) {
	if l.group&revised == 0 {
		c.older.Append(olderRevisions{managed: l.more})
		l.more = uint32(c.older.Len() - 1)
	}
	older := c.older.At(int(l.more))
	if l.live() {
		s := c.sum(l.number())
		s.Keys--
		s.Bytes -= int64(l.bytes)
		s.HistoryBytes += int64(l.bytes)
		s.ManagedBytes -= int64(older.managed)
	}
	older.bytes = uint32(min(uint64(older.bytes)+uint64(l.bytes), math.MaxUint32))
	older.count++
	older.managed = r.managed
	l.group, l.bytes = group|revised, r.bytes
	if !r.deleted {
		l.group |= live
	}
}

// sum returns the sum of a combination of groups.
func (c *counter) sum(number uint32) *Use {
	for uint32(len(c.sums)) <= number {
		c.sums = append(c.sums, Use{})
	}
	return &c.sums[number]
}

// groups returns the total, and the groups of each kind by their names.
func (c *counter) groups() (total Use, groups [groupKinds]map[string]*Use) {
	for kind := range groups {
		groups[kind] = make(map[string]*Use)
	}
	for number, sum := range c.sums {
		total.add(sum)
		names := c.names[number]
		for kind, name := range names {
			if (groupKind(kind) != byPrefix && names[byResource] == "") || (groupKind(kind) == byManager && name == "") || sum == (Use{}) {
				continue
			}
			if groups[kind][name] == nil {
				groups[kind][name] = &Use{Name: name}
			}
			groups[kind][name].add(sum)
		}
	}
	return total, groups
}

// add adds the numbers of another group.
func (u *Use) add(other Use) {
	u.Keys += other.Keys
	u.Bytes += other.Bytes
	u.Revisions += other.Revisions
	u.HistoryBytes += other.HistoryBytes
	u.ManagedBytes += other.ManagedBytes
}
