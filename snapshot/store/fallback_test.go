package store_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func variableMap(text string) map[string]string {
	values := map[string]string{}
	for variable := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	return values
}

func TestOnlyTheRoleOfTheMachineRanksBelowTheFallback(t *testing.T) {
	const (
		inFile = "aws_access_key_id = FILE\naws_secret_access_key = s\n"
		ofJob  = "AWS_ACCESS_KEY_ID=JOB AWS_SECRET_ACCESS_KEY=s AWS_REGION=job-1"
	)
	for name, tc := range map[string]struct{ env, config, fallback, key, region string }{
		"nothing else":               {"", "", ofJob, "JOB", "job-1"},
		"a profile without keys":     {"", "[default]\nregion = eu-1\n", ofJob, "JOB", "job-1"},
		"variables":                  {"AWS_ACCESS_KEY_ID=ENV AWS_SECRET_ACCESS_KEY=s", "", ofJob, "ENV", "job-1"},
		"a named profile":            {"AWS_PROFILE=own", "[profile own]\n" + inFile, ofJob, "FILE", "job-1"},
		"the default profile":        {"", "[default]\n" + inFile, ofJob, "FILE", "job-1"},
		"a fallback with a profile":  {"", "[profile job]\n" + inFile, "AWS_PROFILE=job", "FILE", "us-east-1"},
		"a fallback without keys":    {"", "[default]\n" + inFile, "AWS_REGION=job-1", "FILE", "job-1"},
		"a fallback that has a role": {"", "", "AWS_REGION=job-1", "MACHINE", "job-1"},
	} {
		t.Run(name, func(t *testing.T) {
			mock := &awsMock{}
			server := httptest.NewServer(mock)
			defer server.Close()
			clearCredentials(t)
			t.Setenv("AWS_CONFIG_FILE", writeFile(t, tc.config))
			for name, value := range variableMap(tc.env) {
				t.Setenv(name, value)
			}
			opts := store.Options{MetadataEndpoint: server.URL, Endpoint: server.URL, Proxy: server.URL, Getenv: os.Getenv, Fallback: variableMap(tc.fallback)}
			put(t, open(t, "s3://bkt/", opts), "x", nil)
			got := fmt.Sprint(mock.signature.Load())
			if !strings.Contains(got, "="+tc.key+"/") || !strings.Contains(got, "/"+tc.region+"/") || mock.askedRole.Load() != (tc.key == "MACHINE") {
				t.Errorf("got %s, want %s in %s; asked for the role of the machine: %t", got, tc.key, tc.region, mock.askedRole.Load())
			}
		})
	}
}

func TestTheFallbackNamesTheEndpointAndItsAuthority(t *testing.T) {
	url, ca := serveTLS(t, (&awsMock{}).ServeHTTP)
	clearCredentials(t)
	fallback := variableMap("AWS_ACCESS_KEY_ID=JOB AWS_SECRET_ACCESS_KEY=s AWS_EC2_METADATA_DISABLED=true AWS_ENDPOINT_URL=" + url + " AWS_CA_BUNDLE=" + ca)
	s := open(t, "s3://bkt/", store.Options{MetadataDisabled: true, Fallback: fallback})
	if "https://"+store.Server(s) != url {
		t.Fatalf("the server is %s", store.Server(s))
	}
	put(t, s, "x", nil)
}

func TestAzureUsesTheFallbackWithoutAnAccount(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for own, want := range map[string]string{"": "SharedKey job:", "AZURE_STORAGE_ACCOUNT=own AZURE_STORAGE_KEY=a2V5": "SharedKey own:"} {
		var signature atomic.Value
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			signature.Store(r.Header.Get("Authorization"))
			w.WriteHeader(http.StatusNotFound)
		}))
		t.Cleanup(server.Close)
		s := open(t, "azblob://box/", store.Options{
			AzureEndpoint: server.URL, Getenv: func(name string) string { return variableMap(own)[name] },
			Fallback: variableMap("AZURE_STORAGE_CONNECTION_STRING=AccountName=job;AccountKey=a2V5"),
		})
		_, _ = s.Stat(t.Context(), "x") // only the request matters
		if got := fmt.Sprint(signature.Load()); !strings.HasPrefix(got, want) {
			t.Errorf("with %q: got %s, want %s", own, got, want)
		}
	}
}
