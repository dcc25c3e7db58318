package objects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// ErrPrefixes means that several control planes have an object of the same name, whose
// histories must not be mixed.
var ErrPrefixes = errors.New("the object exists below several etcd prefixes")

// History collects the revisions of one object from several sources.
type History struct {
	Selection Selection // of exactly one object
	// Opaque means that the value of the selected key can be anything. It is not decoded.
	Opaque bool
	// Limit selects the newest events, so that older revisions are not decoded; 0 selects all. It requires objects, not Opaque.
	Limit int
	// NoPatches leaves Event.Patch empty, which takes most of the time.
	NoPatches bool

	versions []*version // in the order of the revisions
	changes  []*version // from change logs
	requests []*version // from write-ahead logs, in the order of the logs
	absent   []absence
}

// absence means that a source does not have the object.
type absence struct {
	revision int64
	taken    time.Time // when the data of the source was current
}

// version is a revision of the object, or a request for one.
type version struct {
	*Item
	stored     []byte // the value as etcd stores it
	source     string
	compacted  int64 // last compaction of the source
	followedBy int   // number of later changes of the key in the same transaction

	earliest, latest time.Time // bound the time of a deletion, or of any revision from a log
	logged           time.Time // see Event
	index            uint64    // of a request in the log
	after            int64     // newest revision that is older than a request
}

// Add reads the revisions of the object in a source, whose data was current at the time
// taken. It returns the last one, 0 if the object does not exist at the end of the source.
func (h *History) Add(ctx context.Context, source string, taken time.Time, r *Reader) (last int64, err error) {
	ignore := func(*keyspace.Record) error { return nil }
	exists, newest := false, int64(0)
	for _, keys := range h.Selection.ranges(r.Prefixes, r.Revision) {
		if r.Revision != 0 { // a history would wait for a revision that does not exist yet
			if _, err := r.Keys.Each(ctx, keys, ignore); err != nil {
				return 0, err
			}
		}
		var found []*version
		compacted, err := r.Keys.History(ctx, keys, func(rec *keyspace.Record) error {
			if item, ok := h.item(ctx, r, rec); ok {
				found = append(found, &version{Item: item, stored: rec.Value, source: source, latest: h.writtenBy(taken)})
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		for _, v := range found {
			v.compacted = compacted
		}
		countFollowers(found)
		for _, v := range found {
			h.add(v)
		}
		if len(found) > 0 {
			if exists {
				return 0, ErrPrefixes
			}
			exists = true
			if end := found[len(found)-1]; !end.Deleted {
				last = end.ModRevision
			}
			if err := boundDeletions(ctx, r, found); err != nil {
				return 0, err
			}
			continue
		}
		newest, err = r.Keys.Each(ctx, keys, ignore)
		if err != nil {
			return 0, err
		}
	}
	if !exists { // below any of the etcd prefixes
		h.absent = append(h.absent, absence{newest, taken})
	}
	return last, nil
}

// LoggedChange is a revision from a log of changes, which was written between two times. They are zero if they are unknown.
type LoggedChange struct {
	*keyspace.Record
	After, Before time.Time
}

// AddChanges adds the revisions from a log of changes, in their order. The parts of a log can be added in any
// order, also before other sources.
func (h *History) AddChanges(ctx context.Context, source string, r *Reader, changes []LoggedChange) {
	var found []*version
	for _, c := range changes {
		if item, ok := h.item(ctx, r, c.Record); ok {
			v := &version{Item: item, stored: c.Value, source: source, earliest: c.After, latest: c.Before}
			if c.Before.Sub(c.After) < LogPrecision {
				v.logged = c.Before
			}
			found = append(found, v)
		}
	}
	countFollowers(found)
	h.changes = append(h.changes, found...)
}

// item returns the object of a record. ok is false if the key does not belong to one.
func (h *History) item(ctx context.Context, r *Reader, rec *keyspace.Record) (_ *Item, ok bool) {
	if h.Opaque {
		return &Item{Record: rec, Stored: len(rec.Value)}, true
	}
	return r.Item(ctx, rec)
}

// writtenBy returns the time by which the revisions of a source had been written. Objects contain more exact times.
func (h *History) writtenBy(taken time.Time) time.Time {
	if h.Opaque {
		return taken
	}
	return time.Time{}
}

// countFollowers sets followedBy in the revisions of one source. A transaction can both write and delete a key. Its changes are
// counted from its end, because a compaction keeps only the last one.
func countFollowers(found []*version) {
	for i := len(found) - 1; i > 0; i-- {
		if v, next := found[i-1], found[i]; v.ModRevision == next.ModRevision && v.Deleted != next.Deleted {
			v.followedBy = next.followedBy + 1
		}
	}
}

func compareVersions(a, b *version) int {
	return cmp.Or(cmp.Compare(a.ModRevision, b.ModRevision), cmp.Compare(b.followedBy, a.followedBy))
}

// add adds a revision. If it is known, only its time can become more exact.
func (h *History) add(v *version) {
	if at, known := slices.BinarySearchFunc(h.versions, v, compareVersions); known {
		h.versions[at] = h.versions[at].withTimesOf(v)
	} else {
		h.versions = slices.Insert(h.versions, at, v)
	}
}

// withChanges returns the revisions of all sources and change logs, in their order.
func (h *History) withChanges() (all []*version) {
	both := slices.Concat(h.versions, h.changes)
	slices.SortStableFunc(both, compareVersions)
	for _, v := range both {
		if last := len(all) - 1; last >= 0 && compareVersions(all[last], v) == 0 {
			all[last] = all[last].withTimesOf(v)
		} else {
			all = append(all, v)
		}
	}
	return all
}

// withTimesOf returns a copy of v with the more exact times of the same revision in another source.
func (v *version) withTimesOf(other *version) *version {
	c := *v
	if !other.logged.IsZero() {
		c.logged = other.logged
	}
	if c.earliest.IsZero() && !other.earliest.IsZero() {
		c.earliest, c.latest = other.earliest, other.latest
	} else if c.earliest.IsZero() && !other.latest.IsZero() && other.latest.Before(c.latest) {
		c.latest = other.latest
	}
	return &c
}

// AddRequests adds the requests of a write-ahead log, in their order. It ignores those
// whose revision is known, and those that etcd has refused. Call it after Add.
func (h *History) AddRequests(ctx context.Context, source string, r *Reader, requests []keyspace.Request) {
	last := int64(0) // newest revision that the log has created so far
	for _, req := range requests {
		last = max(last, req.Expected)
		if made := h.madeBy(req, last); made != nil {
			last = made.ModRevision
			continue
		}
		if h.refused(req) {
			continue
		}
		rec := &keyspace.Record{Key: req.Key, Value: req.Value, Deleted: req.Deleted}
		if item, ok := h.item(ctx, r, rec); ok {
			h.requests = append(h.requests, &version{Item: item, stored: req.Value, source: source, index: req.Index, after: last})
		}
	}
}

// madeBy returns the revision after last that a request has created, or nil.
func (h *History) madeBy(req keyspace.Request, last int64) *version {
	for _, v := range h.versions {
		if v.ModRevision > last && v.Deleted == req.Deleted && (req.Deleted || bytes.Equal(v.stored, req.Value)) {
			return v
		}
	}
	return nil
}

// refused reports whether another request has replaced the revision that req expects.
func (h *History) refused(req keyspace.Request) bool {
	for i, v := range h.versions[:max(len(h.versions)-1, 0)] {
		if v.ModRevision == req.Expected {
			next := h.versions[i+1]
			return next.Version == v.Version+1 || (next.Deleted && next.ModRevision > next.compacted)
		}
	}
	return false
}

// boundDeletions finds out when the object was deleted, from the leases that were written
// before and after. Every node renews one every few seconds.
func boundDeletions(ctx context.Context, r *Reader, all []*version) error {
	if !slices.ContainsFunc(all, func(v *version) bool { return v.Deleted }) {
		return nil
	}
	leases, _ := kube.BuiltIn(kube.GroupResource{Group: "coordination.k8s.io", Resource: "leases"})
	for _, keys := range (Selection{Resource: Resource{Resource: leases}}).ranges(r.Prefixes, r.Revision) {
		_, err := r.Keys.History(ctx, keys, func(rec *keyspace.Record) error {
			if rec.Deleted {
				return nil
			}
			meta, err := ReadMeta("", rec.Value)
			if err != nil {
				return nil // an encrypted lease has no readable time
			}
			written := meta.lastWrite()
			for _, v := range all {
				v.bound(rec.ModRevision, written)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// bound narrows the time of a deletion by that of another revision.
func (v *version) bound(revision int64, written time.Time) {
	switch {
	case !v.Deleted || written.IsZero():
	case revision < v.ModRevision && written.After(v.earliest):
		v.earliest = written
	case revision > v.ModRevision && (v.latest.IsZero() || written.Before(v.latest)):
		v.latest = written
	}
}

// lastWrite returns the time of the last write according to the field managers, or the
// zero time.
func (m *Meta) lastWrite() (last time.Time) {
	for _, w := range m.Managers {
		if w.Time.After(last) {
			last = w.Time
		}
	}
	return last
}

// Keys returns the etcd keys that a selection of one object can have.
func (s Selection) Keys(prefixes []string) (keys []string) {
	for _, r := range s.ranges(prefixes, 0) {
		if r.Exact {
			keys = append(keys, r.Prefix)
		}
	}
	return keys
}
