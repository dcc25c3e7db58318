package rescue_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// sketch writes the files of a single member without a server, for accidents that need more entries than a stage can
// make quickly, or an exact layout. All its entries have term 2.
type sketch struct {
	t     *testing.T
	files *stage // only writes database files

	db        tables
	entries   []*raftpb.Entry // without the purged and the lost ones
	index     uint64
	revision  int64
	valueSize int
}

func newSketch(t *testing.T) *sketch {
	const member = `{"id":1,"peerURLs":["http://192.0.2.1:2380"],"name":"m1","clientURLs":["http://192.0.2.1:2379"]}`
	s := &sketch{t: t, files: &stage{cluster: &cluster{dir: t.TempDir()}, test: t}, revision: 1, valueSize: 900}
	s.db = tables{}.withEmpty("alarm", "auth", "authRoles", "authUsers", "cluster", "key", "lease", "members", "members_removed", "meta").
		withElement("cluster", "clusterVersion", []byte("3.6.0")).
		withElement("members", "1", []byte(member)).
		withElement("meta", "term", binary.BigEndian.AppendUint64(nil, 2))
	s.add(raftpb.EntryConfChange, must(proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(1)), Context: []byte(member)}))(t))
	return s
}

func (s *sketch) add(kind raftpb.EntryType, data []byte) {
	s.index++
	s.entries = append(s.entries, &raftpb.Entry{Type: &kind, Term: new(uint64(2)), Index: new(s.index), Data: data})
	s.db = s.db.withElement("meta", "consistent_index", binary.BigEndian.AppendUint64(nil, s.index))
}

func (s *sketch) request(r *pb.InternalRaftRequest) {
	r.Header = &pb.RequestHeader{ID: s.index}
	s.add(raftpb.EntryNormal, must(proto.Marshal(r))(s.t))
}

// idle adds entries without a request.
func (s *sketch) idle(count int) {
	for range count {
		s.add(raftpb.EntryNormal, nil)
	}
}

// valueOf returns a value that does not contain its key, so a search of the WAL for the key finds the beginning of its put.
func (s *sketch) valueOf(key string) string {
	return strings.Repeat(strings.ReplaceAll(key, "/", " "), s.valueSize/len(key))
}

// create puts keys that do not exist.
func (s *sketch) create(keys ...string) {
	for _, key := range keys {
		s.request(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(s.valueOf(key))}})
		s.revision++
		s.db = s.db.withRecordAt(s.t, s.revision, 0, key, s.valueOf(key))
	}
}

// failToPut adds a transaction that expects another mod revision than its key has.
func (s *sketch) failToPut(key string, expected int64) {
	put := &pb.PutRequest{Key: []byte(key), Value: []byte(s.valueOf(key))}
	s.request(&pb.InternalRaftRequest{Txn: &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: put.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: expected}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
	}})
}

// compact does not remove records, because create replaces none.
func (s *sketch) compact() {
	s.request(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: s.revision}})
	for _, key := range []string{"scheduledCompactRev", "finishedCompactRev"} {
		s.db = s.db.withElement("meta", key, revisionBytes(s.revision, 0))
	}
}

// purge lets the WAL begin here.
func (s *sketch) purge() {
	s.entries = nil
	s.idle(1)
}

// loseEntry adds an entry that damage hides.
func (s *sketch) loseEntry() {
	s.idle(1)
	s.entries = s.entries[:len(s.entries)-1]
}

// directory returns a data directory with the WAL, and with a database unless that is nil.
func (s *sketch) directory(db []byte) string {
	var segment []byte
	sum := uint32(0)
	write := func(rec *walpb.Record) {
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), rec.Data)
		rec.Crc = new(sum)
		segment = appendFrame(s.t, segment, rec)
	}
	write(&walpb.Record{Type: new(wal.CrcType)})
	write(walRecordWith(s.t, wal.MetadataType, &pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(1))}))
	for _, e := range s.entries {
		write(walRecordWith(s.t, wal.EntryType, e))
		write(walRecordWith(s.t, wal.StateType, &raftpb.HardState{Term: e.Term, Commit: e.Index}))
	}
	k := &damagedDir{db: db, segments: [][]byte{append(segment, make([]byte, 2*pageSize)...)}}
	dir := k.write(s.t, s.t.TempDir())
	if purged := s.entries[0].GetIndex() - 1; purged > 0 {
		name := func(sequence, index uint64) string {
			return filepath.Join(dir, "member", "wal", fmt.Sprintf("%016x-%016x.wal", sequence, index))
		}
		check(s.t, os.Rename(name(0, 0), name(1, purged+1)))
	}
	return dir
}

// withFreeRoot appends the tree of a commit that is so small that its root page contains all buckets.
func (s *sketch) withFreeRoot(file []byte, free tables) []byte {
	other := s.files.file(free)
	pages := treeOf(other, false).pages
	if len(pages) != 1 {
		s.t.Fatalf("the tree has %d pages, want one", len(pages))
	}
	for id := range pages {
		at := len(file)
		file = slices.Concat(file, other[id*pageSize:][:pageSize])
		order.PutUint64(file[at:], uint64(at/pageSize))
	}
	return file
}

// salvages requires a partial result. It prefers the newest writes, so a backup does not prevent that.
func (s *sketch) salvages(paths ...string) outcome {
	s.t.Helper()
	o := judge{t: s.t}.run(rescue.Options{Newest: true}, paths...)
	if o.Result != rescue.Partial || len(o.Unused) > 0 {
		s.t.Errorf("want a partial result from all sources: %s", o)
	}
	return o
}
