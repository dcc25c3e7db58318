package mvccdb

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
)

// Errors of HashKV for a revision that the file does not contain.
var (
	ErrCompacted      = errors.New("required revision has been compacted")
	ErrFutureRevision = errors.New("required revision is a future revision")
)

// HashKV is etcd's hash of the history of all keys, like that of "endpoint
// hashkv" and "etcdutl hashkv". Two hashes can be compared only if their
// revisions and their compact revisions are equal.
type HashKV struct {
	Hash            uint32
	Revision        int64
	CompactRevision int64 // NeverCompacted if the keys were never compacted
}

// HashKV returns the hash of all changes up to revision rev, or up to the last
// one if rev is 0. It returns an error if the file is damaged.
func (db *DB) HashKV(ctx context.Context, rev int64, opts Options) (HashKV, error) {
	state, err := db.State(ctx)
	if err != nil {
		return HashKV{}, err
	}
	if len(state.Damage) > 0 {
		return HashKV{}, state.Damage[0]
	}
	compact := state.CompactRevision()
	if rev > 0 && rev < compact {
		return HashKV{}, fmt.Errorf("hash revision %d: %w", rev, ErrCompacted)
	}
	opts.Buckets = []string{KeyBucket}
	h := newHistory(compact, rev)
	if err := Scan(ctx, db, opts, h.digest, h.addDigest); err != nil {
		return HashKV{}, err
	}
	if rev > 0 && rev > h.current() {
		return HashKV{}, fmt.Errorf("hash revision %d of %d: %w", rev, h.current(), ErrFutureRevision)
	}
	return h.hashKV(), nil
}

// history processes all revisions in order. It finds the last revision of each
// key, and computes the hash.
//
// The hash contains every revision after the compact revision. Of the older
// ones, it contains only those that a compaction keeps: the last revision of
// each key, unless it is a deletion. These are known only at the end. Therefore
// the CRCs of old revisions are stored separately and joined at the end.
type history struct {
	compact, rev int64 // rev is the last revision to hash, 0 for all
	distinct     bool  // see CheckOptions; all revisions then count as recent

	keys *Keys // value: 0 if the key does not exist, else the link of its last version, or compacted and the place in old
	live int
	// liveEmpty means that the empty key is live. A restore with a bumped
	// revision adds it, and no client can see it.
	liveEmpty bool
	old       oldRevisions // up to compact
	recent    segment      // hash of all revisions after compact

	revisions, tombstones int
	first, last           Revision
	gap                   *Damage // the first gap between revisions

	digests  sync.Pool
	versions bool    // check the versions of each key, see trackVersions
	broken   *Damage // the first revision that does not follow the previous one of its key
}

// compacted marks, in the values of history.keys, a key whose last version is in
// history.old.
const compacted = 1 << 31

func newHistory(compact, rev int64) *history {
	h := &history{compact: compact, rev: rev, keys: NewKeys()}
	h.digests.New = func() any { return new(digest) }
	return h
}

// digest is the contribution of one batch to the history.
type digest struct {
	revisions   []revisionDigest
	recent      segment
	first, last place
	count       int
	tombstones  int
	gap         *Damage
}

// place is the position of a revision in the file.
type place struct {
	rev    Revision
	page   uint64
	offset int64
}

type revisionDigest struct {
	id        KeyID
	tombstone bool
	noName    bool
	old       bool
	never     bool
	crc       uint32
	size      uint32
	version   versionLink
}

// digest returns the digest of a batch. Several goroutines may call it at the
// same time.
func (h *history) digest(b *Batch) (*digest, error) {
	d := h.newDigest()
	undecoded := b.undecoded
	for i := range b.Records {
		r := &b.Records[i]
		for len(undecoded) > 0 && undecoded[0].rev.before(r.Rev) {
			d.follow(undecoded[0], false, h.compact)
			undecoded = undecoded[1:]
		}
		d.follow(r.place(), r.Tombstone, h.compact)
		if h.rev != 0 && r.Rev.Main > h.rev {
			continue
		}
		rd := h.classify(r.Rev, r.Tombstone)
		rd.noName = len(r.Key) == 0
		switch {
		case rd.old:
			rd.crc = crc32.Update(crc32.Update(0, crcTable(), r.RawKey), crcTable(), r.RawValue)
			rd.size = uint32(len(r.RawKey) + len(r.RawValue))
		case !rd.never:
			d.recent.add(r.RawKey)
			d.recent.add(r.RawValue)
		}
		if !h.distinct {
			rd.id, rd.version = h.keys.ID(r.Key), versionOf(r)
		}
		d.revisions = append(d.revisions, rd)
	}
	for _, at := range undecoded {
		d.follow(at, false, h.compact)
	}
	return d, nil
}

// newDigest returns an empty digest.
func (h *history) newDigest() *digest {
	d := h.digests.Get().(*digest)
	*d = digest{revisions: d.revisions[:0]}
	return d
}

// classify begins the digest of a revision with its part in the hash.
func (h *history) classify(rev Revision, tombstone bool) revisionDigest {
	return revisionDigest{tombstone: tombstone, old: rev.Main <= h.compact && !h.distinct, never: rev.Main == h.compact && tombstone}
}

// follow counts a record, and records a gap between it and the previous one.
func (d *digest) follow(at place, tombstone bool, compact int64) {
	if d.count == 0 {
		d.first = at
	} else if d.gap == nil {
		d.gap = at.gapAfter(d.last.rev, compact)
	}
	d.last = at
	d.count++
	if tombstone {
		d.tombstones++
	}
}

// gapAfter returns a warning if revisions are missing between last and p. etcd
// numbers changes without gaps, and only a compaction removes revisions.
func (p place) gapAfter(last Revision, compact int64) *Damage {
	next := p.rev == Revision{Main: last.Main, Sub: last.Sub + 1} || p.rev == Revision{Main: last.Main + 1}
	if last.Main <= compact {
		next = p.rev.Main <= compact || p.rev == Revision{Main: compact + 1}
	}
	if next {
		return nil
	}
	return &Damage{
		Page: p.page, Offset: p.offset, Bucket: KeyBucket, Warning: true,
		What: fmt.Sprintf("revision %d/%d follows %d/%d: revisions between them are missing", p.rev.Main, p.rev.Sub, last.Main, last.Sub),
	}
}

// addDigest adds the digest of the next batch. The digest must not be used afterwards.
func (h *history) addDigest(d *digest) error {
	defer h.digests.Put(d)
	h.count(d)
	h.recent.join(d.recent)
	for i := range d.revisions {
		h.keys.Prefetch(d.revisions[i].id)
	}
	for i := range d.revisions {
		if err := h.add(&d.revisions[i]); err != nil {
			return err
		}
	}
	return nil
}

func (h *history) count(d *digest) {
	if d.count == 0 {
		return
	}
	before := h.last
	if h.revisions == 0 {
		// An empty database is at revision 1, and the first change has revision
		// 2.
		before = Revision{Main: max(1, h.compact)}
	}
	if h.gap == nil {
		h.gap = d.first.gapAfter(before, h.compact)
	}
	if h.gap == nil {
		h.gap = d.gap
	}
	if h.revisions == 0 {
		h.first = d.first.rev
	}
	h.last = d.last.rev
	h.revisions += d.count
	h.tombstones += d.tombstones
}

func (h *history) add(r *revisionDigest) error {
	if !r.tombstone {
		h.live++
	}
	if r.noName {
		h.liveEmpty = !r.tombstone
	}
	if h.distinct {
		return nil
	}
	value := r.version.after
	if r.tombstone {
		value = 0
	}
	if r.old && !r.never {
		place, err := h.old.add(r)
		if err != nil {
			return err
		}
		if !r.tombstone {
			value = compacted | place
		}
	}
	before, _ := h.keys.Set(r.id, value)
	if before != 0 {
		h.live--
	}
	link := before
	if before&compacted != 0 {
		link = h.old.supersede(before &^ compacted)
	}
	if h.versions && h.broken == nil {
		h.broken = h.checkVersion(r, link)
	}
	return nil
}

// liveKeys returns the number of keys that clients can see.
func (h *history) liveKeys() int {
	if h.liveEmpty {
		return h.live - 1
	}
	return h.live
}

// current returns the current revision of the database.
func (h *history) current() int64 { return max(1, h.last.Main, h.compact) }

// hashKV returns the hash. It is called after the last digest was added.
func (h *history) hashKV() HashKV {
	sum := joiner{}
	sum.add([]byte(KeyBucket))
	// If no key is live, etcd hashes all revisions, as if there were no compaction.
	for old := range h.old.segments(h.live == 0) {
		sum.join(old)
	}
	sum.segment.join(h.recent)
	rev := h.rev
	if rev == 0 {
		rev = h.current()
	}
	return HashKV{Hash: sum.crc, Revision: rev, CompactRevision: h.compact}
}
