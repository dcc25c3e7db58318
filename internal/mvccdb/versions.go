package mvccdb

import "fmt"

// trackVersions makes h check the versions of each key. etcd numbers them
// without gaps, and every version contains the revision that created the key.
// If a bit of the name of the key or of one of these numbers has changed, a
// version does not follow the previous one.
func (h *history) trackVersions() { h.versions = true }

// versionLink contains the links of a revision to the previous and the next
// version of its key.
type versionLink struct {
	at     place
	before uint32 // link that the previous version must have stored
	after  uint32 // link for the next version
	first  bool   // this revision created the key
	bumped bool   // this is the record that a restore with a bumped revision adds
}

func versionOf(r *Record) versionLink {
	return versionLink{
		at: r.place(), first: r.Version == 1 && r.CreateRevision == r.ModRevision, bumped: len(r.Key) == 0,
		before: link(r.CreateRevision, r.Version), after: link(r.CreateRevision, r.Version+1),
	}
}

// link returns a hash of a version of a key: a number of 31 bits, but never 0.
func link(created, version int64) uint32 {
	const spread, more = 0x9e3779b97f4a7c15, 0xc2b2ae3d27d4eb4f
	return max(uint32((uint64(created)*spread^uint64(version)*more)>>33), 1)
}

// checkVersion checks the next revision of a key. link is that of the previous one, or 0
// if the key does not exist. Compacted revisions are not checked, because some of them are
// missing.
func (h *history) checkVersion(r *revisionDigest, link uint32) *Damage {
	s, alive := r.version, link != 0
	what := ""
	switch {
	case s.bumped, s.at.rev.Main <= h.compact:
	case r.tombstone && !alive:
		what = "deletes a key that does not exist"
	case r.tombstone:
	case alive && s.before != link:
		what = "does not follow the previous version of its key"
	case !alive && !s.first:
		what = "is a later version of a key that does not exist"
	}
	if what == "" {
		return nil
	}
	return &Damage{
		Page: s.at.page, Offset: s.at.offset, Bucket: KeyBucket,
		What: fmt.Sprintf("revision %d/%d %s", s.at.rev.Main, s.at.rev.Sub, what),
	}
}
