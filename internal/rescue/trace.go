package rescue

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// unbounded is a revision above all real ones, to which any number of entries can be added.
const unbounded = math.MaxInt64 / 2

// revokedTTL is the time to live of a lease that an entry has revoked.
const revokedTTL = -1

// moment is a revision that may not be known exactly.
type moment struct{ earliest, revision, latest int64 }

func exactly(revision int64) moment { return moment{revision, revision, revision} }

// version is the last known change of a key.
type version struct {
	moment
	// The value is in one of these two. Both are nil for a deletion.
	record *record
	entry  *raftlog.Entry

	hash                  uint64
	created, count, lease int64
	run                   int32 // see trace.run
	isGuessed             bool  // it is not known whether the last request for the key has succeeded
	isOutdated            bool  // a later value is known to be lost
}

func (v *version) exists() bool { return v != nil && (v.record != nil || v.entry != nil) }

// trace follows the keys through all records and entries. etcd's own code cannot do that: with a lost record, a
// transaction takes the other branch, and all later revisions shift. Here each anchor sets the revision right again,
// and the number of revisions between two anchors shows how many requests have succeeded.
type trace struct {
	*salvage
	moment          // after the last entry
	ahead  []record // that are not in keys yet
	run    int32    // counts the places at which entries are missing
	blind  int64    // the last revision that a missing entry can have made
	seen   []Range  // revisions whose entries are all known

	keys   map[string]*version
	names  []string                  // of keys
	sorted int                       // so many of them are in order
	leased map[int64]map[string]bool // keys that have had a lease
	leases map[int64]int64           // the time to live of those that entries grant or revoke

	// What the entries since the last anchor have replaced.
	oldKeys   map[string]*version
	oldLeases []func()
}

// isCurrent reports whether no unknown change of a key can follow v, which is nil for a key without any.
func (t *trace) isCurrent(v *version) bool {
	if v == nil {
		return t.run == 0
	}
	return v.run == t.run && !v.isGuessed && !v.isOutdated
}

func (t *trace) set(key string, v *version) {
	if _, isKnown := t.keys[key]; !isKnown {
		t.names = append(t.names, key)
	}
	t.keys[key] = v
	if v.lease != 0 {
		if t.leased[v.lease] == nil {
			t.leased[v.lease] = map[string]bool{}
		}
		t.leased[v.lease][key] = true
	}
}

// inRange returns the existing keys that a deletion covers.
func (t *trace) inRange(w raftlog.Write) []string {
	if len(t.names)-t.sorted > t.sorted/16 {
		slices.Sort(t.names)
		t.sorted = len(t.names)
	}
	first, _ := slices.BinarySearch(t.names[:t.sorted], string(w.Key))
	end := first
	for end < t.sorted && w.Covers([]byte(t.names[end])) {
		end++
	}
	return slices.DeleteFunc(slices.Concat(t.names[first:end], t.names[t.sorted:]), func(key string) bool {
		return !w.Covers([]byte(key)) || !t.keys[key].exists()
	})
}

// follow goes through the steps after an index, and through all records.
func (t *trace) follow(ctx context.Context, index uint64, steps []step) error {
	anchors := t.anchors
	for len(steps) > 0 {
		for len(anchors) > 0 && (anchors[0].index < steps[0].Index || anchors[0].revision <= t.start.revision) {
			anchors = anchors[1:]
		}
		next := anchor{index: math.MaxUint64, revision: unbounded}
		if len(anchors) > 0 {
			next = anchors[0]
		}
		n := 1
		for n < len(steps) && steps[n].Index == steps[n-1].Index+1 && steps[n].Index <= next.index {
			n++
		}
		if steps[0].Index != index+1 || (t.run == 0 && t.latest == unbounded) {
			t.skip(steps[0].Index-index-1, steps[:n], next)
		}
		if err := t.followStretch(ctx, steps[:n], next); err != nil {
			return err
		}
		index, steps = steps[n-1].Index, steps[n:]
	}
	return t.absorb(unbounded)
}

// skip passes over a number of missing entries, which precede these steps.
func (t *trace) skip(missing uint64, steps []step, next anchor) {
	t.run++
	t.latest = min(t.latest+int64(missing), next.revision-1)
	if next.revision != unbounded {
		t.reach(next.revision - 1 - int64(next.index-steps[0].Index))
	}
	for i := 0; steps[len(steps)-1].Index == next.index && i < len(t.ahead) && t.ahead[i].rev.Main < next.revision; i++ {
		if rec := &t.ahead[i]; !rec.isDeletion && !rec.isLong && !t.mayHaveWritten(rec) {
			t.reach(rec.rev.Main)
		}
	}
	t.blind = t.latest
	t.seen = append(t.seen, Range{uint64(t.latest) + 1, 0})
}

// reach records that a revision has been made.
func (t *trace) reach(revision int64) {
	t.earliest = min(max(t.earliest, revision), t.latest)
	t.revision = min(max(t.revision, t.earliest), t.latest)
}

// followStretch goes through consecutive steps, of which only the last one can be an anchor.
func (t *trace) followStretch(ctx context.Context, steps []step, next anchor) error {
	if err := t.absorb(t.earliest); err != nil {
		return err
	}
	last, seen := len(steps)-1, &t.seen[len(t.seen)-1]
	if steps[last].Index != next.index {
		_, err := t.estimate(ctx, steps, next)
		seen.Last = uint64(t.revision)
		return err
	}
	isCounted, err := t.count(ctx, steps[:last], next.revision-1)
	if err == nil && !isCounted {
		var made int64
		made, err = t.estimate(ctx, steps[:last], next)
		seen.First = min(seen.First, uint64(max(next.revision-made, 1)))
	}
	if err = cmp.Or(err, t.absorb(next.revision-1)); err != nil {
		return err
	}
	t.moment, seen.Last = exactly(next.revision-1), uint64(next.revision)
	request, err := steps[last].Request()
	if err != nil {
		return err
	}
	t.apply(steps[last], t.predict(request.V3, next.index, next.hash))
	t.moment = exactly(next.revision)
	return t.absorb(next.revision)
}

// count applies steps that are known to end at a revision, if that shows which of them have succeeded: the likely
// ones, only the certain ones, or all possible ones.
func (t *trace) count(ctx context.Context, steps []step, end int64) (bool, error) {
	begin := t.moment
	if begin.earliest != begin.latest {
		return false, nil
	}
	defer func() { t.oldKeys, t.oldLeases = nil, nil }()
	for _, least := range []verdict{likely, yes, unlikely} {
		t.oldKeys, t.oldLeases = map[string]*version{}, nil
		err := eachRequest(ctx, steps, func(s step, request raftlog.Request) error {
			effects := t.effectsAt(s, request)
			for i := range effects {
				effects[i].verdict = verdictOf(effects[i].verdict >= least, true)
			}
			t.apply(s, effects)
			return nil
		})
		if err != nil || t.revision == end {
			return true, err
		}
		t.moment = begin
		maps.Copy(t.keys, t.oldKeys)
		for _, undo := range slices.Backward(t.oldLeases) {
			undo()
		}
	}
	return false, nil
}

// estimate applies the likely effects of steps, and returns the number of revisions that they make.
func (t *trace) estimate(ctx context.Context, steps []step, next anchor) (made int64, err error) {
	isExact := t.earliest == t.latest
	var guessed []*version
	err = eachRequest(ctx, steps, func(s step, request raftlog.Request) error {
		for _, f := range t.files {
			if index := f.state.ConsistentIndex; next.revision == unbounded && index > 0 && s.Index > index && !f.isMixed && !f.isRefuted {
				t.reach(f.newestInTree())
			}
		}
		if err := t.absorb(t.earliest); err != nil {
			return err
		}
		effects := t.effectsAt(s, request)
		for _, e := range effects {
			v := t.keys[e.key]
			if e.verdict < likely || e.expected == 0 {
				continue
			}
			t.reach(e.expected)
			// A client that has read the estimated revision confirms the estimate up to it.
			for isExact && v.exists() && v.revision == e.expected && len(guessed) > 0 && guessed[0].revision <= e.expected {
				guessed[0].isGuessed, guessed = false, guessed[1:]
			}
		}
		before := t.revision
		t.apply(s, effects)
		made += t.revision - before
		for _, e := range effects {
			if e.verdict == likely && t.keys[e.key] != nil {
				guessed = append(guessed, t.keys[e.key])
			}
		}
		t.latest = min(t.latest, next.revision-1)
		t.reach(0)
		return nil
	})
	return made, err
}

// effectsAt returns the effects of an entry on the keys, and notes that on the leases.
func (t *trace) effectsAt(s step, request raftlog.Request) []effect {
	effects := t.predict(request.V3, s.Index, 0)
	for i, e := range effects {
		if v := t.keys[e.key]; e.put == nil && e.expected == 0 && !v.exists() { // it makes a revision only if the key exists
			effects[i].verdict = min(e.verdict, verdictOf(false, e.key != "" && t.isCurrent(v)))
		}
	}
	grant, revoke := request.V3.GetLeaseGrant(), request.V3.GetLeaseRevoke()
	id, ttl := grant.GetID(), min(max(grant.GetTTL(), 1), math.MaxInt32)
	if revoke != nil && t.accepts(request.V3, s.Index, effects) >= likely {
		id, ttl = revoke.GetID(), revokedTTL
	}
	if old, isKnown := t.leases[id]; id != 0 {
		t.leases[id] = ttl
		t.oldLeases = append(t.oldLeases, func() {
			t.leases[id] = old
			if !isKnown {
				delete(t.leases, id)
			}
		})
	}
	return effects
}

// apply applies the likely effects of an entry.
func (t *trace) apply(s step, effects []effect) {
	at, best := moment{t.earliest + 1, t.revision + 1, t.latest + 1}, no
	for _, e := range effects {
		best = max(best, e.verdict)
		old := t.keys[e.key]
		if e.verdict == no || e.key == "" || (e.verdict == unlikely && e.put == nil && !old.exists()) {
			continue
		}
		if _, isSaved := t.oldKeys[e.key]; !isSaved && t.oldKeys != nil {
			t.oldKeys[e.key] = old
		}
		v := *cmp.Or(old, new(version))
		if e.verdict >= likely {
			v = v.after(e, s.Entry, at)
			v.run = t.run
		}
		v.isGuessed = e.verdict != yes
		t.set(e.key, &v)
	}
	if best == yes {
		t.earliest++
	}
	if best >= likely {
		t.revision++
	}
	if best > no {
		t.latest++
	}
}

// after returns the version that an effect makes of v.
func (v version) after(e effect, entry *raftlog.Entry, at moment) version {
	at.earliest = min(max(at.earliest, v.earliest+1), at.revision)
	if e.put == nil {
		return version{moment: at}
	}
	next := version{moment: at, entry: entry, hash: hashOf(e.put.GetKey(), e.put.GetValue()), created: at.revision, count: 1, lease: e.put.GetLease()}
	if v.exists() {
		next.created, next.count = v.created, v.count+1
	}
	if e.put.GetIgnoreValue() {
		next.record, next.entry, next.hash, next.isOutdated = v.record, v.entry, v.hash, v.isOutdated || !v.exists()
	}
	if e.put.GetIgnoreLease() {
		next.lease = v.lease
	}
	return next
}

// absorb adds the records up to a revision to the keys.
func (t *trace) absorb(revision int64) error {
	for ; len(t.ahead) > 0 && t.ahead[0].rev.Main <= revision; t.ahead = t.ahead[1:] {
		rec := &t.ahead[0]
		stored, err := rec.load()
		if err != nil {
			return err
		}
		if old := t.keys[string(stored.Key)]; len(stored.Key) > 0 && !t.isForeign(rec, &stored, old) {
			t.set(string(stored.Key), t.newer(old, rec, &stored))
		}
	}
	return nil
}

// isForeign reports whether a record is damaged or of another history, and what is known of its key is better.
func (t *trace) isForeign(rec *record, stored *mvccdb.Record, old *version) bool {
	isSeen := rec.rev.Main > t.blind && rec.rev.Main <= t.earliest
	switch {
	case rec.isSummed() || (!rec.isDeletion && t.mayHaveWritten(rec)):
		return false
	case isSeen && (rec.isLoose || !rec.isDeletion):
		return !rec.isDeletion || (old.exists() && t.isCurrent(old))
	case !old.exists():
		return false
	case old.record == nil:
		return rec.isLong && old.earliest <= rec.rev.Main && rec.rev.Main <= old.revision
	case !rec.isLoose:
		return false
	}
	isOtherKey := !rec.isDeletion && stored.CreateRevision <= old.revision && stored.CreateRevision != old.created
	// A compaction that removes a record removes the older ones of its key first.
	return isOtherKey || (!old.record.isLoose && old.record.file == rec.file && rec.file.hasRemoved(rec.rev))
}

// newer returns the version of a key after one of its records.
func (t *trace) newer(old *version, rec *record, stored *mvccdb.Record) *version {
	at := rec.rev.Main
	v := &version{moment: exactly(at), hash: rec.hash, created: stored.CreateRevision, count: stored.Version, lease: stored.Lease, run: t.run}
	if !rec.isDeletion {
		v.record = rec
	}
	if at < t.blind && t.run > 0 {
		v.run--
	}
	if rec.isTorn && !t.written.has(rec) {
		outdated := *cmp.Or(old, new(version))
		outdated.isOutdated = outdated.isOutdated || at > outdated.latest
		return &outdated
	}
	switch {
	case old == nil || at >= old.latest:
	case at < old.earliest:
		return old
	case old.exists() == v.exists() && (rec.isDeletion || old.hash == rec.hash):
		v.latest, v.run = old.latest, old.run // a later entry may have repeated the change
	case at < old.revision && (rec.isDeletion || t.mayHaveWritten(rec)):
		old.isGuessed = true
		return old
	default:
		v.isGuessed = true
	}
	return v
}

func (t *trace) mayHaveWritten(rec *record) bool {
	return t.written.has(rec) || t.written.kept[rec.key]
}
