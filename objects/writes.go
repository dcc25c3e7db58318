package objects

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// Names that Writes uses if a change has no resource or no field manager.
const (
	OtherKeys      = "(not Kubernetes)"
	deletionWriter = "(deletions)" // a deletion does not say who made it
)

// Writes turns the changes of a keyspace into rates: what is written now, and by whom.
// Several goroutines may use it at the same time.
type Writes struct {
	// Writer returns who wrote an object last. NewWrites sets it to a function that cannot
	// decrypt, see [WriterOf].
	Writer func(key kube.Key, etcdKey, value []byte) (manager []byte, managedFields int)

	prefixes []string // etcd prefixes of Kubernetes

	mu     sync.Mutex // guards what follows
	since  time.Time
	total  Rate
	groups [writeGroups]map[string]*Rate
}

type writeGroup int

const (
	writtenResource writeGroup = iota
	writtenNamespace
	writtenObject
	writtenBy
	writeGroups
)

// Rate is how often the keys of a group were written.
type Rate struct {
	Name    string
	Writes  int // including Created and Deleted
	Created int
	Deleted int
	Bytes   int64 // size of the keys and values

	Object *Written // nil unless the group is one object or key
}

// Written locates an object or key that was written.
type Written struct {
	Key                 string // in etcd; it may contain a token
	Revision            int64  // the newest one at which it is known to exist
	Resource, Namespace string
	Managers            []string // that wrote it
}

// Rates are the changes in a period. Each list begins with the group that was written
// most often.
type Rates struct {
	Began      time.Time
	Period     time.Duration
	Total      Rate
	Resources  []Rate // see [kube.Locate]; keys outside of Kubernetes have the name OtherKeys
	Namespaces []Rate // "" for objects without one
	Objects    []Rate // such as "leases.coordination.k8s.io kube-system/kube-scheduler"
	Managers   []Rate // by the field manager that wrote the object last
}

// NewWrites begins to count.
func NewWrites(prefixes []string, now time.Time) *Writes {
	w := &Writes{prefixes: prefixes, Writer: func(_ kube.Key, _, value []byte) ([]byte, int) { return lastWriter(value) }}
	w.begin(now)
	return w
}

func (w *Writes) begin(now time.Time) {
	w.since, w.total = now, Rate{}
	for i := range w.groups {
		w.groups[i] = make(map[string]*Rate)
	}
}

// Add counts a change.
func (w *Writes) Add(r *keyspace.Record) {
	key, ok := kube.Locate(w.prefixes, r.Key)
	manager := []byte(deletionWriter)
	if ok && !r.Deleted {
		manager, _ = w.Writer(key, r.Key, r.Value) // without the lock, because a plugin may decrypt slowly
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total.add(r)
	if !ok {
		w.at(writtenResource, []byte(OtherKeys)).add(r)
		w.at(writtenObject, []byte(kube.ShownKey(r.Key))).addToObject(r, OtherKeys, "")
		return
	}
	resource, namespace, by := w.at(writtenResource, []byte(key.GroupResource())), w.at(writtenNamespace, []byte(key.Namespace)), w.at(writtenBy, manager)
	resource.add(r)
	namespace.add(r)
	by.add(r)
	o := w.at(writtenObject, []byte(ObjectName(key))).addToObject(r, resource.Name, namespace.Name)
	if !slices.Contains(o.Managers, by.Name) {
		o.Managers = append(o.Managers, by.Name)
	}
}

func (w *Writes) at(group writeGroup, name []byte) *Rate {
	rate := w.groups[group][string(name)]
	if rate == nil {
		rate = &Rate{Name: string(name)}
		w.groups[group][rate.Name] = rate
	}
	return rate
}

func (r *Rate) add(change *keyspace.Record) {
	r.Writes++
	r.Bytes += int64(len(change.Key) + len(change.Value))
	switch {
	case change.Deleted:
		r.Deleted++
	case change.Version == 1:
		r.Created++
	}
}

// addToObject is add for the rate of one object.
func (r *Rate) addToObject(change *keyspace.Record, resource, namespace string) *Written {
	r.add(change)
	if r.Object == nil {
		r.Object = &Written{Key: string(change.Key), Resource: resource, Namespace: namespace}
	}
	r.Object.Revision = change.ModRevision
	if change.Deleted {
		r.Object.Revision--
	}
	return r.Object
}

// Take returns the rates of the period, and begins a new one.
func (w *Writes) Take(now time.Time) *Rates {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.rates(now)
	w.begin(now)
	return r
}

// Rates returns the rates of the period so far.
func (w *Writes) Rates(now time.Time) *Rates {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rates(now)
}

func (w *Writes) rates(now time.Time) *Rates {
	r := &Rates{Began: w.since, Period: now.Sub(w.since), Total: w.total}
	for group, list := range map[writeGroup]*[]Rate{
		writtenResource: &r.Resources, writtenNamespace: &r.Namespaces, writtenObject: &r.Objects, writtenBy: &r.Managers,
	} {
		for _, rate := range w.groups[group] {
			copied := *rate
			if rate.Object != nil { // Add goes on changing it
				copied.Object = new(*rate.Object)
			}
			*list = append(*list, copied)
		}
		slices.SortStableFunc(*list, func(x, y Rate) int {
			return cmp.Or(cmp.Compare(y.Writes, x.Writes), cmp.Compare(y.Bytes, x.Bytes), strings.Compare(x.Name, y.Name))
		})
	}
	return r
}

// ObjectName returns the name of an object for people, such as "secrets payments/tls". A
// name that is a token is replaced by its size.
func ObjectName(k kube.Key) string {
	name := k.ShownName()
	if k.Prefix == "" { // compact_rev_key
		return name
	}
	if k.Namespace != "" {
		name = k.Namespace + "/" + name
	}
	return k.GroupResource() + " " + name
}
