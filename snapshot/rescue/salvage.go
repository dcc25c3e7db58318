package rescue

import (
	"cmp"
	"context"
	"io"
	"maps"
	"os"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
	"github.com/etcdkit/etcdkit/snapshot/internal/replay"
)

// lostLeaseTTL is the time to live in seconds of a lease whose record is lost. A client has time to renew it.
const lostLeaseTTL = 3600

// salvage is a database that is assembled from records and entries. It has only the last version of each key, and
// counts as compacted: etcd would derive wrong versions from a history with holes.
type salvage struct {
	*rescue
	coverage
	files       []*file       // the newest first
	state       *mvccdb.State // that of the first file, with its index in this history
	start       *base         // the newest state that is known to be true; its revision is 0 if there is none
	compacted   int64         // the last revision that may be compacted
	certainFrom int           // see firstCertainAnchor
	buckets     buckets
	gate        gate
	// misapplied are the hashes of the records that trackAfter has passed over. They do not show that a request has succeeded.
	misapplied map[uint64]bool
	// deletedKeys are the keys that have a record of a deletion, by their IDs.
	deletedKeys map[uint64]string

	live []liveKey // by revision
	end  int64     // the revision of the result
}

type liveKey struct {
	name string
	*version
}

// salvage returns the outcome of all readable records and entries, or nil if there are none.
func (r *rescue) salvage(ctx context.Context, bases []*base, refuted []*file) (*outcome, error) {
	if len(r.records) == 0 && r.written.firstPut == 0 {
		return nil, nil
	}
	r.step("collecting the newest version of each key")
	s, err := r.newSalvage(ctx, bases, refuted)
	if err != nil {
		return nil, err
	}
	b, steps, err := s.plan()
	if err != nil {
		return nil, err
	}
	f, err := s.follow(ctx, steps)
	if err != nil {
		return nil, err
	}
	f.listLostRevisions(b.hasMajority)
	f.collect()
	if err := f.listUnapplied(ctx, steps); err != nil {
		return nil, err
	}
	s.setLeases(f.leases)
	size := int64(0)
	for _, f := range s.files {
		size = max(size, f.size)
	}
	r.reason("no state can be proven, so each key has its newest readable version; a key whose last change is in a lost revision or entry may be missing, outdated or back from deletion without being named")
	return r.create(ctx, b, size+2*sizeOf(steps), s.write, func(a *replay.Applier) error { return s.applySettings(ctx, a, steps) })
}

func (r *rescue) newSalvage(ctx context.Context, bases []*base, refuted []*file) (s *salvage, err error) {
	s = &salvage{rescue: r, files: slices.Clone(r.files), state: new(mvccdb.State), start: new(base), buckets: buckets{}, misapplied: map[uint64]bool{}}
	s.deletedKeys = map[uint64]string{}
	if d := r.divergence; d != nil {
		s.files = slices.DeleteFunc(s.files, func(f *file) bool { return d.since == 0 && slices.Contains(d.losers, f) })
		refuted = slices.Concat(refuted, d.losers)
		if err := r.listDivergedKeys(d); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(s.files, func(a, b *file) int { return cmp.Compare(r.indexOf(b), r.indexOf(a)) })
	if len(s.files) > 0 {
		s.state = r.stateOf(s.files[0])
	}
	for _, b := range bases {
		isTrue := b.isSummed && !b.isRestored && b.doubt == ""
		if isTrue && b.revision > s.start.revision {
			s.start = b
		}
	}
	s.compacted = r.written.compacted
	for _, f := range s.files {
		s.compacted = max(s.compacted, f.state.CompactRevision())
		hasLostItsState := f.state.ConsistentIndex == 0 && len(f.records) > 0
		if hasLostItsState && r.written.compacted == 0 {
			s.compacted = unbounded
		}
	}
	s.certainFrom, err = s.firstCertainAnchor()
	if err != nil {
		return nil, err
	}
	s.coverage, err = s.findCoverage(ctx, refuted)
	s.compacted = max(s.compacted, s.emptied.last()) // a leaf can show a compaction whose entry is lost
	s.gate = gate{s.state, s.buckets, r.written}
	return s, cmp.Or(err, s.readBuckets(ctx))
}

// stateOf returns the state in a file as a state of this history.
func (r *related) stateOf(f *file) *mvccdb.State {
	state := *f.state
	if r.ties[f] == restored {
		state.ConsistentIndex = 0
		state.Members = nil
	}
	return &state
}

// plan returns the base that describes the salvage, and the steps after its start that may be applied.
func (s *salvage) plan() (b *base, steps []step, err error) {
	b = &base{name: "no database"}
	b.state = s.state
	if len(s.files) > 0 {
		b.name = "the intact pages of " + s.files[0].path
	}
	if len(s.files) > 1 {
		b.name += " and of " + output.Count(len(s.files)-1, "more file")
	}
	if i := slices.IndexFunc(s.files, func(f *file) bool { return len(f.state.Members) > 0 }); i > 0 {
		b.state = s.stateOf(s.files[i])
	}
	b.index = b.state.ConsistentIndex
	b.continuation, err = s.continuationOf(b)
	if err != nil {
		return nil, nil, err
	}
	lastApplied := b.index // a member applies only committed entries
	if len(s.anchors) > 0 {
		lastApplied = max(lastApplied, s.anchors[len(s.anchors)-1].index)
	}
	_, steps = s.history.split(s.start.index)
	for len(steps) > 0 {
		if last := steps[len(steps)-1]; last.Index <= lastApplied || b.mayApply(last) {
			break
		}
		steps = steps[:len(steps)-1]
	}
	_, after := s.history.split(b.index)
	s.listHoles(b.index, after)
	b.members, err = membersAfter(b.state.Members, after)
	b.reach = b.index
	if len(steps) > 0 {
		b.index = steps[0].Index - 1
		b.reach = steps[len(steps)-1].Index
	}
	return b, steps, err
}

// listLostRevisions sets the revision of the result, and reports the revisions that have neither a record nor an entry,
// and that no tree shows to be compacted. It must precede collect, because lost revisions put keys in doubt.
func (f *follower) listLostRevisions(hasMajority bool) {
	f.end = max(f.revision, f.bounds.first, f.state.CompactRevision(), f.recorded.last())
	for _, k := range f.keys {
		f.end = max(f.end, k.revision)
	}
	// A record shows that the WAL has lost its end if the entries cannot reach its revision, or if no entry puts it. A
	// deletion does not name its request, and a long value may be torn, so only their revisions count.
	_, afterEntries := divide(f.records, f.bounds.first)
	isUnrequested := func(rec record) bool { return !rec.isDeletion && !rec.isLong && !f.written.mayHavePut(&rec) }
	hasLaterRecord := f.recorded.last() > f.bounds.last || slices.ContainsFunc(afterEntries, isUnrequested)
	hasLostItsEnd := f.history.tip.Index < f.lastKnownIndex() || hasLaterRecord
	hasFollowedNoEntry := f.index == f.start.index
	if hasLostItsEnd || hasFollowedNoEntry {
		unseen := span{f.bounds.first + 1, f.end}
		f.unseen = union(f.unseen, spans{unseen})
		f.noteUnseen(unseen)
	}
	for _, unseen := range f.unseen {
		unseen.last = min(unseen.last, f.end)
		for _, lost := range f.explained.lack(unseen) {
			f.addLostRevisions(lost)
		}
	}
	if hasLostItsEnd || !hasMajority {
		f.LostRevisions = append(f.LostRevisions, Range{First: uint64(f.end) + 1})
	}
}

// addLostRevisions reports a range. The loose records in a compacted hole would cut it into as many ranges, although any
// of them may be outdated. So two ranges are joined unless a tree covers something between them.
func (f *follower) addLostRevisions(lost span) {
	if n := len(f.LostRevisions); n > 0 && lost.first <= f.compacted {
		last := &f.LostRevisions[n-1]
		between := span{int64(last.Last) + 1, lost.first - 1}
		isInTree := func(file *file) bool { return file.covered.contain(only(between.first)) }
		if !slices.ContainsFunc(f.sound, isInTree) && f.unseen.contain(between) {
			last.Last = uint64(lost.last)
			return
		}
	}
	f.LostRevisions = append(f.LostRevisions, Range{uint64(lost.first), uint64(lost.last)})
}

// collect sets the keys of the result, and lists those that may be wrong.
func (f *follower) collect() {
	for _, key := range f.names {
		k := f.keys[key]
		// A removed version was replaced, and the sound files have no later one. So the key was deleted, or its next
		// version is in a lost revision.
		mayBeLost := k.isRemoved && k.revisions.first < f.lastLost
		k.passCompaction()
		hasServedOtherValue := f.replayed[idOf([]byte(key))] > k.index && k.index > 0
		switch {
		case k.isTorn:
			f.lose(LostWrite, key)
		case k.hasRival, !k.isCertain, mayBeLost, hasServedOtherValue:
			f.lose(Doubtful, key)
		case f.mayBeDeleted(k):
			f.Losses = append(f.Losses, Loss{Key: key, Kind: Doubtful, MayBeDeleted: true})
		}
		if k.exists() {
			f.live = append(f.live, liveKey{key, &k.version})
		}
	}
	slices.SortStableFunc(f.live, func(a, b liveKey) int { return cmp.Compare(a.revision, b.revision) })
}

// listUnapplied lists the writes of the readable entries that were not applied, because they may not be of the history.
func (f *follower) listUnapplied(ctx context.Context, applied []step) error {
	last := f.start.index
	if len(applied) > 0 {
		last = applied[len(applied)-1].Index
	}
	unapplied := slices.DeleteFunc(f.history.entriesAfter(f.start.index), func(s step) bool { return s.Index <= last && f.history.at(s.Index) != nil })
	err := eachRequest(ctx, unapplied, func(_ step, request wal.Request) error {
		for key := range f.leased[request.V3.GetLeaseRevoke().GetID()] {
			if f.keys[key].exists() {
				f.lose(LostDeletion, key)
			}
		}
		return nil
	})
	return cmp.Or(err, f.listWrites(ctx, unapplied))
}

// setLeases applies the grants and revocations of the WAL, and adds the leases that keys need.
func (s *salvage) setLeases(logged map[int64]loggedLease) {
	for id, lease := range logged {
		if lease.ttl == revokedTTL {
			delete(s.buckets[mvccdb.LeaseBucket], leaseKey(id))
		} else if !s.buckets.hasLease(id) {
			s.buckets.addLease(id, lease.ttl)
		}
	}
	orphans := map[int64]bool{}
	for _, k := range s.live {
		if k.lease != 0 && !s.buckets.hasLease(k.lease) {
			orphans[k.lease] = true
			s.Losses = append(s.Losses, Loss{Key: k.name, Kind: Doubtful, MayBeDeleted: true})
		}
	}
	for id := range orphans {
		s.buckets.addLease(id, lostLeaseTTL)
	}
	if len(orphans) > 0 {
		s.reason("%s of keys did not exist, and got a time to live of one hour", output.Count(len(orphans), "lease"))
	}
}

// applySettings applies the entries that the small buckets lack, and that concern neither keys nor leases.
func (s *salvage) applySettings(ctx context.Context, a *replay.Applier, steps []step) error {
	steps = slices.DeleteFunc(slices.Clone(steps), func(st step) bool { return st.Index <= s.state.ConsistentIndex })
	return eachRequest(ctx, steps, func(st step, request wal.Request) error {
		if canWrite(request) || request.V3.GetLeaseGrant() != nil || request.V3.GetCompaction() != nil {
			return nil
		}
		e, err := st.Load()
		if err != nil {
			return err
		}
		return a.Apply(e)
	})
}

// encode returns the record of a key.
func (k liveKey) encode() ([]byte, error) {
	kv := &mvccpb.KeyValue{Key: []byte(k.name), CreateRevision: min(k.created, k.revision), ModRevision: k.revision, Version: k.count, Lease: k.lease}
	if k.record != nil {
		stored, err := k.record.load()
		if err != nil || stored.ModRevision == k.revision {
			return stored.RawValue, err
		}
		kv.Value = stored.Value
		return proto.Marshal(kv)
	}
	request, err := k.entry.Request()
	if err != nil {
		return nil, err
	}
	for _, w := range request.Writes() {
		if w.Put != nil && hashOf(w.Key, w.Put.GetValue()) == k.hash {
			kv.Value = w.Put.GetValue()
		}
	}
	return proto.Marshal(kv)
}

// write writes the database.
func (s *salvage) write(out io.Writer) (meta []byte, err error) {
	if s.end > 1 {
		compacted := mvcc.RevToBytes(mvcc.Revision{Main: s.end}, mvcc.NewRevBytes())
		s.buckets[mvccdb.MetaBucket] = map[string][]byte{string(schema.ScheduledCompactKeyName): compacted, string(schema.FinishedCompactKeyName): compacted}
	}
	var failed error
	keys := func(yield func(key, value []byte) bool) {
		var rev mvcc.Revision
		for _, k := range s.live {
			rev.Sub++
			if rev.Main != k.revision {
				rev = mvcc.Revision{Main: k.revision}
			}
			var value []byte
			value, failed = k.encode()
			if failed != nil || !yield(mvcc.RevToBytes(rev, mvcc.NewRevBytes()), value) {
				return
			}
		}
	}
	all := emptyBuckets()
	for i := range all {
		elements := s.buckets[all[i].Name]
		all[i].Elements = func(yield func(key, value []byte) bool) {
			for _, key := range slices.Sorted(maps.Keys(elements)) {
				if !yield([]byte(key), elements[key]) {
					return
				}
			}
		}
		if all[i].Name == mvccdb.KeyBucket {
			all[i].Elements = keys
		}
	}
	meta, err = repack.Build(out, os.Getpagesize(), all)
	return meta, cmp.Or(failed, err)
}
