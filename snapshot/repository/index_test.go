package repository_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

const indexedCluster = "00000000000000c1"

// indexedWeek is a bucket with 30 signed and verified backups, and their index.
type indexedWeek struct {
	t               *testing.T
	plain, trusting store.Store
	proxy           *faultproxy.HTTP
	trust           []minisign.PublicKey
	keys            []string // of the manifests
}

func newIndexedWeek(t *testing.T) *indexedWeek {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	w := &indexedWeek{t: t, proxy: faultproxy.NewHTTP(t, server.URL)}
	public, private, err := minisign.GenerateKey(nil)
	w.must(err)
	w.plain, err = store.Open(t.Context(), "s3://"+server.Bucket(t)+"/", store.Options{Endpoint: w.proxy.URL})
	w.must(err)
	w.trust = []minisign.PublicKey{public}
	w.trusting = repository.Signing{Key: &private, Trust: w.trust}.Repository(w.plain)
	for i := range 30 {
		at, sum := time.Date(2026, 1, 1, 5*i, 0, 0, 0, time.UTC), strings.Repeat("0", 64)
		m := repository.Manifest{
			Schema: repository.Schema, Name: repository.BaseName(at, 1, fmt.Sprintf("%08d", i)), ClusterID: indexedCluster, CreatedAt: at, Lineage: "a",
			Quorum: true, Revision: int64(i + 1), StoredBytes: 1, SnapshotBytes: 1, StoredSHA256: sum, SnapshotSHA256: sum,
		}
		m.Data, w.keys = m.Name+".db", append(w.keys, indexedCluster+"/"+m.Name+".json")
		v := repository.Verification{Name: m.Name, At: at, Result: repository.ResultOK, OK: true, Level: repository.LevelDecoded}
		w.put(indexedCluster+"/"+m.Data, "x")
		w.must(repository.WriteRecord(t.Context(), w.trusting, w.keys[i], m))
		w.must(repository.WriteRecord(t.Context(), w.trusting, indexedCluster+"/"+v.RecordName(), v))
	}
	w.must(changelog.Idle{ClusterID: indexedCluster, Lineage: "a"}.Store(t.Context(), w.trusting))
	w.updateIndex(w.trusting)
	return w
}

func (w *indexedWeek) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *indexedWeek) updateIndex(repo store.Store) {
	w.t.Helper()
	_, err := repository.UpdateIndex(w.t.Context(), repo, indexedCluster)
	w.must(err)
}

func (w *indexedWeek) put(key, content string) {
	_, err := w.plain.Put(w.t.Context(), key, strings.NewReader(content), store.PutOptions{})
	w.must(err)
}

// forge changes the revision in the copy of a manifest.
func (w *indexedWeek) forge(index, key string, unchecked bool) {
	body, _, err := w.plain.Get(w.t.Context(), index)
	w.must(err)
	defer body.Close()
	plain, _, err := codec.Decode(body, nil)
	w.must(err)
	defer plain.Close()
	var forged bytes.Buffer
	for lines := json.NewDecoder(plain); lines.More(); {
		var line struct {
			Key, Version string
			Content      []byte
			Unchecked    bool
		}
		w.must(lines.Decode(&line))
		if line.Key == key {
			line.Content = regexp.MustCompile(`"revision": \d`).ReplaceAll(line.Content, []byte(`"revision": 9`))
			line.Unchecked = unchecked
		}
		w.must(json.NewEncoder(&forged).Encode(line))
	}
	compressed, err := codec.Codec{Compression: "zstd"}.Encode(&forged)
	w.must(err)
	defer compressed.Close()
	_, err = w.plain.Put(w.t.Context(), index, compressed, store.PutOptions{})
	w.must(err)
}

// lyingOnce is a bucket that changes its first answer for an object.
type lyingOnce struct {
	store.Store
	key  string
	lied *atomic.Bool
}

func (s lyingOnce) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	body, size, err := s.Store.Get(ctx, key)
	if err == nil && key == s.key && !s.lied.Swap(true) {
		return io.NopCloser(strings.NewReader(strings.Repeat("x", int(size)))), size, body.Close()
	}
	return body, size, err
}

// list compares the contents with the backups that are read without an index, and returns the number of its requests.
func (w *indexedWeek) list(repo store.Store) int {
	w.t.Helper()
	want, err := repository.List(w.t.Context(), repo, "")
	w.must(err)
	before := len(w.proxy.Requests())
	found, err := repository.ReadContents(w.t.Context(), repo, "")
	w.must(err)
	if !reflect.DeepEqual(found.Backups, want) {
		w.t.Errorf("the index changes the result: got %+v, want %+v", found.Backups, want)
	}
	return len(w.proxy.Requests()) - before
}

// A copy in the index counts only while the listing shows the same version of its object. Nothing that restores, verifies or deletes
// uses it.
func TestLongTheIndexSavesRequestsAndChangesNoResult(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	w, index := newIndexedWeek(t), changelog.Folder(indexedCluster)+"index.zst"
	if plain, trusting := w.list(w.plain), w.list(w.trusting); max(plain, trusting) >= len(w.keys) {
		t.Errorf("%d requests, and %d with signatures; want fewer than backups", plain, trusting)
	}

	if f, err := repository.Age(t.Context(), w.plain, "", 0, 0, time.Now()); err != nil || f.Verified == "" {
		t.Errorf("%+v, %v; want a verified backup", f, err)
	}

	before := len(w.proxy.Requests())
	w.updateIndex(w.plain)
	for _, r := range w.proxy.Requests()[before:] {
		if r.Method != "GET" {
			t.Errorf("%s %s, although nothing has changed", r.Method, r.URL)
		}
	}

	w.forge(index, w.keys[7], false)
	w.list(w.plain)
	w.forge(index, w.keys[7], true)
	w.list(w.trusting)
	w.updateIndex(w.trusting)
	w.list(w.plain)

	w.put(w.keys[3], "damaged")
	w.must(w.plain.Delete(t.Context(), w.keys[4]))
	w.must(w.plain.Delete(t.Context(), w.keys[5]+repository.SignatureSuffix))
	w.put(w.keys[6]+repository.SignatureSuffix, "forged")
	for _, change := range []func(){
		func() {},
		func() { w.updateIndex(w.trusting) },
		func() {
			w.put(index, "damaged")
			w.updateIndex(lyingOnce{w.plain, w.keys[8], new(atomic.Bool)})
		},
		func() { w.put(index, "damaged") },
	} {
		change()
		w.list(w.plain)
		w.list(w.trusting)
	}
	w.updateIndex(w.plain)
	if w.list(w.plain) >= len(w.keys) {
		t.Error("a damaged index was not replaced")
	}
}

// The archiver replaces the Idle after a reader has got the old one, but before it asks for the signature.
func TestAnIdleThatIsReplacedIsReadAgain(t *testing.T) {
	t.Parallel()
	w := newIndexedWeek(t)
	end := changelog.Mark{Revision: 30, To: time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)}
	replace := sync.OnceFunc(func() {
		w.must(changelog.Idle{ClusterID: indexedCluster, Lineage: "a", Since: end, Until: end}.Store(t.Context(), w.trusting))
	})
	f, err := repository.Age(t.Context(), repository.Signing{Trust: w.trust}.Repository(beforeIdleSignature{w.plain, replace}), "", time.Hour, 0, end.To)
	if !f.LogEnd.Equal(end.To) {
		t.Errorf("%+v, %v; want the end of the new Idle", f, err)
	}
}

type beforeIdleSignature struct {
	store.Store
	run func()
}

func (s beforeIdleSignature) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.HasSuffix(key, "idle.json"+repository.SignatureSuffix) {
		s.run()
	}
	body, size, err := s.Store.Get(ctx, key)
	return struct{ io.ReadCloser }{body}, size, err // as if the store kept no metadata
}

// withoutChecksums is a bucket with server-side encryption, whose ETags are not the MD5 of the objects. Its listing shows
// the object late as stored an hour later.
type withoutChecksums struct {
	store.Store
	late string
}

func (s withoutChecksums) List(ctx context.Context, prefix string) ([]store.Object, error) {
	all, err := s.Store.List(ctx, prefix)
	for i := range all {
		all[i].ETag += "-1"
		if all[i].Key == s.late {
			all[i].Modified = all[i].Modified.Add(time.Hour)
		}
	}
	return all, err
}

// A restore reads the object with the signature, so its copy in the metadata of a record must not hide damage.
func TestLongAnAttachedSignatureHidesNoDamage(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	w := newIndexedWeek(t)
	w.must(w.plain.Delete(t.Context(), changelog.Folder(indexedCluster)+"index.zst"))
	signature := w.keys[3] + repository.SignatureSuffix
	trusting := repository.Signing{Trust: w.trust}.Repository
	stored, err := w.plain.Stat(t.Context(), signature)
	w.must(err)
	w.put(signature, strings.Repeat("x", int(stored.Size)))
	w.list(w.trusting)
	w.list(trusting(withoutChecksums{w.plain, signature}))
	w.must(w.plain.Delete(t.Context(), signature))
	w.list(w.trusting)
	w.list(trusting(withoutChecksums{w.plain, ""}))
}

func TestABucketWithoutChecksumsHasAnIndex(t *testing.T) {
	t.Parallel()
	w := newIndexedWeek(t)
	repo := withoutChecksums{w.plain, ""}
	w.updateIndex(repo)
	if n := w.list(repo); n >= len(w.keys) {
		t.Errorf("%d requests for %d backups", n, len(w.keys))
	}
}
