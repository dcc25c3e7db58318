//go:build full

package store_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/lease"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/azuretest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

func TestSuiteOnAzurite(t *testing.T) {
	server := azuretest.Start(t)
	opts := store.Options{AzureEndpoint: server.URL, Getenv: variables(server.Environ()...), RetryFor: time.Minute}
	runSuite(t, func(t *testing.T) store.Store { return open(t, "azblob://"+server.Container(t)+"/repo/", opts) })
	for name, test := range map[string]func(*testing.T, *azuretest.Server, string, store.Options){
		"credentials": testAzureCredentials, "protected and archived blobs": testProtectedBlobs, "broken connections": testAzureRetries,
		"an immutability policy": testImmutableBlobs,
	} {
		t.Run(name, func(t *testing.T) { test(t, server, server.Container(t), opts) })
	}
	if _, err := open(t, "azblob://missing/", opts).Stat(t.Context(), "x"); !errors.Is(err, store.ErrNoBucket) {
		t.Errorf("in a missing container: %v", err)
	}
}

func testAzureCredentials(t *testing.T, server *azuretest.Server, container string, _ store.Options) {
	token := func(rights sas.ContainerPermissions) string {
		key, err := blob.NewSharedKeyCredential(azuretest.Account, server.Key)
		if err != nil {
			t.Fatal(err)
		}
		query, err := sas.BlobSignatureValues{Version: "2021-12-02", ContainerName: container, Permissions: rights.String(), ExpiryTime: time.Now().UTC().Add(time.Hour)}.SignWithSharedKey(key)
		if err != nil {
			t.Fatal(err)
		}
		return query.Encode()
	}
	all, endpoint := token(sas.ContainerPermissions{Read: true, Write: true, Delete: true, List: true}), "AZURE_STORAGE_SERVICE_ENDPOINT="+server.URL
	for name, tc := range map[string]struct {
		env  []string
		hint string // "" means that it works
	}{
		"a connection string": {[]string{"AZURE_STORAGE_CONNECTION_STRING=AccountName=etcdkit;AccountKey=" + server.Key + ";BlobEndpoint=" + server.URL + ";\r\n"}, ""},
		"one with a token":    {[]string{"AZURE_STORAGE_CONNECTION_STRING=BlobEndpoint=" + server.URL + "/;SharedAccessSignature=" + all}, ""},
		"a token":             {[]string{endpoint, "AZURE_STORAGE_SAS_TOKEN=?" + all}, ""},
		"a token to read":     {[]string{endpoint, "AZURE_STORAGE_SAS_TOKEN=" + token(sas.ContainerPermissions{Read: true})}, "permission to write"},
		"a wrong key":         {[]string{endpoint, "AZURE_STORAGE_ACCOUNT=etcdkit", "AZURE_STORAGE_KEY=d3Jvbmc="}, "AZURE_STORAGE_KEY"},
	} {
		s := open(t, "azblob://"+container+"/", store.Options{Getenv: variables(tc.env...)})
		_, err := s.Put(t.Context(), "x", bytes.NewReader(make([]byte, store.MinPartSize+1)), store.PutOptions{PartSize: store.MinPartSize})
		if err == nil {
			_, err = s.List(t.Context(), "")
		}
		if (tc.hint == "" && err != nil) || (tc.hint != "" && (!errors.Is(err, store.ErrDenied) || !strings.Contains(hint.Of(err), tc.hint) || strings.Contains(err.Error(), "sig="))) {
			t.Errorf("%s: %v; hint %q", name, err, hint.Of(err))
		}
	}
}

func testProtectedBlobs(t *testing.T, server *azuretest.Server, container string, opts store.Options) {
	s, blobs := open(t, "azblob://"+container+"/", opts), server.Client.ServiceClient().NewContainerClient(container)
	for _, key := range []string{"archived", "leased", "with-snapshot"} {
		put(t, s, key, []byte("x"))
	}
	holder, err := lease.NewBlobClient(blobs.NewBlobClient("leased"), nil)
	if err == nil {
		_, err = holder.AcquireLease(t.Context(), -1, nil)
	}
	_, snapshotErr := blobs.NewBlobClient("with-snapshot").CreateSnapshot(t.Context(), nil)
	_, tierErr := blobs.NewBlobClient("archived").SetTier(t.Context(), blob.AccessTierArchive, nil)
	if err := errors.Join(err, snapshotErr, tierErr); err != nil {
		t.Fatal(err)
	}
	if objects, err := s.List(t.Context(), ""); err != nil || len(objects) != 3 || !objects[0].MayBeArchived() || objects[1].MayBeArchived() {
		t.Errorf("list: %v, %v", objects, err)
	}
	if _, err := get(s, t.Context(), "archived"); !errors.Is(err, store.ErrArchived) {
		t.Errorf("get an archived blob: %v", err)
	}
	if _, err := s.Locked(t.Context(), "leased"); !errors.Is(err, store.ErrProtected) {
		t.Errorf("lock of a leased blob: %v", err)
	}
	done, err := store.DeleteAll(t.Context(), s, [][]string{{"leased"}, {"with-snapshot"}, {"archived"}})
	if err != nil || !errors.Is(done[0].Err, store.ErrProtected) || !errors.Is(done[1].Err, store.ErrProtected) || !done[2].Begun {
		t.Errorf("delete: %v, %v", done, err)
	}
}

func testImmutableBlobs(t *testing.T, server *azuretest.Server, container string, opts store.Options) {
	proxy := faultproxy.NewHTTP(t, strings.TrimSuffix(server.URL, "/"+azuretest.Account))
	opts.AzureEndpoint = proxy.URL
	testWriteOnce(t, open(t, "azblob://"+container+"/", opts), func() {
		proxy.Add(faultproxy.Rule{Method: http.MethodPut, Status: 409, Code: "BlobImmutableDueToPolicy"})
	})
}

func testAzureRetries(t *testing.T, server *azuretest.Server, container string, opts store.Options) {
	proxy := faultproxy.NewHTTP(t, strings.TrimSuffix(server.URL, "/"+azuretest.Account))
	proxy.Add(faultproxy.Rule{Path: "blockid=", Status: 503, Code: "ServerBusy", Skip: 1, Times: 1})
	proxy.Add(faultproxy.Rule{Path: "comp=blocklist", CutBody: faultproxy.AtOnce, Times: 1})
	proxy.Add(faultproxy.Rule{Method: http.MethodPut, CutSend: 1 << 20, Times: 1})
	proxy.Add(faultproxy.Rule{Method: http.MethodGet, CutBody: 1 << 20, Times: 2})
	opts.AzureEndpoint = proxy.URL
	s, data := open(t, "azblob://"+container+"/", opts), random(t, 2*store.MinPartSize+1)
	if _, err := s.Put(t.Context(), "x", bytes.NewReader(data), store.PutOptions{PartSize: store.MinPartSize, Metadata: map[string]string{"Etcdkit-Signature": "a+b="}}); err != nil {
		t.Fatal(err)
	}
	if got, err := get(s, t.Context(), "x"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("get: %d bytes, %v", len(got), err)
	}
	body, _, err := s.Get(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got := store.Metadata(body, "Etcdkit-Signature"); got != "a+b=" {
		t.Errorf("metadata %q", got)
	}
	proxy.Add(faultproxy.Rule{Method: http.MethodGet, CutBody: 1 << 20, Times: 1})
	broken, _, err := s.Get(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	defer broken.Close()
	put(t, s, "x", make([]byte, len(data)))
	if _, err := io.ReadAll(broken); !errors.Is(err, store.ErrChanged) {
		t.Errorf("resume a blob that was replaced: %v", err)
	}
}
