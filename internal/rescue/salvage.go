package rescue

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/mvccdb/repack"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/raftlog/replay"
)

// lostLeaseTTL is the time to live in seconds of a lease whose record is lost. A client has time to renew it.
const lostLeaseTTL = 3600

// salvage is a database that is assembled from intact records. It has only the last record of each key, and counts
// as compacted: etcd would derive wrong versions from a history with holes.
type salvage struct {
	*rescue
	main     *intact
	mainFile *file
	last     map[string]lastRecord // also deletions
	revision int64
	buckets  map[string]map[string][]byte // the small ones
	// areLeasesLost means that leases may be missing from buckets.
	areLeasesLost bool
}

type lastRecord struct {
	record
	lease int64
}

// salvage returns the outcome of all intact records and all readable entries, or nil if there are none.
func (r *rescue) salvage(ctx context.Context) (*outcome, error) {
	r.step("collecting intact records")
	s := &salvage{rescue: r, main: new(intact), last: map[string]lastRecord{}, buckets: map[string]map[string][]byte{}}
	records, err := s.collect(ctx)
	if err != nil {
		return nil, err
	}
	b := &base{name: "no database", state: new(mvccdb.State)}
	if s.mainFile != nil {
		b.name, b.state = "the intact pages of "+s.mainFile.path, s.mainFile.state
	}
	if err := errors.Join(s.keepLast(records, b.state.CompactRevision()), s.readBuckets(ctx)); err != nil {
		return nil, err
	}
	g, err := s.newGuess(ctx, records, b.state.ConsistentIndex)
	if err != nil {
		return nil, err
	}
	if len(records) == 0 && !g.hasPuts {
		return nil, nil
	}
	if err := s.planSteps(b, g); err != nil {
		return nil, err
	}
	size := 2 * sizeOf(r.history.steps)
	if s.mainFile != nil {
		size += s.mainFile.size
	}
	o, err := r.create(ctx, b, size, s.write, func(a *replay.Applier) error { return g.apply(ctx, a) })
	if err != nil {
		return nil, err
	}
	r.reason("no whole database is left that the WAL continues, so keys may be missing, outdated or back from deletion, also unnamed ones")
	return o, nil
}

// planSteps sets the members and the range of entries of the salvage.
func (s *salvage) planSteps(b *base, g *guess) error {
	b.index = b.state.ConsistentIndex
	if err := s.follow(b); err != nil {
		return err
	}
	_, after := s.history.split(b.index)
	members, err := membersAfter(b.state.Members, after)
	b.members, b.reach = members, b.index
	if n := len(g.steps); n > 0 {
		b.index, b.reach = g.steps[0].Index-1, g.steps[n-1].Index
	}
	s.listHoles(b.state.ConsistentIndex, after)
	return err
}

// collect returns the records of the file with the newest one. Other members fill its holes.
func (s *salvage) collect(ctx context.Context) ([]record, error) {
	var all []*intact
	for _, f := range s.memberFiles() {
		in, err := f.intactRecords(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, in)
		if s.mainFile == nil || newestOf(in.records) > newestOf(s.main.records) {
			s.main, s.mainFile = in, f
		}
	}
	records := slices.Clone(s.main.records)
	for _, in := range all {
		for _, rec := range in.records {
			if in != s.main && s.main.inHole(rec.rev) {
				rec.isLoose = true
				records = append(records, rec)
			}
		}
	}
	s.lose(Doubtful, s.main.cut...)
	return sortRecords(records), nil
}

func (r *rescue) memberFiles() (files []*file) {
	for _, s := range r.sources {
		if s.isMember {
			files = append(files, s.files...)
		}
	}
	return files
}

func newestOf(records []record) int64 {
	if len(records) == 0 {
		return 0
	}
	return records[len(records)-1].rev.Main
}

// keepLast sets the last record of each key, and reports the lost revisions.
func (s *salvage) keepLast(records []record, compact int64) error {
	s.revision = max(newestOf(records), compact)
	for _, h := range s.main.holes {
		s.listLostRevisions(h, records, compact)
	}
	for _, lost := range s.LostRevisions {
		if s.main.tree == nil && lost.Last > 0 { // the last gap may be that of a compaction
			compact = max(compact, int64(lost.Last))
		}
	}
	for _, rec := range records {
		stored, err := rec.file.RecordAt(rec.offset, rec.rev)
		if err != nil {
			return err
		}
		if len(stored.Key) > 0 {
			s.last[string(stored.Key)] = lastRecord{rec, stored.Lease}
		}
	}
	for key, rec := range s.last {
		if rec.isLoose && !rec.isDeletion && rec.rev.Main <= compact {
			s.lose(Doubtful, key)
		}
	}
	return nil
}

// listLostRevisions adds the revisions of a hole that loose records do not fill.
func (s *salvage) listLostRevisions(h hole, records []record, compact int64) {
	from, _ := slices.BinarySearchFunc(records, h.first, func(r record, rev mvccdb.Revision) int { return r.rev.Compare(rev) })
	missing := h.first
	add := func(end mvccdb.Revision, mayBeWhole bool) {
		lost := Range{uint64(max(missing.Main, 2)), uint64(end.Main)}
		if mayBeWhole { // the revision before was probably read to its end
			lost.First++
		}
		if end.Sub == 0 {
			lost.Last--
		}
		switch n := len(s.LostRevisions); {
		case end == endless():
			s.LostRevisions = append(s.LostRevisions, Range{First: lost.First})
		case missing == end || (lost.First > lost.Last && end.Sub == 0):
		case n > 0 && (s.LostRevisions[n-1].Last+1 >= lost.First || (missing.Main <= compact && missing != h.first)):
			s.LostRevisions[n-1].Last = lost.Last
		default:
			s.LostRevisions = append(s.LostRevisions, Range{min(lost.First, lost.Last), lost.Last})
		}
	}
	for _, rec := range records[from:] {
		if rec.rev.Compare(h.end) >= 0 {
			break
		}
		add(rec.rev, missing != h.first && rec.rev == mvccdb.Revision{Main: missing.Main + 1})
		missing = mvccdb.Revision{Main: rec.rev.Main, Sub: rec.rev.Sub + 1}
	}
	add(h.end, missing != h.first && h.end == mvccdb.Revision{Main: missing.Main + 1})
}

// readBuckets takes each small bucket from the newest tree in which it is whole, or else what is left of it.
func (s *salvage) readBuckets(ctx context.Context) error {
	var trees []*mvccdb.DB
	for _, f := range append([]*file{s.mainFile}, s.memberFiles()...) {
		if f != nil {
			trees = slices.Concat(trees, f.Trees, f.found)
		}
	}
	lost := map[string]bool{}
	for _, name := range []string{mvccdb.AuthBucket, mvccdb.UsersBucket, mvccdb.RolesBucket, mvccdb.LeaseBucket, mvccdb.ClusterBucket} {
		s.buckets[name], lost[name] = map[string][]byte{}, true
		for i, tree := range trees {
			intact, isWhole, err := intactElements(ctx, tree, name)
			if err != nil {
				return err
			}
			if isWhole || len(s.buckets[name]) == 0 {
				s.buckets[name], lost[name] = intact, !isWhole || i > 0
			}
			if isWhole {
				break
			}
		}
	}
	s.areLeasesLost = lost[mvccdb.LeaseBucket]
	auth, enabled := s.buckets[mvccdb.AuthBucket], string(schema.AuthEnabledKeyName)
	hasRoot := s.buckets[mvccdb.UsersBucket]["root"] != nil
	switch {
	case bytes.Equal(auth[enabled], []byte{1}) && !hasRoot:
		delete(auth, enabled)
		s.reason("AUTHENTICATION IS OFF in the result, because the user root is lost; add the users, and enable it again")
	case len(auth) == 0:
		s.reason("users, roles and whether authentication was on are lost; AUTHENTICATION IS OFF in the result, unless the WAL enables it")
	case lost[mvccdb.AuthBucket] || lost[mvccdb.UsersBucket] || lost[mvccdb.RolesBucket]:
		s.reason("users and roles may be missing or outdated; check them after the restore")
	}
	return nil
}

// intactElements returns the elements of a small bucket that etcd can decode, and whether these are all.
func intactElements(ctx context.Context, tree *mvccdb.DB, name string) (map[string][]byte, bool, error) {
	elements, isWhole, err := readBucket(ctx, tree, name)
	intact := map[string][]byte{}
	for _, e := range elements {
		if mvccdb.CheckElement(name, e) == nil {
			intact[string(e.RawKey)] = e.RawValue
		}
	}
	return intact, isWhole && len(intact) == len(elements), err
}

// addLease adds a lease unless it exists, and reports whether it has.
func (s *salvage) addLease(id int64) bool {
	leases, key := s.buckets[mvccdb.LeaseBucket], string(binary.BigEndian.AppendUint64(nil, uint64(id)))
	if id == 0 || leases[key] != nil {
		return false
	}
	leases[key], _ = proto.Marshal(&leasepb.Lease{ID: id, TTL: lostLeaseTTL}) // never fails
	return true
}

// write writes the database.
func (s *salvage) write(out io.Writer) (meta []byte, err error) {
	var live []record
	orphans := map[int64]bool{}
	for key, rec := range s.last {
		if rec.isDeletion {
			continue
		}
		live = append(live, rec.record)
		isAdded := s.addLease(rec.lease)
		if isAdded || orphans[rec.lease] {
			orphans[rec.lease] = true
			s.lose(Doubtful, key)
		}
	}
	if len(orphans) > 0 {
		s.reason("%s of keys did not exist, and got a time to live of one hour", output.Count(len(orphans), "lease"))
	}
	if s.revision > 1 {
		compacted := mvcc.RevToBytes(mvcc.Revision{Main: s.revision}, mvcc.NewRevBytes())
		s.buckets[mvccdb.MetaBucket] = map[string][]byte{string(schema.ScheduledCompactKeyName): compacted, string(schema.FinishedCompactKeyName): compacted}
	}
	var failed error
	buckets := emptyBuckets()
	for i := range buckets {
		elements := s.buckets[buckets[i].Name]
		buckets[i].Elements = func(yield func(key, value []byte) bool) {
			for _, key := range slices.Sorted(maps.Keys(elements)) {
				if !yield([]byte(key), elements[key]) {
					return
				}
			}
		}
		if buckets[i].Name == mvccdb.KeyBucket {
			buckets[i].Elements = func(yield func(key, value []byte) bool) {
				for _, rec := range sortRecords(live) {
					stored, err := rec.file.RecordAt(rec.offset, rec.rev)
					failed = err
					if err != nil || !yield(stored.RawKey, stored.RawValue) {
						return
					}
				}
			}
		}
	}
	meta, err = repack.Build(out, os.Getpagesize(), buckets)
	return meta, cmp.Or(failed, err)
}

// emptyBuckets returns the buckets of a new member.
func emptyBuckets() (all []repack.Bucket) {
	for _, name := range slices.Sorted(slices.Values(mvccdb.BucketNames())) {
		all = append(all, repack.Bucket{Name: name, Elements: func(func(key, value []byte) bool) {}})
	}
	return all
}
