package rescue_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const (
	pageSize     = 4096
	sectorSize   = 512
	firstSegment = "0000000000000000-0000000000000000.wal"
)

var order = binary.LittleEndian

// tree describes a commit of a database. It does not use the code that is tested.
type tree struct {
	txid     uint64
	index    uint64          // consistent index
	pages    map[int]int     // the first page of the node that contains a page
	keysAt   int             // offset of the number of the root page of the key bucket
	leaves   []int           // of the key bucket
	branches []int           // of the key bucket, the root first
	records  map[int64][]int // the pages that contain the records of a revision
}

// treeOf reads the last or the previous commit.
func treeOf(db []byte, previous bool) *tree {
	meta := db
	if order.Uint64(db[pageSize+64:]) > order.Uint64(db[64:]) != previous {
		meta = db[pageSize:]
	}
	t := &tree{txid: order.Uint64(meta[64:]), pages: map[int]int{}, records: map[int64][]int{}}
	t.walk(db, int(order.Uint64(meta[32:]))*pageSize, "", false)
	return t
}

func (t *tree) walk(db []byte, at int, bucket string, inline bool) {
	u32 := func(at int) int { return int(order.Uint32(db[at:])) }
	for i := 0; i <= u32(at+12) && !inline; i++ {
		t.pages[at/pageSize+i] = at / pageSize
	}
	if db[at+8] == 2 && bucket == "key" && !inline {
		t.leaves = append(t.leaves, at/pageSize)
	}
	if db[at+8] == 1 && bucket == "key" {
		t.branches = append(t.branches, at/pageSize)
	}
	for i := range int(order.Uint16(db[at+10:])) {
		e := at + 16 + 16*i
		if db[at+8] == 1 {
			t.walk(db, int(order.Uint64(db[e+8:]))*pageSize, bucket, false)
			continue
		}
		key := e + u32(e+4)
		value := key + u32(e+8)
		switch name := string(db[key:value]); {
		case bucket == "" && order.Uint64(db[value:]) == 0:
			t.walk(db, value+16, name, true)
		case bucket == "":
			if name == "key" {
				t.keysAt = value
			}
			t.walk(db, int(order.Uint64(db[value:]))*pageSize, name, false)
		case bucket == "meta" && name == "consistent_index":
			t.index = binary.BigEndian.Uint64(db[value:])
		case bucket == "key":
			revision := int64(binary.BigEndian.Uint64(db[key:]))
			t.records[revision] = append(t.records[revision], at/pageSize)
			for page := key / pageSize; page <= (value+u32(e+12))/pageSize; page++ {
				t.records[revision] = append(t.records[revision], page)
			}
		}
	}
}

// walRecord is a record of a WAL with its place.
type walRecord struct {
	*walpb.Record
	segment, at, end int
	index            uint64 // of an entry, else 0
}

// damaged file is a copy of a member's files that gets damaged.
type damagedDir struct {
	*twin
	random         *rand.Rand
	moment, member int
	db             []byte // nil if it is missing
	tree           *tree  // before the damage
	segments       [][]byte
	records        []walRecord
	isPurged       bool
}

// newDamagedDir copies the files of a moment. Real segments have 64 MB, so it may cut the WAL into smaller ones.
func newDamagedDir(t *testing.T, w *twin, random *rand.Rand, at, member int, d disk) *damagedDir {
	k := &damagedDir{twin: w, random: random, moment: at, member: member, db: bytes.Clone(d.db), tree: treeOf(d.db, false)}
	var all []*walpb.Record
	for rest := d.wal; order.Uint64(rest) != 0; {
		size, rec := int(order.Uint32(rest)), new(walpb.Record)
		check(t, proto.Unmarshal(rest[8:8+size], rec))
		all, rest = append(all, rec), rest[8+(size+7)/8*8:]
	}
	sum, state := uint32(0), all[1]
	add := func(rec *walpb.Record) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), rec.Data)
		rec = &walpb.Record{Type: rec.Type, Crc: new(sum), Data: rec.Data}
		last := len(k.segments) - 1
		r := walRecord{Record: rec, segment: last, at: len(k.segments[last])}
		k.segments[last] = appendFrame(t, k.segments[last], rec)
		if e := new(raftpb.Entry); rec.GetType() == wal.EntryType && proto.Unmarshal(rec.Data, e) == nil {
			r.index = e.GetIndex()
		}
		r.end = len(k.segments[last])
		k.records = append(k.records, r)
	}
	k.segments = [][]byte{nil}
	size := []int{20_000, 1 << 30}[random.IntN(2)]
	for i, rec := range all {
		add(rec)
		if rec.GetType() == wal.StateType {
			state = rec
		}
		if len(k.segments[len(k.segments)-1]) > size && i < len(all)-1 {
			k.segments = append(k.segments, nil)
			add(all[0])
			add(all[1])
			add(state)
		}
	}
	k.segments[len(k.segments)-1] = append(k.segments[len(k.segments)-1], make([]byte, 2*pageSize)...)
	return k
}

// appendFrame appends a record to a segment of a WAL.
func appendFrame(t *testing.T, segment []byte, rec *walpb.Record) []byte {
	b := must(proto.Marshal(rec))(t)
	frame, padding := uint64(len(b)), (8-len(b)%8)%8
	if padding > 0 {
		frame |= uint64(0x80|padding) << 56
	}
	return append(append(order.AppendUint64(segment, frame), b...), make([]byte, padding)...)
}

// write writes a data directory.
func (k *damagedDir) write(t *testing.T, dir string) string {
	for _, name := range []string{"snap", "wal"} {
		check(t, os.MkdirAll(filepath.Join(dir, "member", name), 0o700))
	}
	if k.db != nil {
		check(t, os.WriteFile(filepath.Join(dir, "member", "snap", "db"), k.db, 0o600))
	}
	for i, segment := range k.segments {
		if segment != nil {
			check(t, os.WriteFile(filepath.Join(dir, "member", "wal", fmt.Sprintf("%016x-%016x.wal", i, 0)), segment, 0o600))
		}
	}
	return dir
}

// purge removes the first segments, like etcd, but keeps an entry and some before it. It reports whether there were any.
func (k *damagedDir) purge(keep uint64) bool {
	i := slices.IndexFunc(k.records, func(r walRecord) bool { return r.index+15 >= keep })
	if i < 0 || k.records[i].segment == 0 {
		return false
	}
	first := 1 + k.random.IntN(k.records[i].segment)
	clear(k.segments[:first])
	k.records, k.isPurged = slices.DeleteFunc(k.records, func(r walRecord) bool { return r.segment < first }), true
	return true
}

func (k *damagedDir) page(db []byte, id int) []byte {
	if (id+1)*pageSize > len(db) {
		return make([]byte, pageSize)
	}
	return db[id*pageSize:][:pageSize]
}

// some returns one or more of the pages.
func (k *damagedDir) some(pages []int) []int {
	slices.Sort(pages)
	k.random.Shuffle(len(pages), func(i, j int) { pages[i], pages[j] = pages[j], pages[i] })
	if len(pages) > 0 && k.random.IntN(3) == 0 {
		return pages[:1+k.random.IntN(len(pages))]
	}
	return pages[:min(1, len(pages))]
}

func (k *damagedDir) original() []byte { return k.moments[k.moment].disks[k.member].db }

// lastCommit replaces pages that the last commit has written.
func (k *damagedDir) lastCommit(content func(id int) []byte) (changed bool) {
	previous := treeOf(k.original(), true)
	for _, id := range k.some(slices.DeleteFunc(slices.Collect(maps.Keys(k.tree.pages)), func(id int) bool { return previous.pages[id] > 0 })) {
		with := content(id)
		changed = changed || !bytes.Equal(k.page(k.db, id), with)
		copy(k.page(k.db, id), with)
	}
	return changed
}

func (k *damagedDir) missingPages() bool {
	return k.lastCommit(func(int) []byte { return make([]byte, pageSize) })
}

func (k *damagedDir) stalePages() bool {
	for at := k.moment; at >= 0; at-- {
		if before := k.moments[at].disks[k.member].db; treeOf(before, false).txid < k.tree.txid {
			return k.lastCommit(func(id int) []byte { return k.page(before, id) })
		}
	}
	return false
}

func (k *damagedDir) foreignPages() bool {
	return k.lastCommit(func(id int) []byte {
		switch k.random.IntN(3) {
		case 0:
			return k.page(k.other.disks[0].db, id)
		case 1:
			return k.page(k.original(), 2+k.random.IntN(len(k.tree.pages)))
		}
		noise := make([]byte, pageSize)
		for i := range noise {
			noise[i] = byte(k.random.Uint32())
		}
		return noise
	})
}

// interruptCommit goes back to the previous commit, and keeps some pages of the last one, but not its meta page.
// This is no damage.
func (k *damagedDir) interruptCommit() bool {
	before := k.moments[k.moment-1].disks[k.member].db
	if treeOf(before, false).txid+1 != k.tree.txid {
		return false
	}
	if k.random.IntN(2) == 0 {
		k.stalePages()
	}
	copy(k.db, before[:2*pageSize])
	return true
}

func (k *damagedDir) loseMetaPages() bool {
	clear(k.db[:min(len(k.db), 2*pageSize)])
	return true
}

func (k *damagedDir) loseDatabase() bool {
	switch k.random.IntN(3) {
	case 0:
		k.db = nil
	case 1:
		clear(k.db)
	default:
		k.db = k.db[:min(len(k.db), k.random.IntN(slices.Max(slices.Collect(maps.Keys(k.tree.pages)))*pageSize))]
	}
	return true
}

// losePages clears a leaf that the previous commit has too, and up to three other pages.
func (k *damagedDir) losePages() bool {
	previous := treeOf(k.original(), true)
	shared := slices.DeleteFunc(slices.Clone(k.tree.leaves), func(id int) bool { return previous.pages[id] == 0 })
	if len(shared) == 0 {
		return false
	}
	clear(k.page(k.db, shared[k.random.IntN(len(shared))]))
	all := slices.Sorted(maps.Keys(k.tree.pages))
	for range k.random.IntN(4) {
		clear(k.page(k.db, all[k.random.IntN(len(all))]))
	}
	return true
}

// loseOverflowPage clears a page in the middle of a large node.
func (k *damagedDir) loseOverflowPage() bool {
	for _, id := range k.some(slices.DeleteFunc(slices.Collect(maps.Keys(k.tree.pages)), func(id int) bool { return k.tree.pages[id] == id })) {
		clear(k.page(k.db, id))
		return true
	}
	return false
}

// dropElement lowers the number of elements of a leaf, like a repair by hand.
func (k *damagedDir) dropElement() bool {
	for _, id := range k.some(slices.Clone(k.tree.leaves)) {
		if page := k.page(k.db, id); order.Uint16(page[10:]) > 1 {
			order.PutUint16(page[10:], order.Uint16(page[10:])-1)
			return true
		}
	}
	return false
}

func (k *damagedDir) lastIndex() (last uint64) {
	for _, r := range k.records {
		last = max(last, r.index)
	}
	return last
}

// damageRecord damages one of the selected entries, or a sector that contains only such entries.
func (k *damagedDir) damageRecord(isSelected func(index uint64) bool) bool {
	all := slices.DeleteFunc(slices.Clone(k.records), func(r walRecord) bool { return r.index == 0 || !isSelected(r.index) || k.segments[r.segment] == nil })
	if len(all) == 0 {
		return false
	}
	r := all[k.random.IntN(len(all))]
	if k.random.IntN(4) == 0 {
		r = all[len(all)-1]
	}
	segment, sector := k.segments[r.segment], (r.at+k.random.IntN(r.end-r.at))/sectorSize*sectorSize
	last := all[len(all)-1]
	switch n := k.random.IntN(5); {
	case n == 0:
		clear(segment[r.at:][:8])
	case n == 1 && sector+sectorSize <= len(segment) && (r.segment < last.segment || sector+3*sectorSize < last.at) && (sector > 0 || k.members == 1):
		clear(segment[sector:][:sectorSize])
	default: // a bit of the data
		segment[r.at+8+int(order.Uint32(segment[r.at:]))%(r.end-r.at)-1-k.random.IntN(len(r.Data))] ^= 1 << k.random.IntN(8)
	}
	return true
}

func (k *damagedDir) damageAppliedRecord() bool {
	return k.damageRecord(func(index uint64) bool { return index <= k.tree.index })
}

func (k *damagedDir) damageUnappliedRecord() bool {
	return k.damageRecord(func(index uint64) bool { return index > k.tree.index })
}

// flipAnyBit changes a bit of any record, preferably in its header.
func (k *damagedDir) flipAnyBit() bool {
	r := k.records[len(k.records)-1-k.random.IntN(1+k.random.IntN(len(k.records)))]
	if segment := k.segments[r.segment]; segment != nil {
		segment[r.at+k.random.IntN(min(24, r.end-r.at))] ^= 1 << k.random.IntN(8)
	}
	return true
}

func (k *damagedDir) loseLog() bool {
	clear(k.segments)
	return true
}

// loseSegment removes any segment except the last one, whose loss leaves no trace in so small a WAL.
func (k *damagedDir) loseSegment() bool {
	if len(k.segments) > 1 {
		k.segments[k.random.IntN(len(k.segments)-1)] = nil
	}
	return len(k.segments) > 1
}
