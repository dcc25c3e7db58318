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

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/mvccdb/repack"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/raftlog"
	"github.com/etcdkit/etcdkit/internal/raftlog/replay"
)

// lostLeaseTTL is the time to live in seconds of a lease whose record is lost. A client has time to renew it.
const lostLeaseTTL = 3600

// salvage is a database that is assembled from records and entries. It has only the last version of each key, and
// counts as compacted: etcd would derive wrong versions from a history with holes.
type salvage struct {
	*rescue
	files   []*file       // the newest first
	state   *mvccdb.State // of the first file
	start   *base         // the newest state that is known to be true; its revision is 0 if there is none
	buckets buckets

	live []liveKey // by revision
	end  int64     // revision of the result
}

type liveKey struct {
	name string
	*version
}

// salvage returns the outcome of all readable records and entries, or nil if there are none.
func (r *rescue) salvage(ctx context.Context) (*outcome, error) {
	if len(r.records) == 0 && r.written.firstPut == 0 {
		return nil, nil
	}
	r.step("collecting the newest version of each key")
	s := r.newSalvage()
	b, steps, err := s.plan(ctx)
	if err = cmp.Or(err, s.readBuckets(ctx)); err != nil {
		return nil, err
	}
	if err := s.collect(ctx, steps); err != nil {
		return nil, err
	}
	if !b.hasMajority || r.history.tip.Index < r.lastKnownIndex() || slices.ContainsFunc(s.live, s.isAfterWAL) {
		r.LostRevisions = append(r.LostRevisions, Range{First: uint64(s.end) + 1})
	}
	size := int64(0)
	for _, f := range s.files {
		size = max(size, f.size)
	}
	r.reason("no state can be proven, so each key has its newest readable version; a key whose last change is in a lost revision or entry may be missing, outdated or back from deletion without being named")
	return r.create(ctx, b, size+2*sizeOf(steps), s.write, func(a *replay.Applier) error { return s.applySettings(ctx, a, steps) })
}

// isAfterWAL reports whether a key shows that the WAL has lost its end.
func (s *salvage) isAfterWAL(k liveKey) bool {
	return k.record != nil && len(s.anchors) > 0 && k.record.rev.Main > s.anchors[len(s.anchors)-1].revision && !s.written.has(k.record) && !s.written.kept[k.record.key]
}

func (r *rescue) newSalvage() *salvage {
	s := &salvage{rescue: r, files: r.relatedFiles(), state: new(mvccdb.State), start: new(base), buckets: buckets{}}
	slices.SortStableFunc(s.files, func(a, b *file) int { return cmp.Compare(b.state.ConsistentIndex, a.state.ConsistentIndex) })
	if len(s.files) > 0 {
		s.state = s.files[0].state
	}
	if r.history.isFounded() {
		s.start.revision = 1
	}
	for _, b := range r.backups {
		if b.revision > s.start.revision {
			s.start = b
		}
	}
	return s
}

// plan returns the base that describes the salvage, and the steps after its start that may be applied.
func (s *salvage) plan(ctx context.Context) (*base, []step, error) {
	b := &base{name: "no database", state: s.state, index: s.state.ConsistentIndex}
	if len(s.files) > 0 {
		b.name = "the intact pages of " + s.files[0].path
	}
	if len(s.files) > 1 {
		b.name += " and of " + output.Count(len(s.files)-1, "more file")
	}
	if i := slices.IndexFunc(s.files, func(f *file) bool { return len(f.state.Members) > 0 }); i > 0 {
		b.state, b.index = s.files[i].state, s.files[i].state.ConsistentIndex
	}
	if err := s.follow(b); err != nil {
		return nil, nil, err
	}
	_, steps := s.history.split(s.start.index)
	n := len(steps)
	for n > 0 && !b.mayApply(steps[n-1]) && (len(s.anchors) == 0 || steps[n-1].Index > s.anchors[len(s.anchors)-1].index) {
		n--
	}
	_, after := s.history.split(b.index)
	s.listHoles(b.index, after)
	members, err := membersAfter(b.state.Members, after)
	b.members, b.reach = members, b.index
	if n > 0 {
		b.index, b.reach = steps[0].Index-1, steps[n-1].Index
	}
	return b, steps[:n], cmp.Or(err, s.listWrites(ctx, steps[n:]))
}

// bestCopies returns one record for each revision and key. Up to the start, only its own records count.
func (s *salvage) bestCopies() (best []record, disputed map[mvccdb.Revision]bool) {
	best, disputed = make([]record, 0, len(s.records)), map[mvccdb.Revision]bool{}
	var copies []record
	for rest := s.records; len(rest) > 0; {
		copies = append(copies[:0], copiesOf(rest, rest[0].rev)...)
		rest = rest[len(copies):]
		votes := func(rec *record) (n int) {
			for i := range copies {
				if same := &copies[i]; same.equals(rec) {
					n++
					if same.isSummed() || s.written.has(same) {
						return len(copies) + 1
					}
				}
			}
			return n
		}
		if copies[0].rev.Main <= s.start.revision && !slices.ContainsFunc(copies, func(rec record) bool { return rec.file == s.start.file && !rec.isLoose }) {
			continue
		}
		first := slices.MinFunc(copies, func(a, b record) int {
			blanks := 0
			if a.key == b.key && a.hash != b.hash {
				blanks = cmp.Compare(a.blanks, b.blanks)
			}
			return cmp.Or(trueFirst(votes(&a) > len(copies), votes(&b) > len(copies)), trueFirst(!a.isTorn, !b.isTorn), blanks, cmp.Compare(votes(&b), votes(&a)),
				trueFirst(!a.isLoose, !b.isLoose), cmp.Compare(slices.Index(s.files, a.file), slices.Index(s.files, b.file)))
		})
		best = append(best, first)
		for _, other := range copies {
			switch {
			case other.isTorn || other.equals(&first):
			case other.key != first.key && !other.isDeletion && s.written.has(&other): // etcd has started with a damaged database
				best = append(best, other)
			case other.key == first.key && votes(&first) <= len(copies):
				disputed[first.rev] = true
			}
		}
	}
	return best, disputed
}

// collect sets the keys, the leases and the revision of the result, and lists the losses.
func (s *salvage) collect(ctx context.Context, steps []step) error {
	if err := s.dropMisapplied(); err != nil {
		return err
	}
	records, disputed := s.bestCopies()
	t := &trace{
		salvage: s, moment: exactly(s.start.revision), ahead: records, blind: s.start.revision, seen: []Range{{1, uint64(s.start.revision)}},
		keys: map[string]*version{}, leased: map[int64]map[string]bool{}, leases: map[int64]int64{},
	}
	if s.start.revision == 0 {
		t.moment, t.blind = moment{1, 1, unbounded}, unbounded
	}
	if err := t.follow(ctx, s.start.index, steps); err != nil {
		return err
	}
	maps.DeleteFunc(t.keys, func(_ string, v *version) bool { return v == nil })
	s.end = max(t.revision, s.state.CompactRevision())
	if len(records) > 0 {
		s.end = max(s.end, records[len(records)-1].rev.Main)
	}
	t.refuteTrees()
	forgotten := t.listLostRevisions(records, s.end)
	for key, v := range t.keys {
		v.isGuessed = v.isGuessed || (v.record != nil && disputed[v.record.rev])
		if t.judgeKey(key, v, forgotten) {
			s.live, s.end = append(s.live, liveKey{key, v}), max(s.end, v.revision)
		}
	}
	slices.SortFunc(s.live, func(a, b liveKey) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.name, b.name))
	})
	s.setLeases(t.leases)
	return nil
}

// setLeases applies the grants and revocations of the WAL, and adds the leases that keys need.
func (s *salvage) setLeases(logged map[int64]int64) {
	for id, ttl := range logged {
		if ttl == revokedTTL {
			delete(s.buckets[mvccdb.LeaseBucket], leaseKey(id))
		} else if !s.buckets.hasLease(id) {
			s.buckets.addLease(id, ttl)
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
	return eachRequest(ctx, steps, func(st step, request raftlog.Request) error {
		if v3 := request.V3; len(request.Writes()) > 0 || v3.GetLeaseGrant() != nil || v3.GetLeaseRevoke() != nil || v3.GetCompaction() != nil {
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
