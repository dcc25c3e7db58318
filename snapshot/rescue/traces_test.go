package rescue_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"os"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type change struct {
	key      string
	revision int64
}

// traces is what the bytes of some sources show of the ledger. It is read without the code that is tested.
//
// A change of a key is readable in two cases:
//
//   - Its record, with the true value or as a deletion, is on a leaf page of a database or a backup. The page may be
//     free, or cut off from its tree.
//   - The entry of its request is in a WAL, and the checksum of the record before that entry proves the entry intact.
//     The entry may follow a hole. It may be a deletion of a range, or the revocation of the key's lease.
//
// If the last change of a key is not readable, no byte can show that the key is wrong. This includes a torn value of
// which neither another page nor a WAL has a copy.
type traces struct {
	onPage map[change]bool
	inWAL  map[uint64]bool // indexes of entries that can change keys
	last   int64           // the last revision with any trace

	intact    map[uint64]bool             // indexes of all entries
	isGuarded map[uint64]bool             // indexes of transactions, which may have failed
	granted   map[clientv3.LeaseID]uint64 // the index of each grant
	gaps      map[[2]int64]bool           // the revisions of true records that are neighbors in a leaf
	// beyondDoubt are the changes with a true value that has no torn copy at the same place of another leaf. An overflow
	// page has no header, so nothing shows which one of two such copies is torn.
	beyondDoubt map[change]bool
	// rivals are these torn copies. A copy with visible damage is none.
	rivals map[change][][]byte
}

func newTraces() traces {
	return traces{
		onPage: map[change]bool{}, inWAL: map[uint64]bool{}, intact: map[uint64]bool{}, isGuarded: map[uint64]bool{},
		granted: map[clientv3.LeaseID]uint64{}, gaps: map[[2]int64]bool{}, beyondDoubt: map[change]bool{},
		rivals: map[change][][]byte{},
	}
}

// showsLease reports whether the grant of a lease is readable, and each entry from there up to an index.
func (tr *traces) showsLease(id clientv3.LeaseID, until uint64) bool {
	index, isGranted := tr.granted[id]
	for isGranted && index <= until && tr.intact[index] {
		index++
	}
	return isGranted && index > until
}

func (tr *traces) add(other traces) {
	maps.Copy(tr.onPage, other.onPage)
	maps.Copy(tr.inWAL, other.inWAL)
	maps.Copy(tr.intact, other.intact)
	maps.Copy(tr.isGuarded, other.isGuarded)
	maps.Copy(tr.granted, other.granted)
	maps.Copy(tr.gaps, other.gaps)
	maps.Copy(tr.beyondDoubt, other.beyondDoubt)
	for c, values := range other.rivals {
		tr.rivals[c] = append(tr.rivals[c], values...)
	}
	tr.last = max(tr.last, other.last)
}

// tracesIn reads a data directory or a backup. end is the last revision before the accident.
func (f *film) tracesIn(path string, end int64) traces {
	tr, values := newTraces(), map[change][]byte{}
	for _, e := range f.ledger {
		values[change{string(e.Kv.Key), e.Kv.ModRevision}] = e.Kv.Value
	}
	files := imageOf(f.t, path)
	db, err := os.ReadFile(path)
	if err != nil {
		db = files[database].bytes()
	}
	tr.addPages(db, values)
	if size := len(db) - sha256.Size; err == nil && size > 0 && sha256.Sum256(db[:size]) == [sha256.Size]byte(db[size:]) {
		for key, kv := range contentOf(f.t, path).keys { // the checksum of a backup decides for the copies in its tree
			if c := (change{key, kv.ModRevision}); bytes.Equal(kv.Value, values[c]) {
				tr.beyondDoubt[c] = true
			}
		}
	}
	for name, b := range files {
		if !matches(f.t, "wal/*.wal", name) {
			continue
		}
		segment := b.bytes()
		eachEntry(f.t, segment, tr.addEntry)
		for _, e := range slices.Backward(f.ledger) {
			at := e.Kv.ModRevision - 1 // the record of the last value may be incomplete
			isNews, isUnique := at > tr.last && at < end, len(e.Kv.Value) > 50
			if isNews && isUnique && bytes.Contains(segment, e.Kv.Value) {
				tr.last = at
			}
		}
	}
	return tr
}

// addPages adds the records of a database, given the true values.
func (tr *traces) addPages(db []byte, values map[change][]byte) {
	type place struct {
		change
		offset int
	}
	isTrueAt, isTornAt := map[place]bool{}, map[place]bool{}
	var previous storedRecord // the last true one
	eachStored(db, func(r storedRecord) {
		want, isOfLedger := values[r.change]
		at := place{r.change, r.valueAt % pageSize}
		if !isOfLedger || !bytes.Equal(r.value, want) {
			if isOfLedger && r.looksLike(want) {
				isTornAt[at] = true
				tr.rivals[r.change] = append(tr.rivals[r.change], r.value)
			}
			return
		}
		isTrueAt[at] = true
		tr.onPage[r.change] = true
		tr.last = max(tr.last, r.revision)
		if r.headerAt == previous.headerAt+16 {
			tr.gaps[[2]int64{previous.revision, r.revision}] = true
		}
		previous = r
	})
	for at := range isTrueAt {
		if !isTornAt[at] {
			tr.beyondDoubt[at.change] = true
		}
	}
}

func (tr *traces) addEntry(e *raftpb.Entry) {
	tr.intact[e.GetIndex()] = true
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.GetData(), r) != nil {
		return
	}
	if slices.Contains([]bool{r.Put != nil, r.DeleteRange != nil, r.Txn != nil, r.LeaseRevoke != nil}, true) {
		tr.inWAL[e.GetIndex()] = true
	}
	if r.Txn != nil {
		tr.isGuarded[e.GetIndex()] = true
	}
	if r.LeaseGrant != nil {
		tr.granted[clientv3.LeaseID(r.LeaseGrant.GetID())] = e.GetIndex()
	}
}

// eachEntry visits the intact entries of a segment.
func eachEntry(t *testing.T, segment []byte, visit func(*raftpb.Entry)) {
	table, sum := crc32.MakeTable(crc32.Castagnoli), uint32(0)
	for at := 0; at+8 <= len(segment); at += 8 {
		size := int(order.Uint64(segment[at:]) & (1<<56 - 1))
		if size == 0 || size > len(segment)-at-8 {
			continue
		}
		rec := new(walpb.Record)
		if proto.Unmarshal(segment[at+8:][:size], rec) != nil {
			continue
		}
		isIntact := crc32.Update(sum, table, rec.Data) == rec.GetCrc()
		if e := new(raftpb.Entry); isIntact && rec.GetType() == wal.EntryType {
			check(t, proto.Unmarshal(rec.Data, e))
			visit(e)
		}
		sum = rec.GetCrc()
		at += (size + 7) / 8 * 8
	}
}

// storedRecord is a record in a leaf.
type storedRecord struct {
	change
	value             []byte
	headerAt, valueAt int  // offsets in the file
	overflows         bool // it continues on another page than that of its leaf
}

// looksLike reports whether a torn record has no sign of damage, given its true value.
func (r storedRecord) looksLike(want []byte) bool {
	sector := make([]byte, 512)
	isZeroed := bytes.Contains(r.value, sector) && !bytes.Contains(want, sector)
	return r.overflows && len(r.value) == len(want) && !isZeroed
}

// eachStored visits the records of every leaf that no other page has overwritten up to their end.
func eachStored(db []byte, visit func(storedRecord)) {
	begins := func(at int) bool { return order.Uint64(db[at:]) == uint64(at/pageSize) }
	for at := 2 * pageSize; at+pageSize <= len(db); at += pageSize {
		if !begins(at) || db[at+8] != 2 {
			continue
		}
		limit := at + pageSize
		for limit+pageSize <= len(db) && !begins(limit) {
			limit += pageSize
		}
		for i := range int(order.Uint16(db[at+10:])) {
			e := at + 16 + 16*i
			if e+16 > limit {
				break
			}
			key := e + int(order.Uint32(db[e+4:]))
			value := key + int(order.Uint32(db[e+8:]))
			end, kv := value+int(order.Uint32(db[e+12:])), new(mvccpb.KeyValue)
			if end <= limit && value-key >= 17 && proto.Unmarshal(db[value:end], kv) == nil {
				visit(storedRecord{change{string(kv.Key), int64(binary.BigEndian.Uint64(db[key:]))}, kv.Value, e, value, end > at+pageSize})
			}
		}
	}
}

// content is what a database has for clients.
type content struct {
	keys    map[string]*mvccpb.KeyValue
	leases  []clientv3.LeaseID // sorted
	hasAuth bool
}

// contentOf reads a snapshot with bbolt.
func contentOf(t *testing.T, snapshot string) content {
	db, c := must(bolt.Open(snapshot, 0o600, &bolt.Options{ReadOnly: true}))(t), content{keys: map[string]*mvccpb.KeyValue{}}
	defer db.Close()
	tx := must(db.Begin(false))(t)
	defer func() { check(t, tx.Rollback()) }()
	each := func(bucket string, visit func(key, value []byte)) {
		if b := tx.Bucket([]byte(bucket)); b != nil {
			check(t, b.ForEach(func(key, value []byte) error { visit(key, value); return nil }))
		}
	}
	each("key", func(revision, value []byte) {
		kv := new(mvccpb.KeyValue)
		check(t, proto.Unmarshal(value, kv))
		c.keys[string(kv.Key)] = kv
		if isDeletion, isBump := len(revision) > 17, len(kv.Key) == 0; isDeletion || isBump {
			delete(c.keys, string(kv.Key))
		}
	})
	each("lease", func(id, _ []byte) { c.leases = append(c.leases, clientv3.LeaseID(binary.BigEndian.Uint64(id))) })
	slices.Sort(c.leases)
	each("auth", func(key, value []byte) {
		if string(key) == "authEnabled" {
			c.hasAuth = bytes.Equal(value, []byte{1})
		}
	})
	return c
}
