package snapshot_test

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// bucket is a bucket whose objects a test damages.
type bucket struct {
	t      *testing.T
	client *minio.Client
	name   string
}

// segments returns the keys of the segments below a prefix without their endings, in the order of their revisions.
func (b *bucket) segments(prefix string) (keys []string) {
	b.t.Helper()
	for o := range b.client.ListObjects(b.t.Context(), b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			b.t.Fatal(o.Err)
		}
		if key, isData := strings.CutSuffix(o.Key, ".log.zst"); isData {
			keys = append(keys, key)
		}
	}
	return keys
}

func (b *bucket) get(key string) []byte {
	b.t.Helper()
	o, err := b.client.GetObject(b.t.Context(), b.name, key, minio.GetObjectOptions{})
	if err != nil {
		b.t.Fatal(err)
	}
	data, err := io.ReadAll(o)
	if err != nil {
		b.t.Fatal(err)
	}
	return data
}

func (b *bucket) put(key string, data []byte) {
	b.t.Helper()
	if _, err := b.client.PutObject(b.t.Context(), b.name, key, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bucket) remove(key string) {
	b.t.Helper()
	if err := b.client.RemoveObject(b.t.Context(), b.name, key, minio.RemoveObjectOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

// A restore refuses every segment that is not the one that was written, names it, and offers the last revision before it.
func TestLongDamagedSegmentsAreRefusedByName(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	b := &bucket{t, server.Client(t), server.Bucket(t)}
	do := func(args ...string) {
		t.Helper()
		if code, _, errs := clitest.Kit(t, args...); code != 0 {
			t.Fatalf("%v: exit code %d\n%s", args, code, errs)
		}
	}
	// Two clusters with a log of four segments, each of which has three revisions.
	for _, prefix := range []string{"prod", "other"} {
		cluster := etcdtest.Start(t, embedded.Options{})
		client := etcdtest.Client(t, cluster.Endpoints()...)
		for range 5 {
			for i := range 3 {
				if _, err := client.Put(t.Context(), fmt.Sprint("key", i), prefix); err != nil {
					t.Fatal(err)
				}
			}
			do("--endpoints", cluster.Endpoints()[0], "snapshot", "archive", "s3://"+b.name+"/"+prefix+"/", "--once", "--s3-endpoint", server.URL)
		}
	}
	all, others := b.segments("prod/"), b.segments("other/")
	if len(all) != 4 || len(others) != 4 {
		t.Fatalf("segments %q and %q, want 4 each", all, others)
	}
	data, manifest := func(key string) string { return key + ".log.zst" }, func(key string) string { return key + ".json" }
	bad := all[2]
	last := strings.TrimLeft(strings.Split(path.Base(all[1]), "-")[1], "0") // before the bad one
	for name, damage := range map[string]func(){
		"a changed bit": func() {
			raw := b.get(data(bad))
			raw[len(raw)/2] ^= 1
			b.put(data(bad), raw)
		},
		"truncated data":                  func() { raw := b.get(data(bad)); b.put(data(bad), raw[:len(raw)-1]) },
		"missing data":                    func() { b.remove(data(bad)) },
		"a missing segment":               func() { b.remove(data(bad)); b.remove(manifest(bad)) },
		"a damaged manifest":              func() { b.put(manifest(bad), []byte("{}")) },
		"the data of the one before":      func() { b.put(data(bad), b.get(data(all[1]))) },
		"the manifest of the one before":  func() { b.put(manifest(bad), b.get(manifest(all[1]))) },
		"the data of another cluster":     func() { b.put(data(bad), b.get(data(others[2]))) },
		"the manifest of another cluster": func() { b.put(manifest(bad), b.get(manifest(others[2]))) },
		"the segment of another cluster": func() {
			b.remove(data(bad))
			b.remove(manifest(bad))
			moved := path.Join(path.Dir(bad), path.Base(others[2]))
			b.put(data(moved), b.get(data(others[2])))
			b.put(manifest(moved), b.get(manifest(others[2])))
		},
	} {
		before := map[string][]byte{data(bad): b.get(data(bad)), manifest(bad): b.get(manifest(bad))}
		damage()
		code, _, errs := clitest.Kit(t, "snapshot", "restore", "s3://"+b.name+"/prod/", "--to-revision", "end", "--data-dir", filepath.Join(t.TempDir(), "x"), "--s3-endpoint", server.URL)
		named := slices.ContainsFunc(append(all[2:], others[2]), func(key string) bool { return strings.Contains(errs, path.Base(key)) })
		if code != 1 || !named || !strings.Contains(errs, "complete up to revision "+last+" (") {
			t.Errorf("%s: exit code %d; want 1 with the name of the segment and revision %s:\n%s", name, code, last, errs)
		}
		if name == "a changed bit" { // the next step works
			_, next, _ := strings.Cut(errs, "\n  etcdkit ")
			do(strings.Fields(next)...)
			if !strings.Contains(next, "--to-revision="+last+" ") {
				t.Errorf("the next step does not restore revision %s:\n%s", last, errs)
			}
		}
		do("snapshot", "restore", "s3://"+b.name+"/prod/", "--to-revision", last, "--data-dir", filepath.Join(t.TempDir(), "x"), "--s3-endpoint", server.URL)
		for _, key := range b.segments("prod/") {
			if !slices.Contains(all, key) {
				b.remove(data(key))
				b.remove(manifest(key))
			}
		}
		for key, raw := range before {
			b.put(key, raw)
		}
	}
	do("snapshot", "restore", "s3://"+b.name+"/prod/", "--to-revision", "end", "--data-dir", filepath.Join(t.TempDir(), "x"), "--s3-endpoint", server.URL)
}
