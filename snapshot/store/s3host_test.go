package store_test

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A proxy that refuses everything shows the host of a request.
func TestTheHostsOfAWS(t *testing.T) {
	for name, tc := range map[string]struct{ variable, ofJob, bucket, region, want string }{
		"the default":           {"", "", "bkt", "eu-west-1", "bkt.s3.eu-west-1.amazonaws.com"},
		"no region":             {"", "", "bkt", "", "bkt.s3.amazonaws.com"},
		"a bucket with a dot":   {"", "", "b.kt", "eu-west-1", "s3.eu-west-1.amazonaws.com"},
		"dual-stack":            {"AWS_USE_DUALSTACK_ENDPOINT", "", "bkt", "eu-west-1", "bkt.s3.dualstack.eu-west-1.amazonaws.com"},
		"FIPS":                  {"AWS_USE_FIPS_ENDPOINT", "", "bkt", "us-east-2", "bkt.s3-fips.us-east-2.amazonaws.com"},
		"what init has stored":  {"", "AWS_USE_FIPS_ENDPOINT", "bkt", "us-east-2", "bkt.s3-fips.us-east-2.amazonaws.com"},
		"China":                 {"", "", "bkt", "cn-north-1", "bkt.s3.cn-north-1.amazonaws.com.cn"},
		"another domain":        {"", "", "bkt", "eusc-de-east-1", "bkt.s3.eusc-de-east-1.amazonaws.eu"},
		"a new region":          {"", "", "bkt", "eu-east-9", "bkt.s3.eu-east-9.amazonaws.com"},
		"a dot in a new region": {"", "", "b.kt", "eu-east-9", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Value
			asked.Store("")
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				asked.Store(strings.TrimSuffix(r.Host, ":443"))
				w.WriteHeader(http.StatusForbidden)
			}))
			defer proxy.Close()
			clearCredentials(t)
			t.Setenv("AWS_ACCESS_KEY_ID", "id")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
			t.Setenv(cmp.Or(tc.variable, "UNUSED"), "true")
			opts := store.Options{Region: tc.region, Proxy: proxy.URL, MetadataDisabled: true, Fallback: map[string]string{tc.ofJob: "true"}}
			s, err := store.Open(t.Context(), "s3://"+tc.bucket+"/", opts)
			if err == nil {
				_, err = s.Stat(t.Context(), "key")
			}
			if got := asked.Load(); got != tc.want || err == nil {
				t.Errorf("asked for %q, want %q: %v", got, tc.want, err)
			}
		})
	}
}
