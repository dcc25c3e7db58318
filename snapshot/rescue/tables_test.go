package rescue_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// tables is the content of one commit of a database, by bucket and key. To write it anew gives a valid tree without free
// pages, so an accident leaves exactly the evidence that its test adds. No method changes its receiver.
type tables map[string]map[string][]byte

// with returns tables in which a bucket is that of another commit, as after a stale page.
func (db tables) with(bucket string, other tables) tables {
	mixed := maps.Clone(db)
	mixed[bucket] = maps.Clone(other[bucket])
	return mixed
}

func keyValueOf(t *testing.T, record []byte) *mvccpb.KeyValue {
	kv := new(mvccpb.KeyValue)
	check(t, proto.Unmarshal(record, kv))
	return kv
}

// without returns tables that lack all records of some keys.
func (db tables) without(t *testing.T, keys ...string) tables {
	rest := db.with("key", db)
	maps.DeleteFunc(rest["key"], func(_ string, record []byte) bool { return slices.Contains(keys, string(keyValueOf(t, record).Key)) })
	return rest
}

// withRecordsOf returns tables in which the records of a key are those of another commit.
func (db tables) withRecordsOf(t *testing.T, key string, other tables) tables {
	mixed := db.without(t, key)
	for revision, record := range other["key"] {
		if string(keyValueOf(t, record).Key) == key {
			mixed["key"][revision] = record
		}
	}
	return mixed
}

// lastOf returns the last record of a key, and its key in the bucket.
func (db tables) lastOf(t *testing.T, key string) (kv *mvccpb.KeyValue, revision string) {
	for _, revision := range slices.Backward(slices.Sorted(maps.Keys(db["key"]))) {
		if kv := keyValueOf(t, db["key"][revision]); string(kv.Key) == key {
			return kv, revision
		}
	}
	t.Fatal(key + " has no record")
	return nil, ""
}

func (db tables) changed(t *testing.T, key string, change func(*mvccpb.KeyValue)) tables {
	kv, revision := db.lastOf(t, key)
	change(kv)
	result := db.with("key", db)
	result["key"][revision] = must(proto.Marshal(kv))(t)
	return result
}

// torn returns tables in which the end of the last value of a key has other bytes.
func (db tables) torn(t *testing.T, key string) tables {
	return db.changed(t, key, func(kv *mvccpb.KeyValue) { copy(kv.Value[len(kv.Value)-4:], "torn") })
}

// foreign returns tables in which a record of another cluster has replaced the last one of a key.
func (db tables) foreign(t *testing.T, key string) tables {
	return db.renamed(t, key, "/foreign")
}

// renamed returns tables in which the last record of a key is one of another key.
func (db tables) renamed(t *testing.T, key, other string) tables {
	return db.changed(t, key, func(kv *mvccpb.KeyValue) { kv.Key = []byte(other) })
}

// at returns tables with the index and the term of other ones. Two clusters with the same flags count from the same start.
func (db tables) at(other tables) tables {
	moved := db.with("meta", db)
	for _, key := range []string{"consistent_index", "term"} {
		moved["meta"][key] = other["meta"][key]
	}
	return moved
}

// ofThree returns tables whose cluster has two more voters, with the IDs 1 and 2.
func (db tables) ofThree() tables {
	larger := db.with("members", db)
	for id := 1; id <= 2; id++ {
		larger["members"][fmt.Sprint(id)] = fmt.Appendf(nil, `{"id":%d,"peerURLs":["http://192.0.2.%[1]d:2380"],"name":"m%[1]d"}`, id)
	}
	return larger
}

func (s *stage) tablesOf(file []byte) tables {
	path := filepath.Join(s.dir, "read.db")
	check(s.test, os.WriteFile(path, file, 0o600))
	db, all := must(bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true}))(s.test), tables{}
	defer db.Close()
	check(s.test, db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bolt.Bucket) error {
			all[string(name)] = map[string][]byte{}
			return b.ForEach(func(key, value []byte) error {
				all[string(name)][string(key)] = bytes.Clone(value)
				return nil
			})
		})
	}))
	return all
}

// file returns a database file with one or two commits. If there is only one, both meta pages name its tree.
func (s *stage) file(commits ...tables) []byte {
	path := filepath.Join(s.dir, "written.db")
	check(s.test, os.RemoveAll(path))
	db := must(bolt.Open(path, 0o600, &bolt.Options{PageSize: pageSize, NoSync: true, NoGrowSync: true, NoFreelistSync: true}))(s.test)
	for _, commit := range commits {
		tx := must(db.Begin(true))(s.test)
		for _, name := range slices.Sorted(maps.Keys(commit)) {
			_ = tx.DeleteBucket([]byte(name)) // the first commit finds none
			b := must(tx.CreateBucket([]byte(name)))(s.test)
			for key, value := range commit[name] {
				check(s.test, b.Put([]byte(key), value))
			}
		}
		check(s.test, tx.Commit())
	}
	if len(commits) == 1 {
		check(s.test, must(db.Begin(true))(s.test).Commit())
	}
	check(s.test, db.Close())
	return must(os.ReadFile(path))(s.test)
}

// withFreePages appends the leaves of a commit to a file.
func (s *stage) withFreePages(file []byte, free tables) []byte {
	other := s.file(free)
	for _, id := range treeOf(other, false).leaves {
		at, pages := len(file), 1+int(order.Uint32(other[id*pageSize+12:]))
		file = slices.Concat(file, other[id*pageSize:][:pages*pageSize])
		order.PutUint64(file[at:], uint64(at/pageSize))
	}
	return file
}

// withLostLeaf returns a file in which a leaf is zeros that has only keys of putFiller.
func (s *stage) withLostLeaf(db tables) []byte {
	file := s.file(db)
	kv, _ := db.lastOf(s.test, unreadable+"/1")
	clear(file[treeOf(file, false).records[kv.ModRevision][0]*pageSize:][:pageSize])
	return file
}

// backup returns the path of a backup with a SHA-256.
func (s *stage) backup(db tables) string {
	file := s.file(db)
	sum := sha256.Sum256(file)
	return fileWith(s.test, append(file, sum[:]...))
}
