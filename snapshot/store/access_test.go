package store_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func TestADeniedRequestNamesItsPossibleCauses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>")
	}))
	defer server.Close()
	const keys = "AWS_ACCESS_KEY_ID=hush AWS_SECRET_ACCESS_KEY=hush"
	const named = "http://s3.invalid" // the server is its proxy
	for name, tc := range map[string]struct {
		env, want, not string
		opts           store.Options
	}{
		"variables":     {keys, "endpoint " + server.URL + ", credentials from the variable AWS_ACCESS_KEY_ID", "--s3-addressing", store.Options{Endpoint: server.URL}},
		"a profile":     {"AWS_PROFILE=own", `the AWS profile "own" in `, "AWS_ACCESS_KEY_ID", store.Options{Endpoint: named}},
		"the job":       {"", "in job.env", "profile", store.Options{Endpoint: named, Fallback: variableMap(keys), FallbackFile: "job.env"}},
		"no encryption": {keys, "add --s3-sse s3", "session token", store.Options{Endpoint: named}},
		"a KMS":         {keys, "kms:GenerateDataKey", "add --s3-sse", store.Options{Endpoint: named, SSE: "kms:k"}},
		"a token":       {keys + " AWS_SESSION_TOKEN=hush", "remove AWS_SESSION_TOKEN", "job.env", store.Options{Endpoint: named, Fallback: variableMap(keys), FallbackFile: "job.env"}},
		"path style":    {keys, "--s3-addressing dns", "--s3-addressing path", store.Options{Endpoint: named}},
		"host style":    {keys, "--to-s3-addressing path", "addressing dns", store.Options{Endpoint: named, Addressing: "dns", FlagPrefix: "to-"}},
	} {
		t.Run(name, func(t *testing.T) {
			clearCredentials(t)
			t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[profile own]\naws_access_key_id = hush\naws_secret_access_key = hush\n"))
			for name, value := range variableMap(tc.env) {
				t.Setenv(name, value)
			}
			tc.opts.Proxy, tc.opts.Getenv, tc.opts.MetadataDisabled = server.URL, os.Getenv, true
			s := open(t, "s3://bkt/", tc.opts)
			_, err := s.Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
			if got := fmt.Sprintln(err, hint.Of(err)); !strings.Contains(got, tc.want) || strings.Contains(got, tc.not) || strings.Contains(got, "hush") {
				t.Errorf("want %q, and neither %q nor a key, in: %s", tc.want, tc.not, got)
			}
			if _, err := s.List(t.Context(), ""); strings.Contains(hint.Of(err), "s3-sse") {
				t.Errorf("a listing has no encryption header: %s", hint.Of(err))
			}
		})
	}
}

// A bucket with default SSE-KMS needs the permissions on its key, although no request names that key.
func TestADeniedRequestNamesThePermissionsOfTheKMS(t *testing.T) {
	t.Parallel()
	for message, blamesBucket := range map[string]bool{
		"Access Denied": true,
		"User: arn:aws:iam::1:user/u is not authorized to perform: kms:GenerateDataKey on resource: arn:aws:kms:r:1:key/k": false,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", message)
		}))
		t.Cleanup(server.Close)
		keys := variableMap("AWS_ACCESS_KEY_ID=hush AWS_SECRET_ACCESS_KEY=hush")
		s := open(t, "s3://bkt/", store.Options{Endpoint: server.URL, Getenv: func(name string) string { return keys[name] }, MetadataDisabled: true})
		_, err := s.Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
		if got := hint.Of(err); !strings.Contains(got, "kms:GenerateDataKey and kms:Decrypt") || strings.Contains(got, "s3:PutObject") != blamesBucket {
			t.Errorf("put after %q: %s", message, got)
		}
		if _, _, err := s.Get(t.Context(), "x"); !strings.Contains(hint.Of(err), "kms:Decrypt") {
			t.Errorf("get after %q: %s", message, hint.Of(err))
		}
	}
}

func TestOtherAzureCredentialsKeepTheEndpointOfTheFallback(t *testing.T) {
	t.Parallel()
	const endpoint = "http://127.0.0.1:1/job" // opening sends no request
	for own, origin := range map[string]string{
		"":                       "AZURE_STORAGE_CONNECTION_STRING in job.env",
		"AZURE_STORAGE_KEY=b3du": "the variable AZURE_STORAGE_KEY",
		"AZURE_STORAGE_ACCOUNT=job AZURE_STORAGE_SAS_TOKEN=sig=x": "the variable AZURE_STORAGE_SAS_TOKEN",
	} {
		got := store.AccessOf(open(t, "azblob://box/", store.Options{
			Getenv: func(name string) string { return variableMap(own)[name] }, FallbackFile: "job.env",
			Fallback: variableMap("AZURE_STORAGE_CONNECTION_STRING=AccountName=job;AccountKey=a2V5;BlobEndpoint=" + endpoint),
		}))
		if got.Endpoint != endpoint || got.Origin.Name != origin {
			t.Errorf("with %q: got %+v", own, got)
		}
	}
}
