// Package azuretest runs Azurite, Microsoft's emulator of Azure Blob Storage, for tests.
package azuretest

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"

	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// Account is the name of the only storage account.
const Account = "etcdkit"

// Server is a running emulator. It ends with the test.
type Server struct {
	URL    string // of the account
	Key    string
	Client *azblob.Client
}

// Start starts an empty emulator and waits until it answers. It skips the test if azurite-blob is not in PATH.
func Start(t testing.TB) *Server {
	t.Helper()
	program, err := exec.LookPath("azurite-blob")
	if err != nil {
		t.Skip("azurite-blob is not in PATH; CONTRIBUTING.md says how to install it")
	}
	dir, addr := t.TempDir(), porttest.Reserve(t)
	host, port, _ := strings.Cut(addr, ":")
	s := &Server{URL: "http://" + addr + "/" + Account, Key: base64.StdEncoding.EncodeToString([]byte(rand.Text()))}
	key, err := azblob.NewSharedKeyCredential(Account, s.Key)
	if err == nil {
		s.Client, err = azblob.NewClientWithSharedKeyCredential(s.URL, key, &azblob.ClientOptions{Retry: policy.RetryOptions{MaxRetries: -1}})
	}
	if err != nil {
		t.Fatal(err)
	}
	process.Start(t, process.Command{
		Path: program, Args: []string{"--blobHost", host, "--blobPort", port, "--location", dir, "--silent", "--disableTelemetry", "--skipApiVersionCheck"},
		Env: append(os.Environ(), "AZURITE_ACCOUNTS="+Account+":"+s.Key), Log: filepath.Join(dir, "azurite.log"),
	}).Await(func(ctx context.Context) bool {
		_, err := s.Client.NewListContainersPager(nil).NextPage(ctx)
		return err == nil
	})
	return s
}

// Environ is the account as environment variables. They hide every other account of the machine.
func (s *Server) Environ() []string {
	return []string{"AZURE_STORAGE_ACCOUNT=" + Account, "AZURE_STORAGE_KEY=" + s.Key, "AZURE_STORAGE_CONNECTION_STRING="}
}

// Container makes an empty container and returns its name.
func (s *Server) Container(t testing.TB) string {
	t.Helper()
	name := "container-" + strings.ToLower(rand.Text()[:10])
	if _, err := s.Client.CreateContainer(t.Context(), name, nil); err != nil {
		t.Fatal(err)
	}
	return name
}
