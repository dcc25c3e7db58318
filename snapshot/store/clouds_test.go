package store_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestGoogleJoinsPartsWithoutChecksums(t *testing.T) {
	server := startS3(t)
	endpoint := intercept(t, server.URL, func(w http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		isRefused := r.Method == http.MethodPost && bytes.Contains(body, []byte("<Checksum"))
		if isRefused {
			http.Error(w, "<Error><Code>MalformedCompleteMultipartUploadRequest</Code></Error>", http.StatusBadRequest)
		}
		// Unlike Google, this server would insist on the checksums that it has seen.
		r.Header = http.Header{"X-Amz-Content-Sha256": r.Header["X-Amz-Content-Sha256"]}
		r.Header = signer.SignV4(*r, server.AccessKey, server.SecretKey, "", "us-east-1").Header
		return isRefused
	})
	s, data := open(t, bucketURL(t, server), quick(endpoint)), random(t, 7<<20)
	put(t, s, "x", data)
	if got, err := get(s, t.Context(), "x"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

func TestARefusedWriteOfTheSameContentSucceeds(t *testing.T) {
	server := startS3(t)
	for _, rule := range []faultproxy.Rule{
		{Method: http.MethodPut, Status: 409, Code: "ObjectLockedByBucketPolicy"},
		{Method: http.MethodPut, Status: 403, Code: "RetentionPolicyNotMet"},
	} {
		proxy := faultproxy.NewHTTP(t, server.URL)
		testWriteOnce(t, open(t, bucketURL(t, server), quick(proxy.URL)), func() { proxy.Add(rule) })
	}
}

// testWriteOnce writes to a store that refuses all writes after protect.
func testWriteOnce(t *testing.T, s store.Store, protect func()) {
	objects := map[string][]byte{"small": random(t, 10), "large": random(t, 7<<20)}
	for key, data := range objects {
		put(t, s, key, data)
	}
	protect()
	for key, data := range objects {
		if n, err := s.Put(t.Context(), key, bytes.NewReader(data), store.PutOptions{}); err != nil || n != int64(len(data)) {
			t.Errorf("%s again: %d bytes, %v", key, n, err)
		}
		data[len(data)-1]++
		for _, key := range []string{key, "missing"} {
			if _, err := s.Put(t.Context(), key, bytes.NewReader(data), store.PutOptions{}); !errors.Is(err, store.ErrProtected) {
				t.Errorf("%s with other content: %v", key, err)
			}
		}
	}
}

func TestABusyTokenServiceIsRetried(t *testing.T) {
	need.FirstTier(t)
	var refusals atomic.Int32
	busy := func(status int, next http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/token") && refusals.Add(-1) >= 0 {
				w.WriteHeader(status)
				return
			}
			next(w, r)
		}
	}
	pod := httptest.NewServer(busy(503, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"AccessKeyId": "K", "SecretAccessKey": "s"}`)
	}))
	defer pod.Close()
	clearCredentials(t)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", pod.URL+"/token")
	azure := func(status int, variable string) store.Options {
		url, ca := serveTLS(t, busy(status, entra))
		return store.Options{AzureEndpoint: url, CAFile: ca, Proxy: "none", Getenv: variables(variable,
			"AZURE_CLIENT_ID=known-"+rand.Text(), "AZURE_TENANT_ID=tenant", "AZURE_AUTHORITY_HOST="+url, "AZURE_POD_IDENTITY_AUTHORITY_HOST="+url)}
	}
	for location, opts := range map[string]store.Options{
		"s3://pod/":           {Endpoint: pod.URL, MetadataDisabled: true},
		"azblob://managed/":   azure(410, ""),
		"azblob://principal/": azure(503, "AZURE_CLIENT_SECRET=hunter2"),
	} {
		refusals.Store(6) // twice what the libraries try
		opts.RetryFor = time.Nanosecond
		if _, err := store.Open(t.Context(), location, opts); !store.IsTransient(err) || errors.Is(err, store.ErrConfig) {
			t.Errorf("%s without time to wait: %v", location, err)
		}
		opts.RetryFor = 5 * time.Minute
		if _, err := store.Open(t.Context(), location, opts); err != nil {
			t.Errorf("%s: %v", location, err)
		}
	}
}

func TestUnsupportedAzureCredentialsAreNamed(t *testing.T) {
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-ms-error-code", "AuthenticationFailed")
		entra(w, r)
	})
	for says, variable := range map[string]string{
		"AZURE_CLIENT_CERTIFICATE_PATH is not supported": "AZURE_CLIENT_CERTIFICATE_PATH=client.pem",
		"az login":     "AZURE_CLIENT_ID=other",
		"two accounts": "AZURE_STORAGE_SAS_TOKEN=sig=x",
	} {
		s, err := store.Open(t.Context(), "azblob://backups/", store.Options{AzureEndpoint: url, CAFile: ca, Proxy: "none", Getenv: variables(
			variable, "AZURE_CLIENT_ID=known", "AZURE_AUTHORITY_HOST="+url, "AZURE_POD_IDENTITY_AUTHORITY_HOST="+url)})
		if err == nil {
			_, err = s.Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
		}
		if got := fmt.Sprint(err, hint.Of(err)); !strings.Contains(got, says) {
			t.Errorf("want %q, got %s", says, got)
		}
	}
}
