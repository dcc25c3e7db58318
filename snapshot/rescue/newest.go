package rescue

import (
	"cmp"
	"slices"
	"sort"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// version is one change of a key.
type version struct {
	// The value is in one of these two. Both are nil if the key does not exist.
	record *record
	entry  *wal.Entry
	hash   uint64

	revisions span   // it has one of them
	revision  int64  // the likeliest one
	index     uint64 // the entry that has made it, or 0 if it is a record

	created, count, lease int64
	// isRemoved means that a compaction has removed its record. So it was replaced, and is not the last version.
	isRemoved bool
}

func (v *version) exists() bool { return v.record != nil || v.entry != nil }

// track is what is known of a key. It begins with its newest record, and each later request changes it.
type track struct {
	version // the likeliest one

	start *record // the newest record, or nil
	tree  *file   // the newest sound file whose tree has it, or nil
	size  int     // bytes of its value
	// mayBeTorn means that this value ends on an overflow page, and that no checksum covers it.
	mayBeTorn bool

	named     int64 // the highest revision that a request has expected of the key, and has probably replaced
	isCertain bool  // the records and the readable entries allow no other version
	hasRival  bool  // another value may be the last one
	isTorn    bool  // the newest value is torn, so version has an older one
}

// startRevision returns the revision of the newest record, or 0.
func (k *track) startRevision() int64 {
	if k.start == nil {
		return 0
	}
	return k.start.rev.Main
}

// readNewestRecords returns a track for each key that has a record.
func (s *salvage) readNewestRecords() (map[string]*track, error) {
	keys, disputedLeaves := map[string]*track{}, s.disputedLeaves()
	for copies := range eachRevision(s.records) {
		best, isDisputed := s.bestCopies(copies)
		for _, rec := range best {
			stored, err := rec.load()
			if err != nil {
				return nil, err
			}
			key := string(stored.Key)
			if rec.isDeletion {
				s.deletedKeys[rec.key] = key
			}
			if key == "" || s.isDisproved(keys[key], rec, &stored) { // a restore with a bump adds a record without a key
				continue
			}
			k := s.trackAfter(keys[key], rec, &stored)
			mayBeForeign := k.start == rec && disputedLeaves[rec.leaf()] && !s.hasChecksum(rec)
			k.hasRival = k.hasRival || isDisputed || mayBeForeign
			keys[key] = k
		}
	}
	return keys, nil
}

// disputedLeaves returns the leaves that may be from another cluster, because their file has another key at the revision of
// one of their records. A leaf is written as a whole, so that puts all its records in doubt. It matters for those that have
// no rival of their own, because a compaction has removed the true record.
func (s *salvage) disputedLeaves() map[leaf]bool {
	disputed := map[leaf]bool{}
	for _, f := range s.files {
		for copies := range eachRevision(f.records) {
			if !changeSeveralKeys(copies) {
				continue
			}
			for i := range copies {
				if rec := &copies[i]; !s.hasChecksum(rec) {
					disputed[rec.leaf()] = true
				}
			}
		}
	}
	return disputed
}

// isDisproved finds a record on a page of another cluster: the WAL has all entries that can have made its revision, and
// none of these entries requests this change. old is the track of its key, or nil.
func (s *salvage) isDisproved(old *track, rec *record, stored *mvccdb.Record) bool {
	next := sort.Search(len(s.anchors), func(i int) bool { return s.anchors[i].revision >= rec.rev.Main })
	followsCertainAnchor := next > s.certainFrom
	if !followsCertainAnchor || next == len(s.anchors) || rec.isSummed() {
		return false
	}
	first, last := s.anchors[next-1].index, s.anchors[next].index
	mayLackEntries := s.history.missing(first, last) > 0 || s.history.at(first).Term != s.history.at(last).Term // see checkRecentPuts
	if mayLackEntries {
		return false
	}
	if !rec.isDeletion { // a torn value still has its size
		return !s.written.kept[rec.key] && !s.written.sizes[sized{rec.key, len(stored.Value)}]
	}
	mayHaveHadLease := old == nil || old.lease != 0 // a lost version of the key may have had another one
	return !mayHaveHadLease && !s.written.mayDelete(stored.Key, 0, first)
}

// firstCertainAnchor returns the position of the first anchor that cannot be a record from before the WAL, or the number
// of anchors. Such a record looks like an anchor if a request repeats its value, and leaves no record in the same file:
// either the request is a creation that fails, or the file is older than the request.
func (s *salvage) firstCertainAnchor() (int, error) {
	for i := 1; i < len(s.anchors); i++ { // the first one may always be older, see knownSince
		a := s.anchors[i]
		entry, err := s.history.at(a.index).Load()
		if err != nil {
			return 0, err
		}
		request, _ := wal.Decode(entry) // it has a put
		isCreation := request.V3.GetTxn() != nil && request.Writes()[0].Expected == 0
		copies, _ := divide(from(s.records, mvccdb.Revision{Main: a.revision}), a.revision)
		isInOlderFile := slices.ContainsFunc(copies, func(rec record) bool {
			index := s.indexOf(rec.file)
			return !rec.isLoose && 0 < index && index < a.index
		})
		if !isCreation && !isInOlderFile {
			return i, nil
		}
	}
	return len(s.anchors), nil
}

// bestCopies selects among the records of one revision. If a checksum covers some of them, these are all used, because
// etcd has written each at some time. Otherwise nothing shows which one is true, and the revision is disputed. Each of its
// keys then gets its likeliest copy, because a key too many does less harm than a lost one.
func (s *salvage) bestCopies(copies []record) (best []*record, isDisputed bool) {
	all := make([]*record, len(copies))
	for i := range copies {
		all[i] = &copies[i]
	}
	slices.SortStableFunc(all, func(a, b *record) int {
		blanks := 0
		if a.key == b.key {
			blanks = cmp.Compare(a.blanks, b.blanks)
		}
		return cmp.Or(trueFirst(s.hasChecksum(a), s.hasChecksum(b)), trueFirst(!a.isTorn, !b.isTorn), blanks,
			cmp.Compare(votes(copies, b), votes(copies, a)), trueFirst(!a.isLoose, !b.isLoose))
	})
	best = []*record{all[0]}
	for _, rec := range all[1:] {
		switch {
		case rec.isTorn, slices.ContainsFunc(best, rec.equals):
		case s.hasChecksum(rec), rec.isDeletion && s.written.deleted[rec.key] > 0:
			best = append(best, rec)
		case !s.hasChecksum(best[0]):
			isDisputed = true
			if !slices.ContainsFunc(best, func(other *record) bool { return other.key == rec.key }) {
				best = append(best, rec)
			}
		}
	}
	return best, isDisputed
}

// trackAfter returns the track of a key after its next record. old is nil for the first one.
func (s *salvage) trackAfter(old *track, rec *record, stored *mvccdb.Record) *track {
	old = cmp.Or(old, new(track))
	k := &track{start: rec, tree: s.newestTreeWith(rec), size: len(stored.Value), isCertain: true}
	k.version = version{hash: rec.hash, revisions: only(rec.rev.Main), revision: rec.rev.Main, created: stored.CreateRevision, count: stored.Version, lease: stored.Lease}
	lacking := s.treeThatLacks(rec)
	// A compaction removes the older records of a key first. So this one is from the cluster before a restore.
	if lacking != nil && old.start != nil && lacking.hasInTree(old.start) {
		return old
	}
	if rec.isDeletion {
		return k
	}
	k.record = rec
	// The lack of a record is only a suspicion in two cases, so the record is kept and its key is listed. A single leaf
	// that contradicts the tree of a member may be from another cluster. And if no readable entry changes the key later, a
	// stale page explains the lack as well as a missing entry does.
	isLacking := lacking != nil || s.emptied.contain(only(rec.rev.Main))
	isLackingOnlyInLeaf := lacking == nil && k.tree != nil && !k.tree.isSummed()
	k.isRemoved = isLacking && !isLackingOnlyInLeaf && !s.isLasting[rec.hash]
	k.hasRival = isLacking && !k.isRemoved
	k.mayBeTorn = (rec.isLong || rec.isTorn) && !s.hasChecksum(rec)
	switch {
	case !k.mayBeTorn:
	case rec.isTorn:
		k.isTorn = true
		k.record = old.record
		k.hash = old.hash
	case rec.isPadded && !rec.isFollowed:
		k.hasRival = true
	}
	// If etcd starts with a tree that hides a key, a request succeeds that had failed. Its record does not continue the
	// versions of the key, and no request deletes the key in between.
	continues := stored.CreateRevision == old.created && (stored.Version > old.count || rec.hash == old.hash)
	mayBeMisapplied := !slices.Contains(s.sound, rec.file) && s.written.hasPut(rec) && !continues
	replacesKey := old.exists() && !old.isRemoved
	if mayBeMisapplied && replacesKey && !s.written.mayDelete(stored.Key, old.lease, 1) {
		if index := s.written.onlyPutOf(old.start); index > 0 && s.history.missing(index, s.written.puts[rec.hash].First) == 0 {
			k = old // all entries in between are known
			s.misapplied[rec.hash] = true
		}
		k.hasRival = true
	}
	return k
}
