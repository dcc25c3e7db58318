package rescue_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// The functions in this file turn the files of the stage into those that a second member, an old etcd or a crash at an
// exact moment would leave.

// walEdit changes the records of a WAL.
type walEdit func(*testing.T, []*walpb.Record) []*walpb.Record

// withEditedWAL changes the WAL of a directory of the stage, and gives it right checksums.
func withEditedWAL(t *testing.T, dir string, edits ...walEdit) string {
	editFile(t, dir+"/member/wal/*.wal", func(rest []byte) (segment []byte) {
		var all []*walpb.Record
		for order.Uint64(rest) != 0 {
			size, rec := int(order.Uint32(rest)), new(walpb.Record)
			check(t, proto.Unmarshal(rest[8:8+size], rec))
			all = append(all, rec)
			rest = rest[8+(size+7)/8*8:]
		}
		for _, edit := range edits {
			all = edit(t, all)
		}
		sum := uint32(0)
		for _, rec := range all {
			sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), rec.Data)
			rec.Crc = new(sum)
			segment = appendFrame(t, segment, rec)
		}
		return append(segment, make([]byte, 2*pageSize)...)
	})
	return dir
}

func walRecordWith(t *testing.T, kind int64, m proto.Message) *walpb.Record {
	return &walpb.Record{Type: &kind, Data: must(proto.Marshal(m))(t)}
}

// entryIn returns nil for a record of another type.
func entryIn(t *testing.T, rec *walpb.Record) *raftpb.Entry {
	if rec.GetType() != wal.EntryType {
		return nil
	}
	e := new(raftpb.Entry)
	check(t, proto.Unmarshal(rec.Data, e))
	return e
}

func lastEntryIn(t *testing.T, all []*walpb.Record) (at int, e *raftpb.Entry) {
	for at, rec := range slices.Backward(all) {
		if e := entryIn(t, rec); e != nil {
			return at, e
		}
	}
	t.Fatal("the WAL has no entry")
	return 0, nil
}

// endingAt leaves the WAL of a member that has stopped right after an entry.
func endingAt(index uint64) walEdit {
	return func(t *testing.T, all []*walpb.Record) []*walpb.Record {
		return all[:1+slices.IndexFunc(all, func(rec *walpb.Record) bool { return entryIn(t, rec).GetIndex() == index })]
	}
}

// committedUpTo replaces what the member knows to be committed.
func committedUpTo(index uint64) walEdit {
	return func(t *testing.T, all []*walpb.Record) []*walpb.Record {
		_, last := lastEntryIn(t, all)
		all = slices.DeleteFunc(all, func(rec *walpb.Record) bool { return rec.GetType() == wal.StateType })
		return append(all, walRecordWith(t, wal.StateType, &raftpb.HardState{Term: last.Term, Commit: &index}))
	}
}

// votingInNextTerm adds the record of a member that has seen a later election.
func votingInNextTerm(t *testing.T, all []*walpb.Record) []*walpb.Record {
	_, last := lastEntryIn(t, all)
	return append(all, walRecordWith(t, wal.StateType, &raftpb.HardState{Term: new(last.GetTerm() + 1), Vote: new(uint64(2))}))
}

// proposing adds a change of the members that is not committed.
func proposing(change raftpb.ConfChangeType, id uint64) walEdit {
	return func(t *testing.T, all []*walpb.Record) []*walpb.Record {
		_, last := lastEntryIn(t, all)
		member := fmt.Appendf(nil, `{"id":%d,"peerURLs":["http://192.0.2.%[1]d:2380"]}`, id)
		data := must(proto.Marshal(&raftpb.ConfChange{Type: &change, NodeId: &id, Context: member}))(t)
		return append(all, walRecordWith(t, wal.EntryType, &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: last.Term, Index: new(last.GetIndex() + 1), Data: data}))
	}
}

// receivingSnapshotAt explains a lost entry: the member has received a raft snapshot instead.
func receivingSnapshotAt(index uint64) walEdit {
	return func(t *testing.T, all []*walpb.Record) []*walpb.Record {
		at := slices.IndexFunc(all, func(rec *walpb.Record) bool { return entryIn(t, rec).GetIndex() > index })
		return slices.Insert(all, at, walRecordWith(t, wal.SnapshotType, &walpb.Snapshot{Index: &index, Term: entryIn(t, all[at]).Term}))
	}
}

// withOutdatedToken gives a request a token from before the last change of a role. Only a JWT gets outdated.
func withOutdatedToken(index uint64) walEdit {
	return func(t *testing.T, all []*walpb.Record) []*walpb.Record {
		at, e := lastEntryIn(t, endingAt(index)(t, all))
		request := new(pb.InternalRaftRequest)
		check(t, proto.Unmarshal(e.Data, request))
		request.Header.AuthRevision--
		e.Data = must(proto.Marshal(request))(t)
		all[at] = walRecordWith(t, wal.EntryType, e)
		return all
	}
}

func withoutMemberID(t *testing.T, all []*walpb.Record) []*walpb.Record {
	all[1] = walRecordWith(t, wal.MetadataType, &pb.Metadata{NodeID: new(uint64(0)), ClusterID: new(uint64(0))})
	return all
}

const garbledKey = "/damaged"

// withGarbledPut damages the last entry that puts garbledKey.
func withGarbledPut(t *testing.T, dir string) string {
	editFile(t, dir+"/member/wal/*.wal", func(segment []byte) []byte {
		segment[bytes.LastIndex(segment, []byte(garbledKey))+100]++
		return segment
	})
	return dir
}

// withUnfinishedPut ends the WAL within the last entry that puts a key.
func withUnfinishedPut(t *testing.T, dir, key string) string {
	editFile(t, dir+"/member/wal/*.wal", func(segment []byte) []byte {
		clear(segment[bytes.LastIndex(segment, []byte(key)):])
		return segment
	})
	return dir
}

// withElement returns tables with one other element.
func (db tables) withElement(bucket, key string, value []byte) tables {
	changed := db.with(bucket, db)
	changed[bucket][key] = value
	return changed
}

// withRecordAt returns tables with one other record. The key "" gives the record with which a restore bumps the revision.
func (db tables) withRecordAt(t *testing.T, main, sub int64, key, value string) tables {
	var record []byte
	if key != "" {
		record = must(proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: main, ModRevision: main, Version: 1}))(t)
	}
	return db.withElement("key", string(revisionBytes(main, sub)), record)
}

func revisionBytes(main, sub int64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, uint64(main)), '_'), uint64(sub))
}

// withEmpty returns tables in which some buckets have no elements.
func (db tables) withEmpty(buckets ...string) tables {
	rest := maps.Clone(db)
	for _, name := range buckets {
		rest[name] = map[string][]byte{}
	}
	return rest
}

// withGarbageIn returns tables with an element that etcd cannot decode. Their keys are intact, but they are no base.
func (db tables) withGarbageIn(bucket string) tables {
	return db.withElement(bucket, "garbage!", []byte{0xff})
}

// ofOtherMembers returns the tables of a cluster that has no member in common with the stage.
func (db tables) ofOtherMembers() tables { return db.withEmpty("members").ofThree() }

// inNextTerm returns tables whose last entry is that with which the next leader begins.
func (db tables) inNextTerm() tables {
	return db.withElement("meta", "term", binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(db["meta"]["term"])+1))
}

// ofEtcd34 returns the tables of a restored etcd 3.4, which never updates the term.
func (db tables) ofEtcd34() tables {
	old := db.withElement("cluster", "clusterVersion", []byte("3.4.0")).withElement("meta", "term", binary.BigEndian.AppendUint64(nil, 1))
	delete(old["meta"], "storageVersion")
	return old
}

func withRightSum(file []byte) []byte {
	sum := sha256.Sum256(file)
	return slices.Concat(file, sum[:])
}

func withWrongSum(file []byte) []byte {
	return slices.Concat(file, bytes.Repeat([]byte{1}, sha256.Size))
}

// withLostRoot returns a file in which the root page of the last commit is zeros.
func withLostRoot(file []byte) []byte {
	meta := file
	if order.Uint64(file[pageSize+64:]) > order.Uint64(file[64:]) {
		meta = file[pageSize:]
	}
	clear(file[order.Uint64(meta[32:])*pageSize:][:pageSize])
	return file
}

// withFreeBranches appends a branch that begins with a revision, and its parent, which has an older child too. A tree
// needs hundreds of leaves to get these levels.
func withFreeBranches(file []byte, revision int64) []byte {
	child := uint64(len(file) / pageSize)
	for i, first := range []int64{revision, revision - 1} {
		const headerSize, elementSize, count = 16, 16, 2
		page := make([]byte, pageSize)
		order.PutUint64(page, child+uint64(i))
		order.PutUint16(page[8:], 1)
		order.PutUint16(page[10:], count)
		keyAt := headerSize + count*elementSize
		for n := range count {
			at, key := headerSize+n*elementSize, revisionBytes(first+int64(n), 0)
			order.PutUint32(page[at:], uint32(keyAt-at))
			order.PutUint32(page[at+4:], uint32(len(key)))
			order.PutUint64(page[at+8:], child+uint64(n+i)-2) // so the second child of the parent is the first new page
			keyAt += copy(page[keyAt:], key)
		}
		file = slices.Concat(file, page)
	}
	return file
}
