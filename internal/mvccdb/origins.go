package mvccdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Limits of the search for the oldest keys.
const (
	OldestKeys     = 64             // maximum length of Origins.Oldest
	originRecords  = 4096           // number of records at which shrink begins; half of them remain, or those of OldestKeys keys
	originPages    = 256            // maximum number of records with the same create revision
	anyDeletions   = 1 << 15        // number of deleted keys after which only those of stored records are remembered
	searchedForUID = 4096           // number of bytes at the beginning of a value that are searched for a UUID
	inUse          = math.MaxUint64 // page number of records that are certainly in use
)

// Origin identifies a key by the revision that created it.
type Origin struct {
	Key            []byte
	CreateRevision int64
	ModRevision    int64 // from the newest stored record
	Version        int64
	UID            []byte // the first random UUID in the value, nil if there is none
	Shared         bool   // one transaction created several keys, and this is one of them
	Leased         bool   // it exists, and has a lease
}

// Origins contains the oldest keys of a database, one for each create revision.
// Changes and compactions do not change the create revision of a key.
type Origins struct {
	Oldest []Origin
	// Below is the revision up to which Oldest is complete: it contains every
	// stored key that was created before this revision. 0 means that keys may
	// be missing anywhere.
	Below int64
	// Transient are the create revisions in Oldest whose keys all have a lease, or are deleted but not yet compacted.
	Transient []int64
	// Lasting counts all keys, not only the oldest ones.
	Lasting KeyCount
	// LastingSince are the create revisions of the oldest keys that Lasting has counted, at most OldestKeys, in order.
	LastingSince []int64
	// Sketch describes which keys Lasting has counted.
	Sketch Sketch
	// Zeroed is nil if the pages in use are unknown.
	Zeroed *ZeroedValues
}

// originTable finds the oldest keys among records in any order, with limited
// memory. Only at the end is it known which pages are in use.
type originTable struct {
	mu      sync.Mutex
	cut     atomic.Int64 // ignore keys created at this revision or later; 0 ignores none
	records []originRecord
	kept    int              // number of records after the last shrink
	deleted map[uint64]int64 // the revision of the last deletion, by hash of the key; each stored record has an entry
	sample  keySample
	zeroed  zeroedTable
}

type originRecord struct {
	Origin
	page   uint64
	leased bool
}

func hashOfKey(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	return h.Sum64()
}

// noteDeletion remembers when a key was deleted. With revision 0, it only reserves room for that.
func (t *originTable) noteDeletion(key []byte, revision int64) {
	if t.deleted == nil {
		t.deleted = make(map[uint64]int64)
	}
	hash := hashOfKey(key)
	if last, known := t.deleted[hash]; known || revision == 0 || len(t.deleted) < anyDeletions {
		t.deleted[hash] = max(last, revision)
	}
}

// isTransient reports whether a key has a lease, or is deleted at a revision.
func (t *originTable) isTransient(r originRecord, revision int64) bool {
	return r.leased || t.isDeleted(r, revision)
}

// isDeleted reports whether a key is deleted at a revision. A free page of a stream can have a later deletion.
func (t *originTable) isDeleted(r originRecord, revision int64) bool {
	deleted := t.deleted[hashOfKey(r.Key)]
	return r.ModRevision < deleted && deleted <= revision
}

func (t *originTable) wants(rec *Record) bool {
	cut := t.cut.Load()
	return len(rec.Key) > 0 && (rec.Tombstone || cut == 0 || rec.CreateRevision < cut)
}

// add adds a record. Several goroutines may call it at the same time.
func (t *originTable) add(rec *Record, page uint64) {
	t.sample.add(rec, page)
	t.zeroed.add(rec, page)
	if !t.wants(rec) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if rec.Tombstone {
		t.noteDeletion(rec.Key, rec.Rev.Main)
		return
	}
	o := Origin{CreateRevision: rec.CreateRevision, ModRevision: rec.ModRevision, Version: rec.Version}
	for i := len(t.records) - 1; i >= 0 && t.records[i].page == page && page != inUse; i-- {
		if before := &t.records[i]; before.CreateRevision == o.CreateRevision && bytes.Equal(before.Key, rec.Key) {
			if before.Version < o.Version { // store only the newest version in each page
				o.Key, o.UID = before.Key, randomUUID(rec.Value)
				before.Origin, before.leased = o, rec.Lease != 0
			}
			return
		}
	}
	o.Key, o.UID = bytes.Clone(rec.Key), randomUUID(rec.Value)
	t.records = append(t.records, originRecord{o, page, rec.Lease != 0})
	t.noteDeletion(rec.Key, 0)
	if len(t.records) >= max(originRecords, 2*t.kept) {
		t.shrink()
	}
}

func (t *originTable) sort() {
	slices.SortStableFunc(t.records, func(a, b originRecord) int {
		if a.CreateRevision != b.CreateRevision {
			return cmp.Compare(a.CreateRevision, b.CreateRevision)
		}
		return cmp.Or(bytes.Compare(a.Key, b.Key), cmp.Compare(b.ModRevision, a.ModRevision), cmp.Compare(b.Version, a.Version), cmp.Compare(a.page, b.page))
	})
}

// shrink removes all records except those of the oldest keys, and old records
// of keys with many of them.
func (t *originTable) shrink() {
	t.sort()
	kept := t.records[:0]
	keys, same, last := 0, 0, int64(0)
	for _, r := range t.records {
		if r.CreateRevision != last {
			if len(kept) >= originRecords/2 && keys >= OldestKeys {
				t.cut.Store(r.CreateRevision)
				break
			}
			keys, same, last = keys+1, 0, r.CreateRevision
		}
		same++
		if same <= originPages {
			kept = append(kept, r)
		}
	}
	clear(t.records[len(kept):])
	t.records, t.kept = kept, len(kept)
	maps.DeleteFunc(t.deleted, func(_ uint64, revision int64) bool { return revision == 0 })
	for _, r := range kept {
		t.noteDeletion(r.Key, 0)
	}
}

// oldest returns the oldest keys in the pages for which used returns true. If
// used is nil, the pages in use are unknown, and Below of the result is 0.
func (t *originTable) oldest(revision int64, used func(page uint64) bool) Origins {
	t.sort()
	found := Origins{Below: revision + 1}
	found.Lasting, found.LastingSince = t.sample.count(used)
	if used != nil {
		found.Sketch, found.Zeroed = t.sample.sketch(), t.zeroed.inUse(used)
	}
	if cut := t.cut.Load(); cut > 0 {
		found.Below = min(found.Below, cut)
	}
	pages := map[int64]int{}
	for _, r := range t.records {
		pages[r.CreateRevision]++
		last := len(found.Oldest) - 1
		known := last >= 0 && found.Oldest[last].CreateRevision == r.CreateRevision
		if used != nil && r.page != inUse && !used(r.page) {
			if !known && pages[r.CreateRevision] >= originPages { // shrink may have removed the record that is in use
				found.Below = min(found.Below, r.CreateRevision)
			}
			continue
		}
		switch {
		case known:
			if !bytes.Equal(found.Oldest[last].Key, r.Key) {
				found.Oldest[last].Shared = true
				found.Transient = slices.DeleteFunc(found.Transient, func(created int64) bool { return created == r.CreateRevision && !t.isTransient(r, revision) })
			}
		case len(found.Oldest) == OldestKeys:
			found.Below = min(found.Below, r.CreateRevision)
			return found.withCompleteness(used != nil)
		default:
			r.Leased = r.leased && !t.isDeleted(r, revision)
			found.Oldest = append(found.Oldest, r.Origin)
			if t.isTransient(r, revision) {
				found.Transient = append(found.Transient, r.CreateRevision)
			}
		}
	}
	return found.withCompleteness(used != nil)
}

// withCompleteness returns o, with Below set to 0 if o may be incomplete.
func (o Origins) withCompleteness(complete bool) Origins {
	if !complete {
		o.Below = 0
	}
	return o
}

// randomUUID returns the first random UUID (version 4) in a value, or nil.
// Every object of Kubernetes has one, which never changes.
func randomUUID(value []byte) []byte {
	const size = 36
	b := value[:min(len(value), searchedForUID)]
	for from := 0; ; {
		dash := bytes.IndexByte(b[from:], '-')
		if dash < 0 {
			return nil
		}
		at := from + dash - 8
		from += dash + 1
		if at >= 0 && at+size <= len(b) && isRandomUUID(b[at:at+size]) {
			return bytes.Clone(b[at : at+size])
		}
	}
}

func isRandomUUID(b []byte) bool {
	for i, c := range b {
		switch i {
		case 8, 13, 18, 23:
			if c != '-' {
				return false
			}
		case 14:
			if c != '4' {
				return false
			}
		default:
			if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
				return false
			}
		}
	}
	return true
}

// OriginScan finds the oldest keys while Check reads a file.
type OriginScan struct{ table originTable }

// Watch adds the records of a batch. It is a function for CheckOptions.Watch.
func (s *OriginScan) Watch(b *Batch) {
	for i := range b.Records {
		s.table.add(&b.Records[i], inUse)
	}
}

// Oldest returns the oldest keys. revision is the current revision of the file.
func (s *OriginScan) Oldest(revision int64) Origins {
	return s.table.oldest(revision, func(uint64) bool { return true })
}

// Sample calls each with the records of every leaf in the first bytes of a
// database, in their order. They include deletions and records that were
// replaced later, and point into b.
func Sample(b []byte, each func(leaf []Record)) {
	if len(b) < metaEnd {
		return
	}
	meta, wrong := parseMeta(b[:metaEnd], 0)
	if wrong != "" {
		return
	}
	size := int(meta.pageSize)
	for at := 2 * size; at+size <= len(b); at += size {
		h := parseHeader(b[at:])
		if h.id != uint64(at/size) || h.flags != flagLeaf || h.overflow > streamOverflow {
			continue
		}
		sampleLeaf(b[at:min(len(b), at+(int(h.overflow)+1)*size)], each)
	}
}

func sampleLeaf(leaf []byte, each func([]Record)) {
	var records []Record
	for key, value := range Salvage(leaf) {
		if string(key) == KeyBucket && len(value) > bucketHeaderSize && binary.NativeEndian.Uint64(value) == 0 {
			sampleLeaf(value[bucketHeaderSize:], each) // the entry of a small bucket contains its records
			continue
		}
		rec, err := DecodeRecord(Element{RawKey: key, RawValue: value})
		if err == nil && len(rec.Key) > 0 {
			records = append(records, rec)
		}
	}
	each(records)
}
