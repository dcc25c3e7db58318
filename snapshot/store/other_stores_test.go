package store_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// intercept returns the URL of a proxy that forwards the requests for which answer returns false.
func intercept(t *testing.T, server string, answer func(http.ResponseWriter, *http.Request) bool) string {
	t.Helper()
	target, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !answer(w, r) {
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// rclone treats a request for a lock as one for the object, and reports an empty list of uploads as an error.
// A lock is therefore read before it is set: setting it could replace the backup.
func TestAStoreThatIgnoresRequestsForLocks(t *testing.T) {
	server := startS3(t)
	endpoint := intercept(t, server.URL, func(w http.ResponseWriter, r *http.Request) bool {
		switch query := r.URL.Query(); {
		case query.Has("retention") || query.Has("legal-hold"):
			if r.Method == http.MethodPut {
				t.Errorf("%s overwrites the object", r.URL)
			}
			fmt.Fprint(w, "{}")
		case query.Has("uploads"):
			http.Error(w, "<Error><Code>NoSuchUpload</Code></Error>", http.StatusNotFound)
		default:
			return false
		}
		return true
	})
	place := "s3://" + server.LockedBucket(t) + "/p/"
	direct, err := store.Open(t.Context(), place, store.Options{Endpoint: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(t.Context(), place, store.Options{Endpoint: endpoint, RetryFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]store.Lock{"free": {}, "held": {LegalHold: true}, "locked": {Until: time.Now().Add(time.Hour).Truncate(time.Second)}} {
		put(t, s, key, []byte("{}"))
		if err := s.SetLock(t.Context(), key, want); (err == nil) != (key == "free") {
			t.Errorf("lock %s: %v", key, err)
		}
		if err := direct.SetLock(t.Context(), key, want); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Locked(t.Context(), key); err != nil || got.LegalHold != want.LegalHold || !got.Until.Equal(want.Until) {
			t.Errorf("%s: got %+v, %v", key, got, err)
		}
	}
	if uploads, err := s.Uploads(t.Context(), ""); err != nil || len(uploads) > 0 {
		t.Errorf("got %v, %v", uploads, err)
	}
}

// MinIO lists the uploads of one key or of all buckets, but not those below a prefix.
func TestUnfinishedUploadsAreFoundInMinIO(t *testing.T) {
	server := startS3(t)
	endpoint := intercept(t, server.URL, func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("Server", "MinIO")
		switch query := r.URL.Query(); {
		case query.Has("uploads") && query.Get("prefix") == "":
			fmt.Fprint(w, `<ListMultipartUploadsResult><Upload><Key>p/ours</Key></Upload><Upload><Key>q/theirs</Key></Upload>`+
				`<Upload><Key>p/in-another-bucket</Key></Upload></ListMultipartUploadsResult>`)
		case query.Has("uploads") && strings.HasSuffix(query.Get("prefix"), "/"):
			fmt.Fprint(w, `<?xml version="1.0"?><ListMultipartUploadsResult></ListMultipartUploadsResult>`)
		default:
			return false
		}
		return true
	})
	bucket, core := server.Bucket(t), minio.Core{Client: server.Client(t)}
	for _, key := range []string{"p/ours", "q/theirs"} {
		if _, err := core.NewMultipartUpload(t.Context(), bucket, key, minio.PutObjectOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := store.Open(t.Context(), "s3://"+bucket+"/p/", store.Options{Endpoint: endpoint})
	if err != nil {
		t.Fatal(err)
	}
	if uploads, err := s.Uploads(t.Context(), ""); err != nil || len(uploads) != 1 || uploads[0].Key != "ours" {
		t.Errorf("got %v, %v", uploads, err)
	}
}

// A bucket with a default retention locks each new object, and refuses to weaken that lock.
func TestALockThatExistsAlreadyCounts(t *testing.T) {
	server := startS3(t)
	proxy := faultproxy.NewHTTP(t, server.URL)
	s, err := store.Open(t.Context(), "s3://"+server.LockedBucket(t)+"/p/", store.Options{Endpoint: proxy.URL})
	if err != nil {
		t.Fatal(err)
	}
	put(t, s, "x", []byte("x"))
	lock := func(d time.Duration, hold bool) error {
		return s.SetLock(t.Context(), "x", store.Lock{Until: time.Now().Add(d), LegalHold: hold})
	}
	if err := lock(2*time.Hour, false); err != nil {
		t.Fatal(err)
	}
	proxy.Add(faultproxy.Rule{Method: http.MethodPut, Path: "retention", Status: 400, Code: "InvalidRequest"})
	if err := lock(time.Hour, true); err != nil {
		t.Errorf("a shorter lock: %v", err)
	}
	if l, err := s.Locked(t.Context(), "x"); err != nil || !l.LegalHold {
		t.Errorf("got %+v, %v; want a legal hold", l, err)
	}
	if err := lock(3*time.Hour, false); err == nil || !strings.Contains(err.Error(), "locked only until") {
		t.Errorf("a longer lock: %v", err)
	}
}

func TestAccessKeysMayEndWithALineBreak(t *testing.T) {
	server := startS3(t)
	t.Setenv("AWS_ACCESS_KEY_ID", server.AccessKey+"\n")
	t.Setenv("AWS_SECRET_ACCESS_KEY", server.SecretKey+"\r\n")
	s, err := store.Open(t.Context(), bucketURL(t, server), store.Options{Endpoint: server.URL, RetryFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	put(t, s, "x", []byte("x"))
}

// SeaweedFS has its own code for an object without a legal hold. Any other 404 says nothing about the lock.
func TestAnUnknownAnswerAboutALockIsNeverUnlocked(t *testing.T) {
	server := startS3(t)
	location, until := "s3://"+server.LockedBucket(t)+"/p/", time.Now().Add(time.Hour).Truncate(time.Second)
	direct := open(t, location, quick(server.URL))
	put(t, direct, "x", []byte("x"))
	if err := direct.SetLock(t.Context(), "x", store.Lock{Until: until}); err != nil {
		t.Fatal(err)
	}
	for rule, isKnown := range map[faultproxy.Rule]bool{
		{Path: "legal-hold", Status: 404, Code: "NoSuchObjectLegalHold"}: true,
		{Path: "object-lock", Status: 403}:                               true,
		{Path: "object-lock", Status: 500}:                               true,
		{Path: "legal-hold", Status: 404, Code: "NoSuchKey"}:             false,
		{Path: "retention", Status: 404, Code: "NotFound"}:               false,
		{Path: "retention", Status: 400, Code: "InvalidRequest"}:         false,
		{Path: "retention", Status: 403}:                                 false,
	} {
		proxy := faultproxy.NewHTTP(t, server.URL)
		proxy.Add(rule)
		lock, err := open(t, location, quick(proxy.URL)).Locked(t.Context(), "x")
		if (isKnown && (err != nil || !lock.Until.Equal(until))) || (!isKnown && (err == nil || errors.Is(err, store.ErrNotExist))) {
			t.Errorf("%+v: got %+v, %v", rule, lock, err)
		}
	}
}

func TestARefusedBatchIsDeletedObjectByObject(t *testing.T) {
	server := startS3(t)
	proxy := faultproxy.NewHTTP(t, server.URL)
	proxy.Add(faultproxy.Rule{Method: http.MethodPost, Status: 501, Code: "NotImplemented"})
	s := open(t, bucketURL(t, server), quick(proxy.URL))
	groups := [][]string{{"a.json", "a.db"}, {"b.json", "b.db"}, {"c.json", "c.db"}}
	for _, key := range slices.Concat(groups...) {
		put(t, s, key, []byte("x"))
	}
	proxy.Add(faultproxy.Rule{Method: http.MethodDelete, Path: "b.json", Status: 403})
	done, err := store.DeleteAll(t.Context(), s, groups)
	if !errors.Is(err, store.ErrDenied) || !done[0].Begun || done[1].Begun || done[2].Begun {
		t.Errorf("got %v, %v", done, err)
	}
	for _, key := range slices.Concat(groups[1:]...) {
		if _, err := s.Stat(t.Context(), key); err != nil {
			t.Error(err)
		}
	}
}
