//go:build full

package snapshot_test

import (
	"crypto/rand"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"aead.dev/minisign"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/lease"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/azuretest"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// The journey test has the commands of the guides; these are the others.
func TestAzureWorksWhereS3Does(t *testing.T) {
	azure, s3, dir := azuretest.Start(t), s3test.Start(t, s3test.Options{}), t.TempDir()
	endpoint, container := etcdtest.Start(t, embedded.Options{}).Endpoints()[0], azure.Container(t)
	words := strings.NewReplacer("AZ/", "azblob://"+container+"/", "AZURITE", azure.URL, "S3/", "s3://"+s3.Bucket(t)+"/", "GATEWAY", s3.URL, "DIR", dir)
	do := func(code int, line, pattern string) string {
		t.Helper()
		cmd := clitest.Program(t, "etcdkit", endpoint, words.Replace(line))
		cmd.Env = slices.Concat(cmd.Env, azure.Environ(), s3.Environ(), []string{
			"XDG_CONFIG_HOME=" + dir, "AZURE_STORAGE_SERVICE_ENDPOINT=" + azure.URL, "AWS_ENDPOINT_URL=" + s3.URL,
		})
		raw, _ := cmd.CombinedOutput()
		out := string(raw)
		if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).MatchString(out) || strings.Contains(out, azure.Key) {
			t.Errorf("%s: %s, want %d and %s\n%s", line, cmd.ProcessState, code, pattern, strings.ReplaceAll(out, azure.Key, "THE KEY"))
		}
		return out
	}
	do(0, "config set-repository main AZ/main/ --azure-endpoint AZURITE", "azure-endpoint")
	do(2, "config set-repository other AZ/other/ --azure-endpoint AZURITE?sig=x", "without credentials")
	do(2, "snapshot save @main --lock-until 1d", "require an S3 bucket")
	do(2, "snapshot archive @main --lock-until 1d", "require an S3 bucket")
	do(0, "snapshot check-store @main", "ok +delete")
	first := regexp.MustCompile(`/(main/\S+-(\w{8})\.db)`).FindStringSubmatch(do(0, "snapshot save @main", "Saved"))
	if first == nil {
		t.FailNow()
	}
	do(0, "__complete snapshot show AZ/main/", first[2])
	for _, value := range []string{"second", "third"} {
		do(0, "put a "+value, "")
		do(0, "snapshot save @main", "")
	}
	do(0, "snapshot copy @main S3/ --to-s3-endpoint GATEWAY", "")
	do(0, "snapshot copy S3/ AZ/copy/ --to-azure-endpoint AZURITE", "")
	do(0, "snapshot verify AZ/copy/ --all", "OK.*OK.*OK")

	oldest := "copy/" + strings.TrimSuffix(strings.TrimPrefix(first[1], "main/"), ".db")
	for _, name := range []string{oldest + ".db", oldest + ".json"} {
		if _, err := azure.Client.ServiceClient().NewContainerClient(container).NewBlobClient(name).SetTier(t.Context(), "Archive", nil); err != nil {
			t.Fatal(err)
		}
	}
	do(0, "snapshot list AZ/copy/", " archived +never")
	do(0, "snapshot prune AZ/copy/ --keep-last 1", "archived.*deleted")
	do(0, "snapshot delete AZ/copy/ --force --yes "+first[2], "deleted")

	holder, err := lease.NewBlobClient(azure.Client.ServiceClient().NewContainerClient(container).NewBlobClient(first[1]), nil)
	if err == nil {
		_, err = holder.AcquireLease(t.Context(), -1, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	do(0, "snapshot prune @main --keep-last 1", "has a lease.*deleted")
	do(0, "snapshot verify @main/"+first[2], "OK")

	_, key, _ := minisign.GenerateKey(rand.Reader) // the reader never fails
	text, err := key.MarshalText()
	if err := errors.Join(err, os.WriteFile(dir+"/signing.key", text, 0o600)); err != nil {
		t.Fatal(err)
	}
	archive := "snapshot archive AZ/log/ --once --sign-with DIR/signing.key"
	do(0, archive, "")
	do(0, "put a archived", "")
	do(0, archive, "")
	do(0, "snapshot restore AZ/log/@end --data-dir DIR/data", "")
	do(0, "db get DIR/data a", "archived")
}

func TestANameThatIsNotABackupInAzure(t *testing.T) {
	t.Parallel()
	s := azuretest.Start(t)
	checkUnknownNames(t, "azblob://"+s.Container(t)+"/prod/", append(s.Environ(), "ETCDKIT_AZURE_ENDPOINT="+s.URL)...)
}
