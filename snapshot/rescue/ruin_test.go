package rescue_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// ruin is a stage whose database loses the leaves of chosen records. Each accident begins with one such leaf between
// two anchors, so the result is partial, although nothing is in doubt yet.
type ruin struct {
	*stage
	hole          int64 // the revision of that leaf
	lostRevisions []int64
	lostKeys      []string // all their records are lost
	hasGarbage    bool     // the lost leaves have other data, and not zeros
}

// ruinRule is the smallest accident that needs a rule of the partial result.
type ruinRule struct {
	accident string
	happen   func(*ruin)
}

func performInRuin(t *testing.T, accidents []ruinRule) {
	var rules []rule
	for _, each := range accidents {
		rules = append(rules, rule{each.accident, func(s *stage) {
			r := &ruin{stage: s}
			r.makeHole()
			each.happen(r)
		}})
	}
	perform(t, reference.Path(t, reference.Etcd37), rules)
}

// anchor makes the revision of the cluster known exactly.
func (s *ruin) anchor() { s.put(fmt.Sprint("/mark/", s.values)) }

func (s *ruin) makeHole() {
	s.anchor()
	s.put("/hole")
	s.hole = s.now().revision
	s.anchor()
}

// age compacts all revisions so far, and purges their entries. The hole moves behind them.
func (s *ruin) age() {
	s.putOld()
	s.makeHole()
}

// withoutRecords sends requests whose records get lost.
func (s *ruin) withoutRecords(send func()) {
	before := s.now().revision
	send()
	for revision := before + 1; revision <= s.now().revision; revision++ {
		s.lostRevisions = append(s.lostRevisions, revision)
	}
}

// withoutEntries sends requests whose entries get lost. A readable entry follows them.
func (s *ruin) withoutEntries(send func()) {
	before := s.lastIndex()
	send()
	last := s.lastIndex()
	for index := before + 1; index <= last; index++ {
		s.lost = append(s.lost, index)
	}
	s.idle()
}

// withoutTrace sends requests whose records and entries get lost. An anchor follows them.
func (s *ruin) withoutTrace(send func()) {
	s.withoutRecords(func() { s.withoutEntries(send) })
	s.anchor()
}

func (s *ruin) loseRevision() { s.withoutTrace(func() { s.put(unreadable) }) }

func (s *ruin) remove(key string) { s.do(clientv3.OpDelete(key)) }

func (s *ruin) revisionOf(key string) int64 { return s.now().keys[key].GetModRevision() }

// refuse sends a request that etcd logs, and then refuses.
func (s *ruin) refuse(op clientv3.Op) {
	before := s.lastIndex()
	if _, err := s.root[0].Do(s.t.Context(), op); err == nil || s.lastIndex() == before {
		s.test.Fatalf("etcd has accepted the request, or has not logged it: %v", err)
	}
}

// addUser adds a user with a role of the same name, until the end of the accident.
func (s *ruin) addUser(name string) {
	ctx := s.t.Context()
	must(s.root[0].UserAdd(ctx, name, "password"))(s.test)
	must(s.root[0].RoleAdd(ctx, name))(s.test)
	must(s.root[0].UserGrantRole(ctx, name, name))(s.test)
	s.test.Cleanup(func() {
		must(s.root[0].UserDelete(ctx, name))(s.test)
		must(s.root[0].RoleDelete(ctx, name))(s.test)
	})
}

// enableAuth turns authentication on, until the end of the accident. The user root must exist.
func (s *ruin) enableAuth() {
	anonymous := s.root[0]
	must(anonymous.AuthEnable(s.t.Context()))(s.test)
	s.root[0] = connect(s.t, s.running[0], s.clients[0], "root")
	s.test.Cleanup(func() {
		must(s.root[0].AuthDisable(s.t.Context()))(s.test)
		s.root[0] = anonymous
	})
}

// holdsUnseen and failsUnseen return conditions on a range of keys, which the rescue does not evaluate.
func holdsUnseen() clientv3.Cmp { return exists("/fir").WithPrefix() }
func failsUnseen() clientv3.Cmp { return exists("/none").WithPrefix() }

// justKeys returns tables with only the records of some keys.
func (db tables) justKeys(t *testing.T, keys ...string) tables {
	rest := db.with("key", db)
	maps.DeleteFunc(rest["key"], func(_ string, record []byte) bool { return !slices.Contains(keys, string(keyValueOf(t, record).Key)) })
	return rest
}

// blanked returns tables in which some buckets are empty.
func (db tables) blanked(buckets ...string) tables {
	for _, name := range buckets {
		db = db.with(name, nil)
	}
	return db
}

// withGarbledLease returns tables in which the record of a lease cannot be decoded.
func (db tables) withGarbledLease(id clientv3.LeaseID) tables {
	garbled := db.with("lease", db)
	garbled["lease"][string(binary.BigEndian.AppendUint64(nil, uint64(id)))] = []byte("\xff\xff")
	return garbled
}

// longValueOf repeats a word of four bytes over more than two pages.
func longValueOf(word string) string { return strings.Repeat(word, 2500) }

func longPutOf(key, word string) clientv3.Op { return clientv3.OpPut(key, longValueOf(word)) }

// fillOverflowPage fills the second page of the first copy of a long value in a file.
func fillOverflowPage(file []byte, word string, filler byte) {
	page := bytes.Index(file, []byte(longValueOf(word)))/pageSize + 1
	copy(file[page*pageSize:], bytes.Repeat([]byte{filler}, pageSize))
}

// appendRuinPage appends a leaf or a branch with the given keys. For a key of a leaf, content returns the size of its
// value and the value. For a key of a branch, it returns the page of its child.
func appendRuinPage(file []byte, isLeaf bool, keys []string, content func(key string) (field uint64, value []byte)) []byte {
	const headerSize, elementSize, branchFlag, leafFlag = 16, 16, 1, 2
	page := make([]byte, headerSize+elementSize*len(keys))
	for i, key := range keys {
		at := headerSize + elementSize*i
		field, value := content(key)
		element, position := page[at:], uint32(len(page)-at)
		if isLeaf {
			order.PutUint32(element[4:], position)
			order.PutUint32(element[8:], uint32(len(key)))
			order.PutUint32(element[12:], uint32(field))
		} else {
			order.PutUint32(element, position)
			order.PutUint32(element[4:], uint32(len(key)))
			order.PutUint64(element[8:], field)
		}
		page = append(append(page, key...), value...)
	}
	overflow := (len(page) - 1) / pageSize
	order.PutUint64(page, uint64(len(file)/pageSize))
	order.PutUint16(page[8:], branchFlag)
	if isLeaf {
		order.PutUint16(page[8:], leafFlag)
	}
	order.PutUint16(page[10:], uint16(len(keys)))
	order.PutUint32(page[12:], uint32(overflow))
	return slices.Concat(file, page, make([]byte, (overflow+1)*pageSize-len(page)))
}

func appendRuinLeaf(file []byte, db tables, revisions []string) []byte {
	return appendRuinPage(file, true, revisions, func(revision string) (uint64, []byte) {
		return uint64(len(db["key"][revision])), db["key"][revision]
	})
}

func (s *ruin) isLost(db tables, revision string) bool {
	main := int64(binary.BigEndian.Uint64([]byte(revision)))
	isLostRevision := main == s.hole || slices.Contains(s.lostRevisions, main)
	return isLostRevision || slices.Contains(s.lostKeys, string(keyValueOf(s.test, db["key"][revision]).Key))
}

// ruined returns a database file with one leaf for each record, so that exactly the chosen ones are lost. Each of the
// further tables becomes one free leaf.
func (s *ruin) ruined(db tables, free ...tables) []byte {
	placeholder := bytes.Repeat([]byte("the root of the keys "), 100)
	file := s.file(db.with("key", tables{"key": {"placeholder": placeholder}}))
	root := bytes.Index(file, placeholder) / pageSize
	revisions, leaves := slices.Sorted(maps.Keys(db["key"])), map[string]uint64{}
	for _, revision := range revisions {
		leaves[revision] = uint64(len(file) / pageSize)
		switch {
		case !s.isLost(db, revision):
			file = appendRuinLeaf(file, db, []string{revision})
		case s.hasGarbage:
			file = append(file, bytes.Repeat([]byte("x"), pageSize)...)
		default:
			file = append(file, make([]byte, pageSize)...)
		}
	}
	for _, leaf := range free {
		file = appendRuinLeaf(file, leaf, slices.Sorted(maps.Keys(leaf["key"])))
	}
	copy(file, appendRuinPage(file[:root*pageSize], false, revisions, func(revision string) (uint64, []byte) { return leaves[revision], nil }))
	const pagesAt, checksumAt = 56, 72
	for meta := range slices.Chunk(file[:2*pageSize], pageSize) {
		order.PutUint64(meta[pagesAt:], uint64(len(file)/pageSize))
		sum := fnv.New64a()
		must(sum.Write(meta[16:checksumAt]))(s.test)
		order.PutUint64(meta[checksumAt:], sum.Sum64())
	}
	return file
}

// withRuinedDatabase adds a database to a directory that has an older WAL.
func withRuinedDatabase(t *testing.T, dir string, db []byte) string {
	path := filepath.Join(dir, "member", database)
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, db, 0o600))
	return dir
}

// salvaged is a partial result that lists all its wrong keys.
type salvaged struct {
	outcome
	stage *stage
}

// salvage rescues the member as it is now, with some free leaves.
func (s *ruin) salvage(free ...tables) salvaged {
	s.test.Helper()
	return s.salvageOf(s.tables(), free...)
}

// salvageOf rescues the WAL of the member with another database.
func (s *ruin) salvageOf(db tables, free ...tables) salvaged {
	s.test.Helper()
	s.idle() // the WAL says only with the next entry that the last one is committed
	return s.salvageFrom(s.directory(s.ruined(db, free...)))
}

func (s *ruin) salvageFrom(paths ...string) salvaged {
	s.test.Helper()
	r := salvaged{judge{t: s.test}.run(rescue.Options{Newest: true}, paths...), s.stage}
	r.require(r.Result == rescue.Partial && len(r.Unused) == 0, "want a partial result of all sources")
	for _, key := range s.wrongKeys(r.outcome) {
		r.require(r.lists(key) || strings.HasPrefix(key, unreadable), key+" is wrong and not listed")
	}
	return r
}

func (r salvaged) require(holds bool, complaint string) salvaged {
	r.stage.test.Helper()
	if !holds {
		r.stage.test.Errorf("%s: %s", complaint, r.outcome)
	}
	return r
}

// guesses requires that keys are as at the accident, which can mean that they do not exist. They may be listed.
func (r salvaged) guesses(keys ...string) salvaged {
	r.stage.test.Helper()
	for _, key := range keys {
		r.require(!slices.Contains(r.stage.wrongKeys(r.outcome), key), key+" is wrong")
	}
	return r
}

// knows is like guesses, and requires that the keys are not listed.
func (r salvaged) knows(keys ...string) salvaged {
	r.stage.test.Helper()
	for _, key := range keys {
		r.require(!r.lists(key), key+" is listed")
	}
	return r.guesses(keys...)
}

// doubts requires that keys are listed.
func (r salvaged) doubts(keys ...string) salvaged {
	r.stage.test.Helper()
	for _, key := range keys {
		r.require(r.lists(key), key+" is not listed")
	}
	return r
}

func (r salvaged) hasTrueLeases() salvaged {
	r.stage.test.Helper()
	return r.require(fmt.Sprint(r.leases) == r.stage.now().leases, "it has other leases")
}

// numbers requires that a key has its true revision.
func (r salvaged) numbers(key string) salvaged {
	r.stage.test.Helper()
	return r.require(r.keys[key].GetModRevision() == r.stage.now().keys[key].GetModRevision(), key+" has another revision")
}
