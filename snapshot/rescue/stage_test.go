package rescue_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// unreadable begins the keys of which an accident may leave no trace. A partial result need not list them.
const unreadable = "/unreadable"

// stage is a real member on which small accidents happen one after the other. Each begins with the one key /first, and
// with a WAL whose earlier entries are purged. What the member serves after each request is the truth.
type stage struct {
	*cluster
	test   *testing.T // of the accident
	states []state
	first  uint64   // the first entry that is not purged
	lost   []uint64 // entries that damage hides
	values int
}

// rule is the smallest accident that needs a rule of the rescue.
type rule struct {
	accident string
	happen   func(*stage)
}

func perform(t *testing.T, etcd string, rules []rule) {
	s := &stage{cluster: &cluster{
		etcd: etcd, members: 1, t: t, dir: t.TempDir(),
		clients: []string{porttest.Reserve(t)}, peers: []string{"http://" + porttest.Reserve(t)},
		flags:   []string{"--snapshot-count", "100000"}, // so it can start with any older database
		running: make([]*process.Process, 1), root: make([]*clientv3.Client, 1),
	}, test: t}
	s.run()
	for _, r := range rules {
		t.Run(r.accident, func(t *testing.T) {
			s.test = t
			s.reset()
			r.happen(s)
		})
	}
}

func (s *stage) run() {
	s.start(0)
	s.root[0] = connect(s.t, s.running[0], s.clients[0], "root")
	s.running[0].Await(s.hasClusterVersion)
}

// hasClusterVersion reports whether etcd has set the version of the cluster. It adds that entry in the background, and
// the rescue does not believe the term in a database without it.
func (s *stage) hasClusterVersion(ctx context.Context) bool {
	response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.clients[0]+"/version", http.NoBody))(s.test))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body) // a part of it says no
	return strings.Contains(string(answer), `"etcdcluster":"3.`)
}

func (s *stage) reset() {
	for _, l := range must(s.root[0].Leases(s.t.Context()))(s.test).Leases {
		s.revoke(l.ID)
	}
	s.do(clientv3.OpDelete("/", clientv3.WithPrefix()))
	s.states = nil
	s.lost = nil
	s.put("/first")
	s.compact()
	s.purge()
}

func (s *stage) now() state { return s.states[len(s.states)-1] }

func (s *stage) note() {
	s.states = append(s.states, stateOf(s.t.Context(), s.test, s.root[0], new(state)))
}

func (s *stage) do(op clientv3.Op) {
	must(s.root[0].Do(s.t.Context(), op))(s.test)
	s.note()
}

// putOf returns a put with a value that no other request has. A leaf holds two of them, and the last leaf up to four.
func (s *stage) putOf(key string, opts ...clientv3.OpOption) clientv3.Op {
	s.values++
	return clientv3.OpPut(key, strings.Repeat(fmt.Sprintf("%08d ", s.values), 100), opts...)
}

func (s *stage) put(keys ...string) {
	for _, key := range keys {
		s.do(s.putOf(key))
	}
}

// putOld puts keys, and a last one, whose revisions are compacted and whose entries are purged.
func (s *stage) putOld(keys ...string) {
	s.put(keys...)
	s.put("/last")
	s.compact()
	s.purge()
}

// putFiller puts the keys for withLostLeaf.
func (s *stage) putFiller() {
	for i := range 6 {
		s.put(fmt.Sprint(unreadable, "/", i))
	}
}

func when(condition clientv3.Cmp, op clientv3.Op) clientv3.Op {
	return clientv3.OpTxn([]clientv3.Cmp{condition}, []clientv3.Op{op}, nil)
}

func hasRevision(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

func exists(key string) clientv3.Cmp { return clientv3.Compare(clientv3.Version(key), ">", 0) }

// update creates or changes keys like Kubernetes.
func (s *stage) update(keys ...string) {
	for _, key := range keys {
		s.do(when(hasRevision(key, s.now().keys[key].GetModRevision()), s.putOf(key)))
	}
}

// putIf sends a request whose result the WAL alone does not show.
func (s *stage) putIf(condition clientv3.Cmp, key string) { s.do(when(condition, s.putOf(key))) }

func (s *stage) grant() clientv3.LeaseID {
	defer s.note()
	return must(s.root[0].Grant(s.t.Context(), 36000))(s.test).ID
}

func (s *stage) revoke(id clientv3.LeaseID) {
	must(s.root[0].Revoke(s.t.Context(), id))(s.test)
	s.note()
}

func (s *stage) compact() {
	must(s.root[0].Compact(s.t.Context(), s.now().revision, clientv3.WithCompactPhysical()))(s.test)
	s.note()
}

// idle adds an entry that is no write.
func (s *stage) idle() {
	s.values++
	must(s.root[0].RoleAdd(s.t.Context(), fmt.Sprint(s.values)))(s.test)
	s.note()
}

func (s *stage) lastIndex() uint64 {
	return must(pb.NewMaintenanceClient(s.root[0].ActiveConnection()).Status(s.t.Context(), &pb.StatusRequest{}))(s.test).RaftIndex
}

// purge lets the WAL of later directories begin here.
func (s *stage) purge() {
	s.idle()
	s.first = s.lastIndex()
}

// loseEntry removes the last entry from the WAL of later directories.
func (s *stage) loseEntry() { s.lost = append(s.lost, s.lastIndex()) }

// tables commits the database, and returns it.
func (s *stage) tables() tables {
	return s.tablesOf(must(io.ReadAll(must(s.root[0].Snapshot(s.t.Context()))(s.test)))(s.test))
}

// image returns the real files of the member.
func (s *stage) image() image { return imageOf(s.test, s.dataDir(0)).withShortWAL(s.test) }

// replaceFiles kills the member, and starts it with what write puts in the place of its directory.
func (s *stage) replaceFiles(write func(dir string)) {
	_ = s.root[0].Close() // the member is killed anyway
	s.stop()
	write(s.dataDir(0))
	s.run()
}

// startWith restarts the member with other files. The truth stays that of the old ones until the next request.
func (s *stage) startWith(m image) { s.replaceFiles(func(dir string) { m.write(s.test, dir) }) }

// misapply returns what etcd makes of a damaged older database and the WAL.
func (s *stage) misapply(db tables) tables {
	s.startWith(s.image().withFile(database, s.file(db)))
	return s.tables()
}

// restore lets upstream's etcdutl restore a backup with the same flags, so the member keeps its ID. It returns the
// files from before the first start.
func (s *stage) restore(db tables, flags ...string) (unstarted image) {
	s.replaceFiles(func(string) {
		etcdutlRestore(s.test, s.backup(db), append(s.memberFlags(0), flags...)...)
		unstarted = s.image()
	})
	s.states = nil
	s.first = 0
	s.note()
	return unstarted
}

var bump = []string{"--bump-revision", "1000", "--mark-compacted"}

// directory returns a data directory with the WAL of the member, and with a database unless that is nil.
func (s *stage) directory(db []byte) string { return s.directoryOf(0, db) }

// directoryOf is like directory, for another member than 0. All members have the same entries, so only the ID differs.
func (s *stage) directoryOf(member uint64, db []byte) string {
	var segment []byte
	sum := uint32(0)
	for rest := s.image()[filepath.Join("wal", firstSegment)].bytes(); len(rest) > 0 && order.Uint64(rest) != 0; {
		size, rec := int(order.Uint32(rest)), new(walpb.Record)
		check(s.test, proto.Unmarshal(rest[8:8+size], rec))
		rest = rest[8+(size+7)/8*8:]
		if !s.isLeft(rec) {
			continue
		}
		if id := new(pb.Metadata); member != 0 && rec.GetType() == wal.MetadataType {
			check(s.test, proto.Unmarshal(rec.Data, id))
			id.NodeID = &member
			rec.Data = must(proto.Marshal(id))(s.test)
		}
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), rec.Data)
		rec.Crc = new(sum)
		segment = appendFrame(s.test, segment, rec)
	}
	name := fmt.Sprintf("%016x-%016x.wal", min(s.first, 1), s.first)
	m := image{}.withFile(filepath.Join("wal", name), append(segment, make([]byte, 2*pageSize)...))
	if db != nil {
		m = m.withFile(database, db)
	}
	return m.write(s.test, s.test.TempDir())
}

// isLeft reports whether a record of the WAL is neither purged nor lost.
func (s *stage) isLeft(rec *walpb.Record) bool {
	switch rec.GetType() {
	case wal.SnapshotType:
		return s.first == 0
	case wal.StateType:
		state := new(raftpb.HardState)
		check(s.test, proto.Unmarshal(rec.Data, state))
		return state.GetCommit()+1 >= s.first
	case wal.EntryType:
		e := new(raftpb.Entry)
		check(s.test, proto.Unmarshal(rec.Data, e))
		return e.GetIndex() >= s.first && !slices.Contains(s.lost, e.GetIndex())
	}
	return true
}

func withoutWAL(t *testing.T, dir string) string {
	check(t, os.RemoveAll(filepath.Join(dir, "member", "wal")))
	return dir
}

// refutes requires that the judge refutes a directory with a database file.
func (s *stage) refutes(db []byte) {
	s.test.Helper()
	if j := must(rescue.Judge(s.test.Context(), rescue.Source{Path: s.directory(db)}))(s.test); j.Refutation == "" {
		s.test.Errorf("the judge does not refute it: %+v", j)
	}
}

// accepts requires that the judge accepts a directory with a database file, and that its rescue is complete.
func (s *stage) accepts(db []byte) {
	s.test.Helper()
	dir := s.directory(db)
	if j := must(rescue.Judge(s.test.Context(), rescue.Source{Path: dir}))(s.test); j != (rescue.Judgement{}) {
		s.test.Errorf("the judge does not accept it: %+v", j)
	}
	s.rescues(rescue.Complete, dir)
}

// rescues requires a result that is true, and at least as good as want. A partial one must list its wrong keys.
func (s *stage) rescues(want rescue.Result, paths ...string) outcome {
	s.test.Helper()
	o := judge{t: s.test}.run(rescue.Options{}, paths...)
	got := state{revision: o.Revision, keys: o.keys, leases: fmt.Sprint(o.leases)}
	trueStates := s.states
	if o.Result == rescue.Complete {
		trueStates = []state{s.now()}
	}
	isTrue := slices.ContainsFunc(trueStates, func(each state) bool { return got.difference(each) == "" })
	unlisted := slices.DeleteFunc(s.wrongKeys(o), func(key string) bool { return o.lists(key) || strings.HasPrefix(key, unreadable) })
	switch {
	case !o.Result.IsAtLeast(want):
		s.test.Errorf("want %s: %s", want, o)
	case o.Result != rescue.Partial && !isTrue:
		s.test.Errorf("the cluster never had this state, or not at its end: %s", o)
	case o.Result == rescue.Partial && len(unlisted) > 0:
		s.test.Errorf("%q are wrong and not listed: %s", unlisted, o)
	}
	return o
}

// salvages is like rescues, and requires that a key is as at the accident.
func (s *stage) salvages(key string, paths ...string) {
	s.test.Helper()
	if o := s.rescues(rescue.Partial, paths...); slices.Contains(s.wrongKeys(o), key) {
		s.test.Errorf("%s is wrong: %s", key, o)
	}
}

func (s *stage) wrongKeys(o outcome) []string {
	both := maps.Clone(s.now().keys)
	maps.Copy(both, o.keys)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(key string) bool { return haveSameValue(o.keys[key], s.now().keys[key]) })
}
