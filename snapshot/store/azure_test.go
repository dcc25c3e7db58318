package store_test

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// variables returns a Getenv that knows only these NAME=VALUE.
func variables(env ...string) func(string) string {
	return func(name string) string {
		for _, variable := range env {
			if value, ok := strings.CutPrefix(variable, name+"="); ok {
				return value
			}
		}
		return ""
	}
}

func writeFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// serveTLS starts a server, and returns its URL and the file with its certificate.
func serveTLS(t *testing.T, handler http.HandlerFunc) (url, caFile string) {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	return server.URL, writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
}

// openAzureMock opens a container at a handler, with a SAS token.
func openAzureMock(t *testing.T, handler http.HandlerFunc) store.Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return open(t, "azblob://backups/p/", store.Options{
		AzureEndpoint: server.URL, RetryFor: time.Millisecond, FlagPrefix: "to-", Getenv: variables("AZURE_STORAGE_SAS_TOKEN=sv=1&sig=hunter2"),
	})
}

func TestAzureSettingsAreCheckedWithoutShowingThem(t *testing.T) {
	const account = "AZURE_STORAGE_ACCOUNT=prod"
	for says, env := range map[string][]string{
		"account is unknown":  {"AZURE_STORAGE_KEY=hunter2"},
		"invalid name":        {"AZURE_STORAGE_ACCOUNT=hunter2==", "AZURE_STORAGE_KEY=prod"},
		"not valid Base64":    {account, "AZURE_STORAGE_KEY=hunter2"},
		"token in AZURE_STOR": {account, "AZURE_STORAGE_SAS_TOKEN=sv=hunter2"},
		"has no AccountKey":   {"AZURE_STORAGE_CONNECTION_STRING=DefaultEndpointsProtocol=hunter2"},
		"needs an https://":   {account},
	} {
		_, err := store.Open(t.Context(), "azblob://backups/", store.Options{AzureEndpoint: "http://127.0.0.1:1", Getenv: variables(env...)})
		if !errors.Is(err, store.ErrConfig) || !strings.Contains(err.Error(), says) || strings.Contains(err.Error()+hint.Of(err), "hunter2") {
			t.Errorf("want %q, got %v", says, err)
		}
	}
	for _, location := range []string{"azblob://", "azblob://Backups/", "azblob://backups/?sig=hunter2", "azblob://prod.example/backups/", "azblob:backups/", "azblob:/backups/"} {
		if _, err := store.Open(t.Context(), location, store.Options{}); !errors.Is(err, store.ErrConfig) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", location, err)
		}
	}
	if err := (store.Options{AzureEndpoint: "https://prod.example/?sig=hunter2"}).Check(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("an endpoint with a token: %v", err)
	}
	for want, variable := range map[string]string{ // opening with a key sends no request
		"prod.blob.core.windows.net": account,
		"prod.blob.cloud.example":    "AZURE_STORAGE_CONNECTION_STRING=AccountName=prod;AccountKey=a2V5;EndpointSuffix=cloud.example",
	} {
		if got := store.Server(open(t, "azblob://backups/", store.Options{Getenv: variables(variable, "AZURE_STORAGE_KEY=a2V5\n")})); got != want {
			t.Errorf("got server %s, want %s", got, want)
		}
	}
}

func TestAzureErrorsNameTheCause(t *testing.T) {
	for _, tc := range []struct {
		status     int
		code, hint string
		is         error
	}{
		{404, "ContainerNotFound", "create container", store.ErrNoBucket},
		{404, "", "--to-azure-endpoint", store.ErrForeign},
		{200, "", "proxy", store.ErrForeign},
		{403, "AuthenticationFailed", "AZURE_STORAGE_SAS_TOKEN", store.ErrDenied},
		{403, "AuthorizationPermissionMismatch", "permission to delete", store.ErrDenied},
		{409, "BlobImmutableDueToPolicy", "", store.ErrProtected},
		{409, "BlobImmutableDueToLegalHold", "", store.ErrProtected},
		{503, "ServerBusy", "kept failing", nil},
	} {
		err := openAzureMock(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("x-ms-error-code", tc.code)
			w.WriteHeader(tc.status)
			if tc.code != "" {
				fmt.Fprintf(w, "\ufeff<Error><Code>%s</Code><Message>No.\nRequestId:1</Message><Detail>%s</Detail></Error>", tc.code, r.URL.Query().Get("sig"))
			}
		}).Delete(t.Context(), "x")
		if err == nil || (tc.is != nil && !errors.Is(err, tc.is)) || !strings.Contains(hint.Of(err), tc.hint) || store.IsTransient(err) != (tc.is == nil) {
			t.Errorf("%d %s: %v; hint %q", tc.status, tc.code, err, hint.Of(err))
		} else if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s shows too much: %v", tc.code, err)
		}
	}
	_, err := openAzureMock(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }).List(t.Context(), "")
	if !errors.Is(err, store.ErrUnreachable) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a broken connection: %v", err)
	}
}

func TestAzureListingsFollowTheirPages(t *testing.T) {
	page := func(next, blobs string) string {
		return "<EnumerationResults><Blobs>" + blobs + "</Blobs><NextMarker>" + next + "</NextMarker></EnumerationResults>"
	}
	const folder = "<Blob><Name>p/a</Name><Properties><ResourceType>directory</ResourceType></Properties></Blob>"
	for want, pages := range map[string]map[string]string{
		"[a-b a/c]": {"": page("1", folder+"<Blob><Name>p/a/c</Name></Blob>"), "1": page("2", ""), "2": page("", "<Blob><Name>p/a-b</Name></Blob>")},
		"repeats":   {"": page("1", ""), "1": page("1", "")},
		"not come":  {"": "<html>Please sign in</html>"},
	} {
		objects, err := openAzureMock(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, pages[r.URL.Query().Get("marker")]) }).List(t.Context(), "")
		var keys []string
		for _, o := range objects {
			keys = append(keys, o.Key)
		}
		if !strings.Contains(fmt.Sprint(keys, err), want) {
			t.Errorf("got %v, %v; want %s", keys, err, want)
		}
	}
}

func TestAzureShowsLocksAndVersions(t *testing.T) {
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	s := openAzureMock(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("x-ms-blob-type", "BlockBlob")
		w.Header().Set("x-ms-immutability-policy-until-date", until.UTC().Format(http.TimeFormat))
		w.Header().Set("x-ms-legal-hold", "true")
		w.Header().Set("x-ms-version-id", "2026-01-01T00:00:00.0000000Z")
	})
	if lock, err := s.Locked(t.Context(), "x"); err != nil || !lock.LegalHold || !lock.Until.Equal(until) || store.VersionAdvice(t.Context(), s) == "" {
		t.Errorf("got %+v, %v, advice %q", lock, err, store.VersionAdvice(t.Context(), s))
	}
}

// entra is Microsoft Entra ID, the metadata service of a machine, and a storage account that accepts their token.
func entra(w http.ResponseWriter, r *http.Request) {
	proof := r.FormValue("client_assertion") + r.FormValue("client_secret")
	isForStorage := strings.HasPrefix(r.FormValue("scope")+r.FormValue("resource"), "https://storage.azure.com")
	isKnown := strings.HasPrefix(r.FormValue("client_id"), "known")
	switch tenant := "https://" + r.Host + "/tenant"; {
	case strings.HasSuffix(r.URL.Path, "/openid-configuration"):
		fmt.Fprintf(w, `{"token_endpoint": %q, "authorization_endpoint": %q, "issuer": %q}`, tenant+"/token", tenant+"/authorize", tenant+"/v2.0")
	case strings.HasSuffix(r.URL.Path, "/token") && isForStorage && isKnown && (proof == "hunter2" || r.Header.Get("Metadata") == "true"):
		fmt.Fprint(w, `{"access_token": "granted", "expires_in": 3600, "token_type": "Bearer"}`)
	case strings.HasSuffix(r.URL.Path, "/token"):
		http.Error(w, `{"error": "invalid_request", "error_description": "Identity not found"}`, http.StatusBadRequest)
	case r.Header.Get("Authorization") == "Bearer granted":
		w.WriteHeader(http.StatusCreated)
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

func TestAzureIdentities(t *testing.T) {
	url, ca := serveTLS(t, entra)
	for kind, variable := range map[string]string{
		"workload identity": "AZURE_FEDERATED_TOKEN_FILE=" + writeFile(t, "hunter2"),
		"service principal": "AZURE_CLIENT_SECRET=hunter2",
		"managed identity":  "",
	} {
		for _, client := range []string{"known", "other"} {
			s, err := store.Open(t.Context(), "azblob://backups/", store.Options{AzureEndpoint: url, CAFile: ca, Proxy: "none", Getenv: variables(
				variable, "AZURE_CLIENT_ID="+client+"-"+kind[:4], "AZURE_TENANT_ID=tenant", "AZURE_AUTHORITY_HOST="+url, "AZURE_POD_IDENTITY_AUTHORITY_HOST="+url)})
			if err == nil {
				_, err = s.Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
			}
			text := fmt.Sprint(err)
			t.Log(text)
			isExplained := errors.Is(err, store.ErrConfig) && strings.Contains(text, kind) && !strings.Contains(text, "\n") && !strings.Contains(text, "hunter2")
			if (client == "known" && err != nil) || (client != "known" && !isExplained) {
				t.Errorf("%s of client %s: %v", kind, client, err)
			}
		}
	}
}
