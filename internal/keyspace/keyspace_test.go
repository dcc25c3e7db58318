package keyspace_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const (
	changes   = 300
	compactAt = 120
)

// fixture is one keyspace: in a cluster, and in a snapshot of it.
type fixture struct {
	client *clientv3.Client
	live   *keyspace.Cluster
	file   *keyspace.File
	ledger []keyspace.Record // every change, in order
	last   int64
}

// newFixture writes and deletes keys at random, compacts the history in between, and
// takes a snapshot.
func newFixture(t *testing.T) *fixture {
	cluster := etcdtest.Start(t, embedded.Options{})
	f := &fixture{client: etcdtest.Client(t, cluster.Endpoints()...)}
	f.live = &keyspace.Cluster{Client: f.client}
	rng := rand.New(rand.NewPCG(17, 17))
	for i := range changes {
		f.change(t, fmt.Sprintf("/a/%d", rng.IntN(20)), fmt.Sprint("value ", i), rng.IntN(4) == 0)
		if i == changes/2 {
			if _, err := f.client.Compact(t.Context(), compactAt, clientv3.WithCompactPhysical()); err != nil {
				t.Fatal(err)
			}
		}
	}
	snapshot, err := f.client.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	size, err := io.Copy(file, snapshot)
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(file, size)
	if err != nil {
		t.Fatal(err)
	}
	f.file = &keyspace.File{DB: db}
	return f
}

func (f *fixture) change(t *testing.T, key, value string, remove bool) {
	t.Helper()
	if remove {
		resp, err := f.client.Delete(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Deleted > 0 {
			f.last = resp.Header.Revision
			f.ledger = append(f.ledger, keyspace.Record{Key: []byte(key), ModRevision: f.last, Deleted: true})
		}
		return
	}
	resp, err := f.client.Put(t.Context(), key, value)
	if err != nil {
		t.Fatal(err)
	}
	f.last = resp.Header.Revision
	f.ledger = append(f.ledger, keyspace.Record{Key: []byte(key), Value: []byte(value), ModRevision: f.last})
}

// A file and a cluster return what etcd's own get returns, at every revision.
func TestEachReturnsWhatEtcdReturns(t *testing.T) {
	f := newFixture(t)
	for _, r := range []keyspace.Range{
		{Prefix: "/a/"},
		{Prefix: ""},
		{Prefix: "/a/1"},
		{Prefix: "/a/1", Exact: true},
		{Prefix: "/none"},
		{Prefix: "/a/", Revision: compactAt},
		{Prefix: "/a/", Revision: 200},
		{Prefix: "/a/1", Exact: true, Revision: 210},
	} {
		opts := []clientv3.OpOption{clientv3.WithRev(r.Revision)}
		if !r.Exact {
			opts = append(opts, clientv3.WithPrefix())
		}
		resp, err := f.client.Get(t.Context(), r.Prefix, opts...)
		if err != nil {
			t.Fatal(err)
		}
		var want []keyspace.Record
		for _, kv := range resp.Kvs {
			want = append(want, keyspace.Record{
				Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
			})
		}
		for name, source := range map[string]keyspace.Source{"cluster": f.live, "file": f.file} {
			var got []keyspace.Record
			revision, err := source.Each(t.Context(), r, collect(&got))
			if err != nil {
				t.Fatalf("%s, %+v: %v", name, r, err)
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %+v: got %d records %+v, want %d: %+v", name, r, len(got), got, len(want), want)
			}
			if wantRevision := max(r.Revision, 0); revision != wantRevision && (r.Revision != 0 || revision != f.last) {
				t.Errorf("%s, %+v: read revision %d, want %d", name, r, revision, f.last)
			}
		}
	}
}

// History returns every change since the compaction, as the ledger of the test has it,
// and before them the revisions that the compaction kept.
func TestHistoryReturnsEveryChangeSinceTheCompaction(t *testing.T) {
	f := newFixture(t)
	for _, until := range []int64{0, 220, compactAt + 1} {
		var histories [2][]keyspace.Record
		for i, source := range []keyspace.Source{f.live, f.file} {
			compacted, err := source.History(t.Context(), keyspace.Range{Prefix: "/a/", Revision: until}, collect(&histories[i]))
			if err != nil {
				t.Fatalf("source %d until %d: %v", i, until, err)
			}
			// etcd keeps a deletion at the compacted revision in the file.
			histories[i] = slices.DeleteFunc(histories[i], func(r keyspace.Record) bool { return r.Deleted && r.ModRevision <= compactAt })
			if compacted != compactAt {
				t.Errorf("source %d: compacted at %d, want %d", i, compacted, compactAt)
			}
			var since []keyspace.Record
			for _, r := range histories[i] {
				if r.ModRevision > compactAt {
					since = append(since, keyspace.Record{Key: r.Key, Value: r.Value, ModRevision: r.ModRevision, Deleted: r.Deleted})
				}
			}
			var want []keyspace.Record
			for _, change := range f.ledger {
				if change.ModRevision > compactAt && (until == 0 || change.ModRevision <= until) {
					want = append(want, change)
				}
			}
			if !reflect.DeepEqual(since, want) {
				t.Errorf("source %d until %d: got %+v, want %+v", i, until, since, want)
			}
		}
		if len(histories[0]) != len(histories[1]) {
			t.Errorf("until %d: the cluster returned %d revisions, the file %d", until, len(histories[0]), len(histories[1]))
		}
	}
}

// etcd's client passes the progress of a stream to all its watches. One that has not sent the
// older changes yet must not seem to be complete.
func TestHistoryIsCompleteBesideOtherWatches(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var want []keyspace.Record
	if _, err := f.live.History(t.Context(), keyspace.Range{}, collect(&want)); err != nil {
		t.Fatal(err)
	}
	ctx := clientv3.WithRequireLeader(t.Context())
	other := f.client.Watch(ctx, "other", clientv3.WithProgressNotify())
	go func() {
		for range other {
			if f.client.RequestProgress(ctx) != nil {
				return
			}
		}
	}()
	if err := f.client.RequestProgress(ctx); err != nil {
		t.Fatal(err)
	}
	var g errgroup.Group
	for range 16 {
		g.Go(func() error {
			for run := range 10 {
				var all []keyspace.Record
				if _, err := f.live.History(t.Context(), keyspace.Range{}, collect(&all)); err != nil || len(all) != len(want) {
					return fmt.Errorf("run %d: %d changes (%w), want %d", run, len(all), err, len(want))
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		t.Error(err)
	}
}

func TestRevisionsThatCannotBeRead(t *testing.T) {
	f := newFixture(t)
	for name, source := range map[string]keyspace.Source{"cluster": f.live, "file": f.file} {
		for revision, want := range map[int64]error{compactAt - 1: keyspace.ErrCompacted, f.last + 10: keyspace.ErrFuture} {
			_, err := source.Each(t.Context(), keyspace.Range{Prefix: "/a/", Revision: revision}, collect(new([]keyspace.Record)))
			if !errors.Is(err, want) {
				t.Errorf("%s at revision %d: got %v, want %v", name, revision, err, want)
			}
		}
	}
}

// An error of the callee ends the read at once.
func TestAnErrorEndsTheRead(t *testing.T) {
	f := newFixture(t)
	enough := errors.New("enough")
	for name, source := range map[string]keyspace.Source{"cluster": f.live, "file": f.file} {
		for method, read := range map[string]func(context.Context, keyspace.Range, func(*keyspace.Record) error) (int64, error){
			"Each": source.Each, "History": source.History,
		} {
			calls := 0
			_, err := read(t.Context(), keyspace.Range{Prefix: "/a/"}, func(*keyspace.Record) error { calls++; return enough })
			if !errors.Is(err, enough) || calls != 1 {
				t.Errorf("%s of the %s: got %v after %d calls, want the callee's error after 1", method, name, err, calls)
			}
		}
	}
}

func collect(all *[]keyspace.Record) func(*keyspace.Record) error {
	return func(r *keyspace.Record) error {
		*all = append(*all, *r)
		return nil
	}
}

// bbolt stores the keys of a small database inside another page.
func TestAFileWithFewKeysIsRead(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "small.db")
	small, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("k"), Value: []byte("v"), CreateRevision: 2, ModRevision: 2, Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	err = small.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte(mvccdb.KeyBucket))
		if err != nil {
			return err
		}
		return bucket.Put(mvcc.RevToBytes(mvcc.Revision{Main: 2}, mvcc.NewRevBytes()), raw)
	})
	if err := errors.Join(err, small.Close()); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	value := ""
	if _, err := (&keyspace.File{DB: db}).Each(t.Context(), keyspace.Range{}, func(r *keyspace.Record) error {
		value = string(r.Value)
		return nil
	}); err != nil || value != "v" {
		t.Errorf("read %q, %v; want v", value, err)
	}
}
