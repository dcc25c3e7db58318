package rescue

import (
	"context"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// revokedTTL is the time to live of a lease that an entry has revoked.
const revokedTTL = -1

// loggedLease is the last grant or revocation of a lease.
type loggedLease struct {
	ttl   int64
	index uint64
}

// follower applies the requests of the WAL to the tracks of the keys. A request matters only if it may be later than the
// newest record of its key, and if the sound files do not show that it has failed.
type follower struct {
	*salvage
	clock
	keys   map[string]*track
	names  []string                  // the keys in their order
	leased map[int64]map[string]bool // the keys that have had a lease
	leases map[int64]loggedLease     // the leases that entries grant or revoke

	ordered      []*file // the sound files whose trees contain no entry after their indexes
	disputedFrom uint64  // see firstDisputedEntry
	lastLost     int64   // the highest revision so far of which neither a record nor an entry is left
	// lastForgotten is the highest such revision whose record a compaction may have removed. It may have deleted any key.
	lastForgotten int64
}

// follow returns the tracks of all keys after some steps.
func (s *salvage) follow(ctx context.Context, steps []step) (_ *follower, err error) {
	f := &follower{salvage: s, leased: map[int64]map[string]bool{}, leases: map[int64]loggedLease{}, disputedFrom: s.firstDisputedEntry()}
	f.clock = clock{index: s.start.index, bounds: only(s.start.revision), anchors: s.anchors}
	f.ordered = slices.DeleteFunc(slices.Clone(s.sound), func(file *file) bool { return file.isMixed || s.hasStaleIndex(file) })
	f.keys, err = s.readNewestRecords()
	if err != nil {
		return nil, err
	}
	for key, k := range f.keys {
		f.attach(key, k.lease)
	}
	err = eachRequest(ctx, steps, func(_ step, request wal.Request) error {
		for _, w := range request.Writes() {
			if f.keys[string(w.Key)] == nil {
				f.keys[string(w.Key)] = new(track)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	f.names = slices.Sorted(maps.Keys(f.keys))
	if s.start.revision == 0 { // a restored cluster can begin at any revision
		f.bounds = span{1, unbounded}
	}
	for i, each := range steps {
		isFirstUnknown := i == 0 && s.start.revision == 0
		if each.Index != f.index+1 || isFirstUnknown {
			f.noteUnseen(f.skipTo(each.Index))
		}
		err := eachRequest(ctx, steps[i:i+1], func(st step, request wal.Request) error {
			f.apply(st, request)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (f *follower) attach(key string, lease int64) {
	if lease == 0 {
		return
	}
	if f.leased[lease] == nil {
		f.leased[lease] = map[string]bool{}
	}
	f.leased[lease][key] = true
}

// noteUnseen notes revisions whose entries cannot be read.
func (f *follower) noteUnseen(unseen span) {
	f.lastLost = max(f.lastLost, f.explained.lack(unseen).last())
	unseen.last = min(unseen.last, f.compacted)
	f.lastForgotten = max(f.lastForgotten, f.recorded.lack(unseen).last())
}

// mayBeDeleted reports whether the version of a key is a record whose deletion a compaction may have removed.
func (f *follower) mayBeDeleted(k *track) bool {
	return k.index == 0 && k.exists() && f.currentUntil(k.start, k.tree) < f.lastForgotten
}

// isCurrent reports whether a key certainly has its version: no request is in doubt, and no change can be lost.
func (f *follower) isCurrent(k *track) bool {
	isAfterLosses := k.index > f.lastMissing || (k.revisions.first >= f.lastLost && !f.mayBeDeleted(k))
	return k.isCertain && !k.hasRival && isAfterLosses
}

// entry is a step while it is applied.
type entry struct {
	step
	at   span    // the revisions that it makes if it changes anything
	made *record // a record that it has made, or nil
}

// apply applies one entry to the keys, the leases and the clock.
func (f *follower) apply(s step, request wal.Request) {
	if grant := request.V3.GetLeaseGrant(); grant != nil {
		f.leases[grant.GetID()] = loggedLease{min(max(grant.GetTTL(), 1), math.MaxInt32), s.Index}
	}
	if !canWrite(request) {
		f.index = s.Index
		return
	}
	for _, file := range f.ordered { // an entry after a database makes a later revision than any in its tree
		precedesEntry := f.ties[file] == restored || (file.state.ConsistentIndex > 0 && file.state.ConsistentIndex < s.Index)
		if precedesEntry {
			f.raise(file.newest)
		}
	}
	e := entry{step: s, at: f.next(s.Index)}
	e.made = f.recordMadeBy(e, request)
	effects := f.effectsOf(e, request)
	changes := no
	for _, each := range effects {
		changes = max(changes, f.applyEffect(e, each))
	}
	// Without a record, a range or a lease can have had keys of which we know nothing.
	mayHaveUnknownKeys := f.lastLost > 0 || e.at.first <= f.compacted
	namesItsKey := len(request.Writes()) == 1 && len(request.Writes()[0].End) == 0
	if mayHaveUnknownKeys && canDelete(request) && !namesItsKey {
		changes = max(changes, unlikely)
	}
	switch {
	case e.made != nil:
		changes = yes
	case f.hasLeftNoRecord(e) && e.at.first > f.compacted && e.at.isExact(): // another entry has made that revision
		changes = no
	}
	f.advance(s.Index, e.at, changes)
	if revoke := request.V3.GetLeaseRevoke(); revoke != nil && f.gate.accepts(s.Index, request) >= likely {
		f.leases[revoke.GetID()] = loggedLease{revokedTTL, s.Index}
	}
}

// hasStaleIndex reports whether the tree of a file has a revision that an entry after its index has made. The page with
// the index is then from an older commit than the keys.
func (s *salvage) hasStaleIndex(f *file) bool {
	inTree := sort.Search(len(s.anchors), func(i int) bool { return s.anchors[i].revision > f.newest })
	return inTree > 1 && !f.isSummed() && s.anchors[inTree-1].index > f.state.ConsistentIndex // the first anchor may be older
}

// recordMadeBy returns a record of the revision that an entry would make, if the entry asks for that change.
func (f *follower) recordMadeBy(e entry, request wal.Request) *record {
	if !e.at.isExact() {
		return nil
	}
	writes := request.Writes()
	records, _ := divide(from(f.records, mvccdb.Revision{Main: e.at.first}), e.at.first)
	for i := range records {
		rec := &records[i]
		if f.misapplied[rec.hash] {
			continue
		}
		isAskedFor := func(w wal.Write) bool {
			if w.Put == nil {
				return rec.isDeletion && w.Covers([]byte(f.deletedKeys[rec.key]))
			}
			keepsOlderValue := w.Put.GetIgnoreValue() && f.written.puts[rec.hash].First < e.Index
			if mayBeTorn := !f.written.hasPut(rec); mayBeTorn || keepsOlderValue {
				return !rec.isDeletion && idOf(w.Key) == rec.key
			}
			return hashOf(w.Key, w.Put.GetValue()) == rec.hash
		}
		// A deletion does not say which lease its key had, so it is that of a revocation only if no later entry names the key.
		isRevoked := rec.isDeletion && request.V3.GetLeaseRevoke() != nil && !f.written.namesForDeletion(f.deletedKeys[rec.key], e.Index)
		if isRevoked || slices.ContainsFunc(writes, isAskedFor) {
			return rec
		}
	}
	return nil
}

// hasLeftNoRecord reports whether the sound files show that an entry has no lasting record beside those that were read.
// A file shows nothing about an entry after its index. If its index is lost, only the revisions can tell.
func (f *follower) hasLeftNoRecord(e entry) bool {
	mayContainEntry := func(file *file) bool { return f.indexOf(file) >= e.Index || file.state.ConsistentIndex == 0 }
	if !slices.ContainsFunc(f.sound, mayContainEntry) {
		return false
	}
	if e.made != nil { // a hole can have further records of its transaction
		return f.known.contain(e.at)
	}
	return f.settled.contain(e.at)
}

// applyEffect applies one change that an entry may have made, and returns the chance that it has made a revision.
//
// It decides whether the change counts for its key. A change does not count if the newest record already accounts for
// it, or if it has failed. applyByChance and deleteMissingKey apply the changes that count.
func (f *follower) applyEffect(e entry, change effect) chance {
	k := f.keys[change.key]
	if f.disputedFrom > 0 && e.Index >= f.disputedFrom { // a disputed entry leaves its key in doubt, whatever its result
		defer func() { k.hasRival = true }()
	}
	if k.repair(e, change) { // the entry has probably made the newest record
		return likely
	}
	start := k.startRevision()
	mayPrecedeRecord := k.index == 0 && e.at.first <= start && change.expected < start
	if mayPrecedeRecord {
		precedesRecord := e.at.last <= start
		expectsOlderRevision := change.expected > 0 // either the record replaces the change, or the change fails after it
		isOutdated := expectsOlderRevision && change.expected <= k.named
		k.named = max(k.named, min(change.expected, start-1))
		if precedesRecord || expectsOlderRevision || k.isResultOf(change) {
			// The version stays. The request has probably succeeded, unless an earlier one has used up its expected revision.
			return probably(!isOutdated)
		}
		// The order is unknown. The change probably follows the record if it follows the file that has the record.
		change.overall = min(change.overall, probably(e.Index > f.indexOf(k.start.file)))
	}
	if change.overall == no {
		return no
	}
	lacksRecord := f.hasLeftNoRecord(e)
	if lacksRecord && f.wouldKeepRecord(e, k) { // the sound files show that the request has failed
		return unlikely
	}
	if change.put == nil && !k.exists() {
		return f.deleteMissingKey(k, change)
	}
	return f.applyByChance(e, k, change, lacksRecord)
}

// wouldKeepRecord reports whether a change of a key by an entry would still have its record. Only a compaction removes
// records, and it would have removed the older record of the key too.
func (f *follower) wouldKeepRecord(e entry, k *track) bool {
	isStillInTree := k.index == 0 && k.tree != nil && !k.tree.isMixed && k.tree.covered.contain(e.at)
	return e.at.first > f.compacted || isStillInTree
}

// deleteMissingKey applies a possible deletion of a key that does not seem to exist. It returns the chance that the
// deletion has made a revision, which happens only if the track is wrong about the key.
func (f *follower) deleteMissingKey(k *track, change effect) chance {
	if change.overall == yes {
		k.hasRival = false
		k.isCertain = true
	}
	if f.isCurrent(k) {
		return no
	}
	return unlikely
}

// applyByChance applies a change that counts, and returns its chance. isRemoved means that a compaction has removed any
// record that the change has made.
//
//	chance    version   isCertain  hasRival
//	unlikely  stays     false      set by a put that can be the last version
//	likely    replaced  false      set if the old version can have stayed, and can be the last one
//	yes       replaced  true       false
func (f *follower) applyByChance(e entry, k *track, change effect, isRemoved bool) chance {
	if change.overall == unlikely {
		k.isCertain = false
		k.hasRival = k.hasRival || (change.put != nil && !isRemoved)
		return unlikely
	}
	mayStay := change.onVersion != yes && k.exists() && !k.isRemoved
	k.hasRival = change.overall != yes && (k.hasRival || mayStay)
	k.isCertain = change.overall == yes
	k.named = max(k.named, change.expected)
	k.replace(e, change, max(f.likelyNext(e.at), change.expected+1))
	k.isRemoved = isRemoved
	f.attach(change.key, k.lease)
	return change.overall
}

// isResultOf reports whether a key is as a change leaves it. It does not matter then which of both is later.
func (k *track) isResultOf(change effect) bool {
	if change.put == nil {
		return !k.exists()
	}
	return k.exists() && k.hash == hashOf(change.put.GetKey(), change.put.GetValue()) && k.lease == change.put.GetLease()
}

// repair takes the value of the newest record from the entry that has made it, if the record is torn. No entry has the
// value of such a record, but one has a value of the same size at its revision.
func (k *track) repair(e entry, change effect) bool {
	if k.start == nil || k.index > 0 || change.put == nil {
		return false
	}
	start := k.startRevision()
	hash := hashOf(change.put.GetKey(), change.put.GetValue())
	mayHaveMade := e.at.first <= start && start <= e.at.last && change.expected < start
	if !k.mayBeTorn || !mayHaveMade || len(change.put.GetValue()) != k.size {
		return false
	}
	k.hasRival = k.hasRival || k.entry != nil || !e.at.isExact()
	if k.entry == nil || change.expected > k.named {
		k.record = nil
		k.entry = e.Entry
		k.hash = hash
	}
	k.named = max(k.named, change.expected)
	k.isTorn = false
	return true
}

// replace sets the version that a change makes.
func (k *track) replace(e entry, change effect, revision int64) {
	old := k.version
	k.version = version{revisions: e.at, revision: revision, index: e.Index}
	put := change.put
	k.isTorn = put.GetIgnoreValue() && (k.isTorn || !old.exists())
	if put == nil {
		return
	}
	k.entry = e.Entry
	k.hash = hashOf(put.GetKey(), put.GetValue())
	k.lease = put.GetLease()
	k.created = revision
	k.count = 1
	if old.exists() {
		k.created = old.created
		k.count = old.count + 1
	}
	if put.GetIgnoreValue() {
		k.record = old.record
		k.entry = old.entry
		k.hash = old.hash
	}
	if put.GetIgnoreLease() {
		k.lease = old.lease
	}
}

// passCompaction updates a key for a time after the last compaction. A version that the compaction has removed no longer
// exists then. Unless a rival is left, the key does not exist either, because the sound files would have its record.
func (k *track) passCompaction() {
	if k.isRemoved {
		k.record = nil
		k.entry = nil
		k.lease = 0
		k.isTorn = false
	}
	if !k.exists() && !k.hasRival {
		k.isCertain = true
	}
}
