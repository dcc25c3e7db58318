//go:build full

package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestSuiteOnOtherServers(t *testing.T) {
	for name, start := range s3test.Others() {
		t.Run(name, func(t *testing.T) {
			server := start(t)
			server.Setenv(t)
			runSuite(t, func(t *testing.T) store.Store { return openS3(t, server, "repo/") })
			t.Run("locks and versions", func(t *testing.T) { testLocksAndVersions(t, server) })
			t.Run("uploads of other runs", func(t *testing.T) { testUploadsOfOtherRuns(t, server) })
			t.Run("few requests to delete", func(t *testing.T) { testFewRequestsToDelete(t, server) })
		})
	}
}

func TestSuiteOnMinIOWithTLS(t *testing.T) {
	ca := certs.NewCA(t)
	server := s3test.StartMinIO(t, ca)
	server.Setenv(t)
	t.Setenv("AWS_CA_BUNDLE", ca.File)
	runSuite(t, func(t *testing.T) store.Store { return openS3(t, server, "repo/") })
	t.Run("locks and versions", func(t *testing.T) { testLocksAndVersions(t, server) })
	t.Run("uploads of other runs", func(t *testing.T) { testUploadsOfOtherRuns(t, server) })
}

func testLocksAndVersions(t *testing.T, server *s3test.Server) {
	s := open(t, "s3://"+server.LockedBucket(t)+"/p/", store.Options{Endpoint: server.URL})
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	for key, want := range map[string]store.Lock{"free": {}, "held": {LegalHold: true}, "locked": {Until: until}, "both": {Until: until, LegalHold: true}} {
		put(t, s, key, []byte("{}"))
		if err := s.SetLock(t.Context(), key, want); err != nil {
			t.Errorf("lock %s: %v", key, err)
		}
		if got, err := s.Locked(t.Context(), key); err != nil || got.LegalHold != want.LegalHold || !got.Until.Equal(want.Until) {
			t.Errorf("%s: got %+v, %v", key, got, err)
		}
	}
	if store.VersionAdvice(t.Context(), s) == "" {
		t.Error("the versions were not noticed")
	}
}

func testUploadsOfOtherRuns(t *testing.T, server *s3test.Server) {
	ours, theirs, core := server.Bucket(t), server.Bucket(t), minio.Core{Client: server.Client(t)}
	for bucket, key := range map[string]string{ours: "p/ours", theirs: "p/theirs"} {
		id, err := core.NewMultipartUpload(t.Context(), bucket, key, minio.PutObjectOptions{})
		if err == nil {
			_, err = core.PutObjectPart(t.Context(), bucket, key, id, 1, strings.NewReader("x"), 1, minio.PutObjectPartOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, prefix := range []string{"", "p/"} {
		uploads, err := open(t, "s3://"+ours+"/"+prefix, store.Options{Endpoint: server.URL}).Uploads(t.Context(), "")
		if err != nil || len(uploads) != 1 || prefix+uploads[0].Key != "p/ours" || store.IsOlder(uploads[0].Started, time.Now(), time.Hour) {
			t.Errorf("below %q: got %v, %v; want one recent upload", prefix, uploads, err)
		}
	}
}

func testFewRequestsToDelete(t *testing.T, server *s3test.Server) {
	proxy := faultproxy.NewHTTP(t, server.URL)
	s := open(t, bucketURL(t, server), store.Options{Endpoint: proxy.URL})
	groups := [][]string{{"a.json", "a.db"}, {"b.json", "b.db"}, {"c.json", "c.db"}}
	for _, group := range groups {
		put(t, s, group[0], []byte("{}"))
		put(t, s, group[1], []byte("x"))
	}
	before := len(proxy.Requests())
	for _, group := range groups {
		if lock, err := s.Locked(t.Context(), group[0]); err != nil || lock != (store.Lock{}) {
			t.Errorf("got %+v, %v", lock, err)
		}
	}
	if _, err := store.DeleteAll(t.Context(), s, groups); err != nil {
		t.Error(err)
	}
	if asked := proxy.Requests()[before:]; len(asked) != 3 {
		t.Errorf("%d requests, want one about locks and two batches", len(asked))
	}
	wantEmpty(t, s)
}
